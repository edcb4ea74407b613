/** A volume that is filled from a project directory gets the workstation's owners, which may lock a service's user out. */
import { readdirSync, type Stats, statSync } from 'node:fs';
import { join } from 'node:path';
import { shellWord } from '../../domain/common/shell.ts';
import type { DirectoryVolume } from '../translate/portable-mounts.ts';
import type { ComposeMount } from '../read/project-path.ts';
import type { ComposeService, ComposeServices } from '../translate/service.ts';

/** Returns the service's numeric user ID, or undefined if it is root or only the image can resolve it. */
const uidOf = ({ user = '' }: ComposeService): number | undefined =>
  Number(user.split(':')[0]) || undefined;

/** Reports whether the service's user may be able to write to a file. A group that only the image can resolve is assumed to match. */
function mayWrite(service: ComposeService, { uid, gid, mode }: Stats): boolean {
  const [user = '', group] = (service.user ?? '').split(':');
  if (uidOf(service) === uid) return true;
  // Without a group, the user has the one in the image, which usually has the same number, or else root's.
  const groups = [...(group ? [group] : [user, '0']), ...(service.group_add ?? [])].map(Number);
  const mayBeMember = groups.some((one) => one === gid || Number.isNaN(one));
  return (mode & (mayBeMember ? 0o022 : 0o002)) !== 0;
}

/** Returns the owner and mode that a mount will have, or undefined if they may come from the image, as those of an empty volume do. */
function statsOf({ volume }: ComposeMount, path: string): Stats | undefined {
  try {
    const stats = statSync(path);
    const isEmpty = stats.isDirectory() && readdirSync(path).length === 0;
    return isEmpty && !volume?.nocopy ? undefined : stats;
  } catch {
    // The path is absent, or the copy will report that it is unreadable.
    return undefined;
  }
}

/**
 * Returns a warning for each writable mount of a new volume that its service's `user` cannot write to.
 * @param services The services after their directories were converted to volumes.
 */
export function ownerWarnings(
  services: ComposeServices,
  { name: volume, dir }: DirectoryVolume,
  { stack, node }: { readonly stack: string; readonly node: string },
): readonly string[] {
  const mountsOf = ({ volumes = [] }: ComposeService): readonly ComposeMount[] =>
    volumes.filter((mount) => `${stack}_${mount.source}` === volume && !mount.read_only);
  const writers = Object.entries(services).filter(([, service]) => mountsOf(service).length > 0);
  const uids = new Set(writers.flatMap(([, service]) => uidOf(service) ?? []));
  return writers.flatMap(([name, service]) => {
    const uid = uidOf(service);
    // A service that starts first as root commonly sets the owner.
    const mayBePrepared = writers.some(
      ([other, one]) => service.depends_on?.[other] !== undefined && uidOf(one) === undefined,
    );
    if (uid === undefined || mayBePrepared) return [];
    // If services with different users write to the volume, `chown` would lock the others out.
    const change = uids.size > 1 ? 'chmod -R a+rwX' : `chown -R ${uid}`;
    return mountsOf(service).flatMap((mount) => {
      const { subpath = '' } = mount.volume ?? {};
      const path = join(dir, subpath);
      const stats = statsOf(mount, path);
      if (stats === undefined || mayWrite(service, stats)) return [];
      const below = subpath && shellWord(`/${subpath}`);
      const place = `"$(docker volume inspect -f '{{.Mountpoint}}' ${shellWord(volume)})"${below}`;
      return (
        `${name}: user ${uid} cannot write to ${mount.target}, which gets the owner ${stats.uid} and the mode ${(stats.mode & 0o777).toString(8)} from ${path}. ` +
        `If it needs to, run this as root on ${node} once the files are copied: ${change} ${place}`
      );
    });
  });
}
