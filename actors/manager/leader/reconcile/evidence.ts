import { planEvidence } from '../../../../domain/orchestration/planners/evidence.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

/** Deletes expired evidence: the one failed task that a service keeps beyond its task history. All of them share one timer. */
export function evidenceOf(ports: ReconcilerPorts): ClusterReconciler {
  const { view } = ports;
  const name = 'evidence';
  const matters = ({ kind, id, after }: Applied): boolean => {
    if (kind === 'service') return view.get('evidence', id) !== undefined;
    if (kind === 'node') return after === undefined || after.lowDisk !== undefined;
    return kind === 'evidence' || kind === 'cluster';
  };
  return {
    name,
    observe: (applied) => view.count('evidence') > 0 && applied.some(matters),
    plan: () => commitPlan(ports, { part: name }, planEvidence),
  };
}
