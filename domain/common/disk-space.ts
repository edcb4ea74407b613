import { Fault } from './errors.ts';
import { limits } from './limits.ts';
import { majorityOf } from './majority.ts';

/**
 * The free-space levels of a manager's state disk. At `none`, commands that add to the state are refused.
 * At `low`, commands are accepted, but nodes' status reports are delayed. At `enough`, everything is written.
 */
export const freeSpaceLevels = ['none', 'low', 'enough'] as const;
export type FreeSpaceLevel = (typeof freeSpaceLevels)[number];

/** The file system with a manager's state, in bytes. */
export interface DiskSpace {
  readonly free: number;
  readonly size: number;
}

/** Hysteresis: a refusal ends only well above its limit, so that single records do not toggle it. */
const hysteresis = 1.25;
/** Returns a free-space threshold: `bytes`, or on a small disk the fraction `part` of its size. */
const thresholdOf = (bytes: number, part: number, { size }: DiskSpace): number =>
  Math.min(bytes, size * part);

/** Returns a disk's free-space level. Status reports have the higher threshold: they can wait, and must leave space for commands. */
export function freeSpaceLevelOf(disk: DiskSpace, before: FreeSpaceLevel): FreeSpaceLevel {
  const isBelow = (threshold: number, wasBelow: boolean): boolean =>
    disk.free < threshold * (wasBelow ? hysteresis : 1);
  const commands = thresholdOf(limits.diskFreeForCommandsBytes, 0.05, disk);
  if (isBelow(commands, before === 'none')) return 'none';
  const reports = thresholdOf(limits.diskFreeForReportsBytes, 0.1, disk);
  return isBelow(reports, before !== 'enough') ? 'low' : 'enough';
}

/** Returns the cluster's free-space level: the worst one within the best majority, because the log needs a majority of the disks. */
export function majorityFreeSpaceLevel(all: readonly FreeSpaceLevel[]): FreeSpaceLevel {
  const best = all.toSorted((a, b) => freeSpaceLevels.indexOf(b) - freeSpaceLevels.indexOf(a));
  return best[majorityOf(all.length) - 1] ?? 'enough';
}

/** The commands that are refused on a full disk, because they add to the state. Removals and changes of managers must stay possible. */
const growing: ReadonlySet<string> = new Set([
  'service.create',
  'service.update',
  'network.create',
  'secret.create',
  'config.create',
  'node.join',
  'cluster.update',
  'actor.keep',
  'access.note',
  'container.run',
  'home.backup',
  'proxy.enable',
  'release.submit',
  'release.check',
  'stack.ship',
]);

const fullText =
  'the state disks of most managers are almost full, so nothing can be added: free some space there ' +
  '(the daemons log how much as disk_room), or remove services and nodes that are not needed';

/** Returns the fault for a command that is refused at this free-space level, or undefined if it is allowed. */
export const diskFullFault = (command: string, level: FreeSpaceLevel): Fault | undefined =>
  level === 'none' && growing.has(command) ? new Fault('ResourceExhausted', fullText) : undefined;

/** Returns the fault for nodes' status reports that are delayed for lack of disk space. */
export const reportsDelayedFault = (): Fault =>
  new Fault(
    'ResourceExhausted',
    'the state disks of most managers are low on space, so node status reports are delayed',
  );
