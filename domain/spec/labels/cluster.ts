/** Settings from labels of the cluster, for which Docker's spec has no field. */
import { limits } from '../../common/limits.ts';
import type { LogLimit } from '../../model/disks.ts';
import type { Labels } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { labelOf } from './read.ts';
import { checkOutageLabel } from './outage.ts';
import { checkVolumeLabels } from './volume.ts';

const settings = {
  'natswarm.nodes.max': { least: 1, most: 1_000_000 },
  'natswarm.joins.rate': { least: 1, most: 100_000 },
  /** How long a node whose daemon was stopped keeps its tasks, s. */
  'natswarm.stops.grace': { least: 0, most: 86_400 },
  'natswarm.images.cleanup': { least: 1, most: 99 },
  'natswarm.logs.size': { least: 0, most: 100_000 },
  'natswarm.logs.files': { least: 1, most: 1_000 },
} as const;
/** The default of `natswarm.stops.grace`, s. An upgrade of the daemon on a busy machine takes about ten seconds. */
const stopGraceSDefault = 60;
type Setting = keyof typeof settings;
export const clusterLabels = Object.keys(settings) as readonly Setting[];

export const swarmNameLabel = 'natswarm.name';

/**
 * Returns the swarm's name from its label, or undefined without a valid one. It becomes part of the subject lines of messages, so it
 * must have no markup. It is a label because Docker allows only `default` as a swarm's own name.
 */
export const swarmNameIn = (labels: Labels): string | undefined =>
  /^[\p{L}\p{N}][\p{L}\p{N} ._-]{0,39}$/u.exec(labelOf(labels, swarmNameLabel) ?? '')?.[0];

export function checkClusterLabels(labels: Labels): void {
  if (Object.hasOwn(labels, swarmNameLabel) && swarmNameIn(labels) === undefined)
    throw invalid(
      `label ${swarmNameLabel} must have 1 to 40 letters, digits, spaces, dots, dashes or underscores, and begin with a letter or digit`,
    );
  checkVolumeLabels(labels);
  checkOutageLabel(labels);
  for (const name of clusterLabels) {
    if (!Object.hasOwn(labels, name) || numberOf(labels, name) !== undefined) continue;
    const { least, most } = settings[name];
    throw invalid(`label ${name} must be a whole number from ${least} to ${most}`);
  }
}

/** Returns the maximum number of nodes, or undefined if there is no limit. */
export const nodesMax = (labels: Labels): number | undefined =>
  numberOf(labels, 'natswarm.nodes.max');

/** Returns the disk usage, in percent, above which nodes remove unused images, or undefined if they never do. */
export const cleanupPercent = (labels: Labels): number | undefined =>
  numberOf(labels, 'natswarm.images.cleanup');

export const defaultLogLimit: LogLimit = { megabytes: 20, files: 5 };

/** Returns the log rotation that the labels set, or undefined if the default applies. */
export function logLimitIn(labels: Labels): LogLimit | undefined {
  const [megabytes, files] = [
    numberOf(labels, 'natswarm.logs.size'),
    numberOf(labels, 'natswarm.logs.files'),
  ];
  if (megabytes === undefined && files === undefined) return undefined;
  return {
    megabytes: megabytes ?? defaultLogLimit.megabytes,
    files: files ?? defaultLogLimit.files,
  };
}

export const joinsPerS = (labels: Labels): number =>
  numberOf(labels, 'natswarm.joins.rate') ?? limits.joinsPerS;

export const stopGraceMs = (labels: Labels): number =>
  (numberOf(labels, 'natswarm.stops.grace') ?? stopGraceSDefault) * 1_000;

/** Returns the number in a label, or undefined if it is absent or invalid. Earlier versions may have stored invalid values. */
function numberOf(labels: Labels, name: Setting): number | undefined {
  const text = labelOf(labels, name);
  if (text === undefined || !/^\d{1,7}$/.test(text)) return undefined;
  const value = Number(text);
  const { least, most } = settings[name];
  return value >= least && value <= most ? value : undefined;
}
