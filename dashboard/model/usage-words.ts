/** Formats the CPU and memory of services and tasks. */

import type { ServiceUsage, UsageOverview } from '../../domain/monitoring/usage/overview.ts';
import { bytes, listed } from '../../domain/common/words.ts';

/** How often `natswarm top` and the dashboard request the usage, ms. */
export const usageEveryMs = 5_000;

/** Returns the CPU, where 100% is one core, and the memory; undefined if unknown. A sum that lacks tasks is marked as a minimum. */
export function usageWords({
  used,
  unknownTasks = 0,
}: Partial<ServiceUsage>): readonly [cpu: string, memory: string] | undefined {
  if (used === undefined) return undefined;
  const mark = unknownTasks > 0 ? '≥' : '';
  return [`${mark}${(used.cpu * 100).toFixed(1)}%`, `${mark}${bytes(used.memory)}`];
}

/** Returns a note on the nodes that did not report their usage, or '' if all did. */
export const silentNodesNote = ({ silentNodes }: UsageOverview): string =>
  silentNodes.length === 0 ? '' : `Usage is unknown on ${listed(silentNodes)}: no response.`;
