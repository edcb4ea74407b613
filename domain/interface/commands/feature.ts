import { Fault } from '../../common/errors.ts';
import { levelOf } from '../../store/format/levels.ts';
import type { View } from '../../store/view.ts';

/**
 * Refuses a feature that an older manager of the cluster does not support.
 * @param what The feature's name in the plural, such as "networks of the cluster".
 */
export function requireFeature(view: View, needed: number, what: string): void {
  const level = levelOf(view.cluster());
  if (level >= needed) return;
  throw new Fault(
    'FailedPrecondition',
    `${what} need feature level ${needed}, and this cluster is at ${level}: upgrade natswarm on all managers`,
  );
}
