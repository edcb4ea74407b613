import type { PinnedImage } from '../../orchestration/images/offer.ts';
import type { Task } from '../../model/objects.ts';
import type { SavedImage } from '../../model/recovery.ts';
import type { ContainerSpec } from '../../model/spec.ts';
import { isImageReference } from '../../spec/image.ts';
import { isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { noImage } from '../backups/backup-job.ts';
import type { Snapshot } from '../backups/snapshots.ts';

/** An image that may exist only on the swarm's nodes. */
export interface ImageNeed {
  readonly name: string;
  /** The exact images that the service is pinned to; empty if any image with the name will do. */
  readonly pins: readonly PinnedImage[];
  /**
   * Set if it is a problem when no node offers the image: a service has pinned it, and has no running task. If a task runs although no
   * node offers its image, the image is from a registry and needs no backup.
   */
  readonly isMissed: boolean;
}

/**
 * Returns the images that recovery may have to save: those of current specs first, then those for rollbacks. References by digest are
 * skipped, because only registries resolve them.
 */
export function imageNeeds(view: View): readonly ImageNeed[] {
  const services = [...view.list('service')];
  const needs = new Map<string, ImageNeed>();
  const add = (container: ContainerSpec | undefined, isIdle: boolean): void => {
    const { Image: name = '', LocalImages: pins = [] } = container ?? {};
    const id = [name, ...pins.map(({ key }) => key)].join(' ');
    const isLocal = isImageReference(name) && !name.includes('@') && name !== noImage;
    if (isLocal && !needs.has(id))
      needs.set(id, { name, pins, isMissed: isIdle && pins.length > 0 });
  };
  const runs = ({ status, nodeId }: Task): boolean =>
    status.state === 'running' && isNodeUp(view, nodeId);
  for (const { id, spec } of services)
    add(spec.TaskTemplate.ContainerSpec, ![...view.tasksOfService(id)].some(runs));
  for (const { previousSpec } of services) add(previousSpec?.TaskTemplate.ContainerSpec, false);
  return [...needs.values()];
}

export const savedFor = (
  { name, pins }: ImageNeed,
  saved: readonly SavedImage[],
): readonly SavedImage[] =>
  saved.filter(
    (one) => one.name === name && (pins.length === 0 || pins.some(({ key }) => key === one.key)),
  );

/** Returns the tag of an image's snapshot. Each state snapshot that needs the image has the tag too. */
export const imageTag = (key: string): string => `image=${key.slice(0, 32)}`;

/** Returns the ID of the latest snapshot that contains the image. */
export const imageSnapshotIn = (snapshots: readonly Snapshot[], key: string): string | undefined =>
  snapshots.findLast(({ tags }) => tags.includes(imageTag(key)))?.id;
