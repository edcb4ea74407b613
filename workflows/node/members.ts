/** Queries and checks over the swarm's list of nodes, for the `natswarm node` commands: health, versions, SSH addresses and order. */
import { errorText } from '../../domain/common/errors.ts';
import { levelText, newestLevel } from '../../domain/store/format/levels.ts';
import type { ApiNode } from '../../domain/model/docker-api.ts';
import { isOlder } from '../../domain/common/requirements.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { floorVersion } from '../../domain/common/version.ts';
import { printable, type SshAddress, sshAddress } from '../../client/ssh-address.ts';

/** The label with a node's SSH destination. Workers cannot set node labels. Older managers would reject the prefix `natswarm.`. */
export const destinationLabel = 'ssh.destination';

/** A node of the swarm, as `GET /nodes` returns it. It is unrelated to the members of replicated databases. */
export type Member = ApiNode & {
  readonly Description: { readonly Engine?: { readonly EngineVersion?: string } };
  readonly Status: { readonly Message?: string };
  readonly ManagerStatus?: { readonly Reachability: string; readonly Addr: string };
};

export const nameOfMember = ({ ID, Description }: Member): string =>
  printable(Description.Hostname || ID);

/** Reports whether the node is a manager that counts toward the quorum. It is false for workers. */
export const isReachable = ({ ManagerStatus }: Member): boolean =>
  ManagerStatus?.Reachability === 'reachable';

/** Reports whether the node is ready and, if it is a manager, reachable. */
export const isHealthy = (node: Member): boolean =>
  node.Status.State === 'ready' && (node.Spec.Role === 'worker' || isReachable(node));

/** Returns a node's natswarm version from its engine version. It reverses `versionShown`, except that the plus sign stays a dot. */
const versionOf = ({ Description }: Member): string =>
  Description.Engine?.EngineVersion?.split('natswarm-')[1] ?? '';

export const runsVersion = (node: Member, version: string): boolean =>
  versionOf(node) === version.replace('+', '.');

/** Returns a version's numbers without its commit, or '0' for the first builds, which report no version. */
const numberOf = (version: string): string => /^\d+\.\d+\.\d+/.exec(version)?.[0] ?? '0';

/** Reports whether the node is older than the oldest supported version. Docker's API shows a node's version, but not its feature level. */
export const runsOldVersion = (node: Member): boolean =>
  isOlder(numberOf(versionOf(node)), floorVersion);

/** Returns an error message if installing `version` on the node would be a downgrade. Builds of one release are not ordered. */
export function downgradeObstacle(node: Member, version: string): string | undefined {
  const running = numberOf(versionOf(node));
  if (!isOlder(numberOf(version), running)) return undefined;
  return `it runs ${running}, which is later than this client's ${version}; upgrade this client first`;
}

/** Returns why `version` cannot run a manager of a swarm at this feature level, with the remedy, or undefined if it can. */
export function levelObstacle(
  nodes: readonly Member[],
  level: number,
  version: string,
): string | undefined {
  if (level <= newestLevel) return undefined;
  const leader = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader);
  // the plus sign before the commit is shown as a dot
  const running = leader ? versionOf(leader).replace(/\.([0-9a-f]{7})$/, '+$1') : 'of the leader';
  return `natswarm ${version} cannot read the swarm's state: ${levelText(level, newestLevel)}. Install natswarm ${printable(running)} or a later version on this workstation`;
}

/** Parses an SSH destination such as `USER@HOST`. Throws if it has a socket path. */
export function serverAddress(destination: string): SshAddress {
  const address = sshAddress(destination);
  if (address.socket === undefined) return address;
  throw new Error(`invalid SSH destination "${destination}": remove the path`);
}

/** Returns the command with which the user sets a node's SSH destination, for error messages. */
export const labelCommand = ({ ID }: Member): string =>
  `docker node update --label-add ${destinationLabel}=USER@HOST ${shellWord(ID)}`;

/** Returns the SSH address in a node's label. Throws if it is missing or invalid. */
export function addressOf(node: Member): SshAddress {
  const destination = node.Spec.Labels?.[destinationLabel];
  if (!destination) throw new Error(`no SSH destination; run: ${labelCommand(node)}`);
  return serverAddress(destination);
}

