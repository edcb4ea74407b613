import type { PinnedImage } from '../images/offer.ts';
import type { Task } from '../model/objects.ts';
import type { SavedImage } from '../model/recovery.ts';
import type { ContainerSpec } from '../model/spec.ts';
import { isImageReference } from '../spec/image.ts';
import { isNodeUp } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { noImage } from '../backups/backup-job.ts';
import type { Snapshot } from '../backups/snapshots.ts';

/** An image that may exist only on the swarm's nodes. */
export interface ImageNeed {
  readonly name: string;
  /** Empty if the name decides. */
  readonly pins: readonly PinnedImage[];
  /** A service has pinned it, and has no running task. An image that runs although no node offers it belongs to a registry. */
  readonly isMissed: boolean;
}

/** Those of the present specs come before those for rollbacks. Only registries know images by digest. */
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

/** The tag of an image's snapshot, and of each snapshot of the state that needs the image. */
export const imageTag = (key: string): string => `image=${key.slice(0, 32)}`;

/** The ID of the latest of these snapshots that has the image. */
export const imageSnapshotIn = (snapshots: readonly Snapshot[], key: string): string | undefined =>
  snapshots.findLast(({ tags }) => tags.includes(imageTag(key)))?.id;
