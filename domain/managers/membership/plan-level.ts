import { levelOf } from '../../store/format/levels.ts';
import type { Plan } from '../../orchestration/planners/plan.ts';
import type { View } from '../../store/view.ts';
import { placedManagers } from './form.ts';

/**
 * Raises the cluster's feature level to the highest one that all managers support; it never falls. Managers that join or leave count,
 * because they also read the log.
 */
export function planLevel(view: View): Plan {
  const cluster = view.cluster();
  const placed = placedManagers(view);
  if (cluster === undefined || placed.length === 0) return { changes: [] };
  const now = levelOf(cluster);
  const levels = placed.map(({ manager }) => levelOf(manager));
  const featureLevel = Math.min(...levels);
  if (featureLevel > now)
    return {
      changes: [{ op: 'patch', kind: 'cluster', id: cluster.id, fields: { featureLevel } }],
    };
  const behind = placed.filter(({ manager }) => levelOf(manager) <= now).map(({ id }) => id);
  return {
    changes: [],
    ...(Math.max(...levels) > now && {
      reasons: [{ kind: 'managers-outdated', level: now, nodes: behind }],
    }),
  };
}
