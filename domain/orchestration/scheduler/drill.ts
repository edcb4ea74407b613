import { runsPlugin } from '../../model/plugin.ts';
import type { Mount, TaskSpec } from '../../model/spec.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { isNodeLocal } from '../../spec/labels/volume.ts';
import type { View } from '../../store/view.ts';

function isRemote({ Type, VolumeOptions }: Mount): boolean {
  const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
  const isMemory = Options?.['type'] === 'tmpfs';
  return Type === 'cluster' || (Type === 'volume' && !isMemory && !isNodeLocal(Name, Options));
}

/**
 * Returns why a task must not run in a drill, or undefined if it may. A drill is a test restore of the swarm from its backups. Its nodes
 * forward no packets of their tasks, but the tasks refused here could still reach the real swarm's data.
 */
export function drillRefusal(view: View, spec: TaskSpec): string | undefined {
  const bypasses = (id: string): boolean => {
    const driver = view.get('network', id)?.spec.Driver ?? id;
    return driver !== 'overlay' && driver !== 'bridge';
  };
  const reasons = {
    backups: backupPlanOf(spec) !== undefined,
    plugins: runsPlugin(spec),
    'tasks with network storage': spec.ContainerSpec.Mounts?.some(isRemote),
    'tasks on the network of their host': spec.Networks?.some(({ Target }) => bypasses(Target)),
  };
  const [reason] = Object.entries(reasons).find(([, applies]) => applies) ?? [];
  return reason && `a drill does not run ${reason}`;
}
