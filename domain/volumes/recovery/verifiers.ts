import type { DiskSpace } from '../../common/disk-space.ts';
import type { Node, Service } from '../../model/objects.ts';
import type { VolumeHome } from '../../model/volume-home.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { type Constraint, nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { localMountsOf } from '../../orchestration/volume-placement/claims.ts';
import { constraintsAllow } from '../../orchestration/volume-placement/homes.ts';
import { mountsOf } from '../../orchestration/volume-placement/mounts.ts';
import { checkOf, volumesToVerify } from './verify-job.ts';
import type { VolumeLabels } from './volume-settings.ts';

/*
 * The node that tests a backup receives the data, the repository's secret and, for a check, the service's secrets. It is:
 *
 * 1. the node that the command names; or else
 * 2. one that the volume's label `natswarm.backup.verify.constraint` allows; or else
 * 3. one that the constraints of all services with that data allow. `node.hostname==` is ignored, because it keeps a service with its
 *    data, and would leave no other node.
 */

/** Each node that is tried receives the secret, and may need a minute to report that it cannot reach the repository. */
const otherNodesMax = 2;

/**
 * Returns the nodes to try, in order. The volume's home (the node with its data) comes last, unless a check bind-mounts files that only the
 * home is sure to have. A "check" is the user's command that runs on the restored files, in a container of the volume's service.
 * @param labels gives each volume's backup settings and its `use`: the service and replica (`slot`) that mount it
 * @param spaces the disk space of each candidate node, by node ID; other nodes are never chosen
 */
export function verifiersOf(
  view: View,
  home: VolumeHome,
  labels: VolumeLabels,
  spaces: ReadonlyMap<string, DiskSpace>,
): readonly string[] {
  const { nodeId: chosen } = home.verification?.request ?? {};
  if (chosen !== undefined) return spaces.has(chosen) ? [chosen] : [];

  const { use } = labels.of(home.id);
  const check = checkOf(home, labels);
  const constraints = verifierConstraints(view, home, labels);
  const nodes = [...view.list('node')].filter(
    (node) => spaces.has(node.id) && nodeMatches(constraints, node),
  );
  const homeNode = view.node(homesOf(home)[0]?.nodeId ?? '');
  const architectureOf = (node: Node) => node.description?.platform.architecture;
  const runsImage = (node: Node): boolean =>
    !homeNode || architectureOf(node) === architectureOf(homeNode);
  const suits = (node: Node): number => Number(!use || constraintsAllow(use.slot, node));
  const freeOn = ({ id }: Node): number => spaces.get(id)?.free ?? 0;
  // A check runs the service's image, so it needs the home's architecture. Nodes on which the service itself may run are preferred,
  // and then those with the most free space.
  const others = nodes
    .filter((node) => node !== homeNode && (!check || runsImage(node)))
    .sort((a, b) => suits(b) - suits(a) || freeOn(b) - freeOn(a))
    .slice(0, otherNodesMax);
  const atHome = nodes.filter((node) => node === homeNode);
  const needsHome =
    check && mountsOf(check.use.service).some(({ Type, ReadOnly }) => Type === 'bind' && ReadOnly);
  return (needsHome ? [...atHome, ...others] : [...others, ...atHome]).map(({ id }) => id);
}

/** Returns the constraints that a node must meet to test this volume, unless the command names it. */
export function verifierConstraints(
  view: View,
  home: VolumeHome,
  labels: VolumeLabels,
): readonly Constraint[] {
  const { verifyConstraint } = labels.of(home.id).settings;
  if (verifyConstraint) return parseConstraints([verifyConstraint]);
  const expressions = volumesToVerify(view, home, labels)
    .flatMap((volume) => servicesWith(view, volume, labels))
    .flatMap(({ spec }) => spec.TaskTemplate.Placement?.Constraints ?? []);
  return parseConstraints([...new Set(expressions)]).filter(
    ({ key, operator }) => key.toLowerCase() !== 'node.hostname' || operator === '!=',
  );
}

/** Returns the services whose data is in the volume. Global services and finished jobs count only if no other service mounts it. */
function servicesWith(view: View, volume: string, { uses }: VolumeLabels): readonly Service[] {
  const mountsIt = ({ spec: { TaskTemplate } }: Service): boolean =>
    backupPlanOf(TaskTemplate) === undefined &&
    localMountsOf(TaskTemplate).some(({ Source }) => Source === volume);
  const users = uses.get(volume)?.map(({ service }) => service);
  return users ?? [...view.list('service')].filter(mountsIt);
}

/** Returns a suffix for the error of a test that found no node, or '' if no constraints narrowed the choice. */
export const constraintAdvice = (constraints: readonly Constraint[]): string =>
  constraints.length === 0
    ? ''
    : `. Only nodes with ${constraints.map(({ key, operator, value }) => key + operator + value).join(' and ')} may receive the data. To use another one, add --node, or set the volume's label natswarm.backup.verify.constraint`;
