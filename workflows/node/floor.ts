/**
 * The rules for upgrading outdated nodes: those below the floor, which is the last release's feature level. Upgraded managers refuse
 * outdated workers, and outdated managers stop once an upgraded one leads. So an upgrade includes every outdated node that it can, and
 * must leave a majority of working managers.
 */
import { majorityOf } from '../../domain/common/majority.ts';
import { floorVersion } from '../../domain/common/version.ts';
import { runsOldVersion, isReachable, type Member, nameOfMember } from './members.ts';

/** An outdated node that the command cannot upgrade. */
export interface Skipped {
  readonly node: Member;
  /** Why it cannot be upgraded, with the remedy. */
  readonly reason: string;
}

export const isManager = ({ ManagerStatus }: Member): boolean => ManagerStatus !== undefined;

/** Reports whether the node is known to be down. A node whose state is unknown may be up. */
export const isDown = ({ Status }: Member): boolean => Status.State === 'down';

/**
 * Reports whether the upgrade could leave an upgraded node and an outdated one as manager and worker of each other: either a manager is
 * upgraded, or any node is upgraded while a manager is outdated.
 */
export const crossesFloor = (nodes: readonly Member[], upgraded: readonly Member[]): boolean =>
  upgraded.some(isManager) || (upgraded.length > 0 && nodes.filter(isManager).some(runsOldVersion));

export const selectionRefusal = (omitted: readonly Member[]): string =>
  `this version does not work beside natswarm before ${floorVersion}, so these nodes must be upgraded too: ${omitted.map(nameOfMember).join(', ')}. ` +
  'Add them to the arguments, or run "natswarm node upgrade" without any. No node was upgraded.';

export const skippedLines = (skipped: readonly Skipped[]): readonly string[] =>
  skipped.map(({ node, reason }) => `  ${nameOfMember(node)}: ${reason}`);

/** Returns why no upgraded manager could lead after an upgrade of these nodes, with the remedy, or undefined if one could. */
export function majorityObstacle(
  nodes: readonly Member[],
  upgraded: readonly Member[],
  skipped: readonly Skipped[],
): string | undefined {
  const managers = nodes.filter(isManager);
  const outdated = skipped.filter(({ node }) => isManager(node));
  const working = managers.filter(
    (node) => upgraded.includes(node) || (!runsOldVersion(node) && isReachable(node)),
  );
  if (outdated.length === 0 || working.length >= majorityOf(managers.length)) return undefined;
  return [
    `no node was upgraded, because a majority of the managers must run natswarm ${floorVersion} or later, and these cannot be upgraded over SSH:`,
    ...skippedLines(outdated),
    'Upgrade them first (see docs/upgrades.md#rolling-upgrade), and run the command again.',
  ].join('\n');
}

const consequences = {
  worker:
    'Until it is upgraded, such a worker is shown as Down and gets no tasks or updates. Its containers keep running.',
  manager:
    'Until it is upgraded, such a manager stops serving. If it leads, it continues, and the upgraded managers refuse changes. Its containers keep running.',
} as const;

/** Returns warning lines that name the skipped nodes and the consequences for them. */
export function skippedWarning(skipped: readonly Skipped[]): readonly string[] {
  if (skipped.length === 0) return [];
  const roles = new Set(skipped.map(({ node }) => (isManager(node) ? 'manager' : 'worker')));
  return [
    `Warning: these nodes run natswarm before ${floorVersion}, and are not upgraded:`,
    ...skippedLines(skipped),
    ...Array.from(roles, (role) => consequences[role]),
  ];
}
