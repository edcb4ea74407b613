import { authorityOf } from '../ca/signing.ts';
import { isGlobal } from '../model/mode.ts';
import type { Service } from '../model/objects.ts';
import type { Mount } from '../model/spec.ts';
import { backupPlanOf } from '../spec/backup-labels.ts';
import { isNodeLocal, keepsAnonymous } from '../spec/volume-labels.ts';
import type { View } from '../store/view.ts';
import { firstSlotOf, stableName, volumePolicyOf } from '../volumes/claims.ts';
import { mountsOf } from '../volumes/mounts.ts';
import { verifyPlanOf } from './verify-plan.ts';

export interface Gap {
  readonly name: string;
  readonly reason: string;
}

/** Sockets, devices and the kernel's files hold no data. */
const holdsNoData =
  /^\/(?:(?:var\/)?run|dev|proc|sys)(?:\/|$)|\.sock$|^\/etc\/(?:localtime|timezone)$/;

/** Why no tracked volume holds the mount's data. */
export function reasonFor(view: View, service: Service, mount: Mount): string | undefined {
  const { Type, Source = '', ReadOnly, VolumeOptions } = mount;
  const { Name: driver, Options } = VolumeOptions?.DriverConfig ?? {};
  if (Type === 'bind') {
    if (holdsNoData.test(Source)) return undefined;
    return ReadOnly ? 'read-only bind mount, which new servers need too' : 'writable bind mount';
  }
  if (Type === 'cluster') return 'CSI volume';
  if (Type !== 'volume' || Options?.['type'] === 'tmpfs') return undefined;
  if (!isNodeLocal(driver, Options) || view.get('home', Source)?.isShared)
    return `on network storage or a plugin (${Options?.['type'] ?? driver ?? 'as the nodes mount it'})`;
  if (isGlobal(service)) return 'volume of a global service';
  if (volumePolicyOf(view, service) === 'any')
    return view.get('home', Source) ? undefined : 'not tracked (natswarm.volumes=any)';
  if (Source === '')
    return keepsAnonymous(service.spec.Labels)
      ? undefined
      : 'anonymous volume, which ends with its task';
  return stableName(Source, firstSlotOf(service))
    ? undefined
    : 'its name changes with the task or node';
}

/** The data that services have outside of tracked volumes, and what else a restore cannot bring back. */
export function untrackedData(view: View): readonly Gap[] {
  const mounts = [...view.list('service')]
    .filter(({ spec }) => !backupPlanOf(spec.TaskTemplate) && !verifyPlanOf(spec.TaskTemplate))
    .flatMap((service) =>
      mountsOf(service).flatMap((mount) => {
        const reason = reasonFor(view, service, mount);
        return reason
          ? { name: `${mount.Source || mount.Target} (${service.spec.Name})`, reason }
          : [];
      }),
    );
  const secrets = [...view.list('secret')]
    .filter(({ spec }) => spec.Driver !== undefined)
    .map(({ spec }) => ({
      name: `secret ${spec.Name}`,
      reason: 'its content comes from a driver',
    }));
  const cluster = view.cluster();
  const reason = 'an external CA holds it, so the state cannot be restored';
  const root = cluster && !authorityOf(cluster) ? [{ name: 'the root key', reason }] : [];
  return [...root, ...mounts, ...secrets];
}
