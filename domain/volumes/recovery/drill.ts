import { daemonFault } from '../../common/errors.ts';
import { isDrill } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';

/** Throws if this swarm is a drill: a trial restore of another swarm, which must not write to that swarm's backups. */
export function requireNoDrill(view: View): void {
  if (isDrill(view))
    throw daemonFault('FailedPrecondition', 'this swarm is a drill, which never writes backups');
}
