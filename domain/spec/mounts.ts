import type { Mount, MountType } from '../model/spec.ts';
import { compact } from '../common/compact.ts';
import type { TypeOf } from '../model/decode.ts';
import { badRequest, invalid } from './faults.ts';
import { quote } from './go-text.ts';
import type { mountType } from '../model/task-types.ts';

const types = new Set<string>(['bind', 'volume', 'tmpfs', 'npipe', 'cluster']);
const propagations = new Set(['rprivate', 'private', 'rshared', 'shared', 'rslave', 'slave']);

type BindOptions = NonNullable<Mount['BindOptions']>;
function bindOptionsFrom(wire: TypeOf<typeof mountType>['BindOptions']): BindOptions | undefined {
  if (wire === undefined) return undefined;
  const { Propagation = '', NonRecursive } = wire;
  const propagation = Propagation.toLowerCase();
  if (propagation !== '' && !propagations.has(propagation))
    throw badRequest(`invalid MountPropagation: ${quote(Propagation)}`);
  if (propagation === '' && NonRecursive === undefined) return undefined;
  return compact({ Propagation: propagation === '' ? 'rprivate' : propagation, NonRecursive });
}

/** Converts a decoded mount to its stored form, without the fields that Docker's daemon drops (Consistency, CreateMountpoint, …). */
export function mountFrom(wire: TypeOf<typeof mountType>): Mount {
  const type = wire.Type?.toLowerCase() ?? 'bind';
  if (!types.has(type)) throw badRequest(`invalid MountType: ${quote(wire.Type ?? '')}`);
  const { Source, Target, ReadOnly, VolumeOptions, TmpfsOptions } = wire;
  const BindOptions = bindOptionsFrom(wire.BindOptions);
  const Type = type as MountType;
  return compact({ Type, Source, Target, ReadOnly, BindOptions, VolumeOptions, TmpfsOptions });
}

/** Validates mounts with expanded templates. The task's node validates sources and targets. */
export function checkMounts(mounts: readonly Mount[] | undefined): void {
  const targets = new Set<string>();
  for (const { Target = '' } of mounts ?? []) {
    if (targets.has(Target)) throw invalid(`ContainerSpec: duplicate mount point: ${Target}`);
    targets.add(Target);
  }
}