function nodeNamed(nodes: readonly Member[], name: string): Member {
  const byId = nodes.find(({ ID }) => ID === name);
  if (byId) return byId;
  const [node, namesake] = nodes.filter((one) => nameOfMember(one) === name);
  if (node !== undefined && namesake === undefined) return node;
  throw new Error(
    `node ${name} ${node ? 'is ambiguous' : 'not found'}; use an ID from "docker node ls"`,
  );
}

/**
 * Returns a node's sort key for upgrades and reboots: unreachable managers, followers, the leader, then workers. Workers come last,
 * because a worker may run an older version than the managers.
 */
export function rank(node: Member): number {
  if (node.ManagerStatus === undefined) return 3;
  // This is checked before `Leader`, because a leader whose log replica is stalled is also shown as unreachable.
  if (!isReachable(node)) return 0;
  return node.ManagerStatus.Leader ? 2 : 1;
}

/** A node to upgrade, reboot or retire, with the SSH address of its server. */
export interface Step {
  readonly node: Member;
  readonly address: SshAddress;
}

/** Returns the named nodes, or all nodes if no name is given. */
export const selectNodes = (
  nodes: readonly Member[],
  names: readonly string[],
): readonly Member[] =>
  names.length === 0 ? nodes : [...new Set(names.map((name) => nodeNamed(nodes, name)))];

/**
 * Returns the nodes in `rank` order with their SSH addresses. Throws if any node has no valid destination or makes `check` throw.
 * @param done Completes the error "no node was …", for example `upgraded`.
 */
export function stepsFor(
  nodes: readonly Member[],
  done: string,
  check?: (node: Member) => void,
): readonly Step[] {
  const problems: string[] = [];
  const steps = nodes
    .toSorted((a, b) => rank(a) - rank(b))
    .flatMap((node) => {
      try {
        check?.(node);
        return { node, address: addressOf(node) };
      } catch (error) {
        problems.push(`${nameOfMember(node)}: ${errorText(error)}`);
        return [];
      }
    });
  if (problems.length > 0) throw new Error([`no node was ${done}:`, ...problems].join('\n  '));
  return steps;
}

/** Returns the nodes to upgrade, in order. Throws if one runs a later version. */
export function planUpgrade(
  nodes: readonly Member[],
  names: readonly string[],
  version: string,
  reinstall = false,
): readonly Step[] {
  const due = selectNodes(nodes, names).filter(
    (node) => reinstall || !runsVersion(node, version) || !isHealthy(node),
  );
  return stepsFor(due, 'upgraded', (node) => {
    const obstacle = downgradeObstacle(node, version);
    if (obstacle !== undefined) throw new Error(obstacle);
  });
}

/** Returns an error message if restarting a node would lose the quorum. With one or two managers that is unavoidable, and allowed. */
export function quorumObstacle(nodes: readonly Member[], id: string): string | undefined {
  const managers = nodes.filter(({ ManagerStatus }) => ManagerStatus !== undefined);
  const otherManagers = managers.filter(({ ID }) => ID !== id);
  const isWorker = otherManagers.length === managers.length;
  if (isWorker) return undefined;
  const lost = otherManagers.filter((node) => !isReachable(node));
  const keepsMajority = otherManagers.length - lost.length > managers.length / 2;
  if (lost.length === 0 || keepsMajority) return undefined;
  const refusal = `stopping this manager would lose the quorum. First recover or remove the unreachable managers: ${lost.map(nameOfMember).join(', ')}`;
  return [refusal, ...lost.flatMap((node) => localRemedy(node) ?? [])].join('\n');
}

/** Returns advice for a manager that is up but outside the quorum. Its disk may be too broken for a drain or an installation. */
export function localRemedy(node: Member): string | undefined {
  const { ManagerStatus, Status } = node;
  // without a leader, every node's state is unknown
  if (ManagerStatus?.Reachability !== 'unreachable' || Status.State === 'down') return undefined;
  const cause = Status.Message ? ` (${printable(Status.Message)})` : '';
  return `${nameOfMember(node)} does not count toward the quorum${cause}. Run "natswarm doctor" on it, and "systemctl reboot" if its disk is read-only.`;
}
