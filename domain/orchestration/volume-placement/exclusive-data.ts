import { isGlobal, isJob } from '../../model/mode.ts';
import type { Draft } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { chosenPolicyOf, firstSlotOf, waitsForData, writtenVolumesOf } from './claims.ts';
import { directoryNamesOf, isDirectory, volumeDisplayName } from './directories.ts';
import { pinnedPathsOfService, unlistedPathsOf } from './host-paths.ts';
import { persistentDataPathsOf } from './kept-paths.ts';
import { mountsOf } from './mounts.ts';

/** Returns how a message names the data: `volume NAME`, or the path of a tracked directory. */
export const dataName = (name: string): string =>
  isDirectory(name) ? volumeDisplayName(name) : `volume ${name}`;

/** Names the data that the old and the new task of a slot must not write to at once; undefined if they may overlap. */
export function exclusiveDataOf(view: View, service: Draft<'service'>): string | undefined {
  // the data of a global service is not tracked, but its old and new task share it too
  const isProtected = isGlobal(service)
    ? (chosenPolicyOf(view, service.spec.Labels) ?? 'pinned') === 'pinned'
    : waitsForData(view, service);
  if (!isProtected || isJob(service)) return undefined;
  const writable = mountsOf(service).filter(({ ReadOnly }) => !ReadOnly);
  const [name] = [
    ...writtenVolumesOf(firstSlotOf(service)),
    ...directoryNamesOf(service.spec.Labels, writable),
  ].filter((one) => !view.get('home', one)?.isShared);
  if (name !== undefined) return dataName(name);
  // Without a named volume or tracked directory, the data may be in another writable bind mount, or else in an anonymous volume.
  const paths = isGlobal(service)
    ? unlistedPathsOf(service, firstSlotOf(service))
    : pinnedPathsOfService(view, service);
  return paths[0]?.path ?? persistentDataPathsOf(view, service)[0];
}
