/*
 * Nodes change roles during a migration: the first one becomes a manager, and each of the others gets the role of its join token.
 * A `node.role` constraint then selects other nodes than before. For a service that depends on its node, the import therefore
 * replaces that constraint with hostname constraints. Adding them is not enough, because no node might satisfy both.
 * The service is then *held*. After the migration, the user restores the roles and *releases* it with a command that is printed here.
 */
import { asNode, hostnameOf } from '../../domain/model/api-node.ts';
import type { ApiNode, Spec } from '../../domain/model/docker-api.ts';
import { shellQuoted, shellWord } from '../../domain/common/shell.ts';
import { nodeMatches, parseConstraints } from '../../domain/spec/constraint.ts';
import { listed } from '../../domain/common/words.ts';
import {
  constraintsOf,
  dependsOnNode,
  hasData,
  hostnameConstraints,
  isJobSpec,
  isRoleConstraint,
  withConstraints,
} from './hold.ts';
import type { SwarmExport, MovedNode } from './translate.ts';

type Exported = Pick<SwarmExport, 'Nodes' | 'Services' | 'Holds'>;

interface RoleHold {
  /** The role constraints that the import removes. */
  readonly removed: readonly string[];
  /** The hostname constraints that replace them. */
  readonly added: readonly string[];
}

/** Returns the hostnames that the constraints select. Constraints on attributes that an export lacks are ignored. */
function hostsMatching(
  constraints: readonly string[],
  nodes: readonly MovedNode[],
): readonly string[] {
  const checkable = parseConstraints(constraints).filter(({ key }) =>
    /^node\.(role$|hostname$|labels\.)/i.test(key),
  );
  const matches = ({ Hostname, ...Spec }: MovedNode): boolean => {
    const node = { ID: '', Version: { Index: 0 }, Spec, Description: { Hostname } };
    return nodeMatches(checkable, asNode({ ...node, Status: { State: 'ready' } }));
  };
  return nodes.filter(matches).map(({ Hostname }) => Hostname);
}

/**
 * Returns how to replace a service's role constraints, or undefined if a role change cannot move the service away from its nodes.
 * - A service without role constraints needs no hold.
 * - If the export has recorded hostname constraints for the service (`Holds`), those replace the role constraints.
 * - A service that does not depend on its node, or that matches no node, needs no hold.
 * - Otherwise the hold is computed from the exported nodes.
 */
function roleHoldOf(spec: Spec, { Nodes, Holds = [] }: Exported): RoleHold | undefined {
  const constraints = constraintsOf(spec);
  const removed = constraints.filter(isRoleConstraint);
  if (removed.length === 0) return undefined;
  const recorded = Holds.find(({ Service }) => Service === spec.Name)?.Constraints;
  if (recorded !== undefined) return { removed, added: recorded };
  if (!dependsOnNode(spec)) return undefined;

  // Either the export is from 0.3.0 or earlier, or other constraints already select the service's nodes.
  const hosts = hostsMatching(constraints, Nodes);
  if (hosts.length === 0) return undefined;
  const otherConstraints = constraints.filter((one) => !isRoleConstraint(one));
  const others = hostsMatching(otherConstraints, Nodes).filter((name) => !hosts.includes(name));
  if (others.length > 0) return { removed, added: hostnameConstraints(hosts, others) };
  // The other constraints alone select the same nodes. The role constraint is still removed if one of them is a worker, which may
  // become a manager and then no longer match.
  const mayBePromoted = Nodes.some(
    ({ Hostname, Role }) => Role === 'worker' && hosts.includes(Hostname),
  );
  return mayBePromoted ? { removed, added: [] } : undefined;
}

/** Returns the spec with which the new swarm creates an exported service. */
export function heldSpec(spec: Spec, exported: Exported): Spec {
  const hold = roleHoldOf(spec, exported);
  if (hold === undefined) return spec;
  const otherConstraints = constraintsOf(spec).filter((one) => !isRoleConstraint(one));
  return withConstraints(spec, [...new Set([...otherConstraints, ...hold.added])]);
}

/** Reports whether a service must keep its hostname constraints. Without them, a replica could start on a node that lacks its data. */
const staysPinned = (spec: Spec): boolean => hasData(spec) && spec.Mode.Replicated !== undefined;

function releaseCommand(spec: Spec, { removed, added }: RoleHold): string {
  const flags = [
    ...removed.map((one) => `--constraint-add ${shellQuoted(one)}`),
    ...(staysPinned(spec) ? [] : added).map((one) => `--constraint-rm ${shellQuoted(one)}`),
  ];
  return `docker service update ${flags.join(' ')} ${shellWord(spec.Name)}`;
}

/**
 * Returns the instructions for restoring the nodes' roles and releasing the held services.
 * @param nodes The nodes of the new swarm.
 * @param services The services of the new swarm.
 */
export function roleAdvice(
  exported: Exported,
  nodes: readonly ApiNode[],
  services: readonly Spec[],
): readonly string[] {
  const lines = roleChangeLines(exported, nodes);
  const affected = exported.Services.filter(hasRoleConstraint).map(({ Name }) => Name);
  if (lines.length > 0 && affected.length > 0)
    lines.push(
      `Warning: restore these roles before you redeploy ${listed(affected, 10)}. Until then, node.role constraints select other nodes than before, so tasks may stay pending, or start without their data or at another address. If one has started without its volume, "natswarm volume adopt VOLUME --node NODE" returns it to its data.`,
    );
  const releases = releaseLines(exported, services);
  if (releases.length > 0)
    lines.push(
      'These services are held on their nodes by hostname instead of node.role. When all nodes have their original roles, restore their role constraints on a manager. This releases all but the replicas with data:',
      ...releases,
    );
  return lines;
}

const hasRoleConstraint = (spec: Spec): boolean => constraintsOf(spec).some(isRoleConstraint);

/** Returns a line for each node whose role differs from the exported one, with the command that restores it. */
function roleChangeLines(exported: Exported, nodes: readonly ApiNode[]): string[] {
  const changedFrom = (oldRole: MovedNode['Role']): readonly string[] => {
    const hasOtherRole = (name: string): boolean =>
      nodes.some((node) => hostnameOf(node) === name && node.Spec.Role !== oldRole);
    const formerHolders = exported.Nodes.filter(({ Role }) => Role === oldRole);
    return formerHolders.map(({ Hostname }) => Hostname).filter(hasOtherRole);
  };
  // Promotions come first, because the last manager cannot be demoted.
  return [
    ...changedFrom('manager').map(
      (name) =>
        `${name} was a manager and is now a worker; to change that: docker node promote ${shellWord(name)}`,
    ),
    ...changedFrom('worker').map(
      (name) =>
        `${name} was a worker and is now a manager; to change that: docker node demote ${shellWord(name)}`,
    ),
  ];
}

/** Returns the commands that release the services that are still held. Jobs are omitted, because an update would run them again. */
function releaseLines(exported: Exported, services: readonly Spec[]): readonly string[] {
  return exported.Services.filter((spec) => !isJobSpec(spec)).flatMap((spec) => {
    const hold = roleHoldOf(spec, exported);
    const isStillHeld = services.some((one) => one.Name === spec.Name && !hasRoleConstraint(one));
    return hold !== undefined && isStillHeld ? [`  ${releaseCommand(spec, hold)}`] : [];
  });
}

/** Returns the constraints that users must add to their stack files, because a redeploy removes those that the migration has added. */
export function stackFileAdvice(exported: Exported): readonly string[] {
  const pins = exported.Services.filter(staysPinned).flatMap((spec) => {
    const recorded = exported.Holds?.find(({ Service }) => Service === spec.Name)?.Constraints;
    const added = recorded ?? roleHoldOf(spec, exported)?.added ?? [];
    return added.length > 0 ? [`  ${spec.Name}: ${added.join(', ')}`] : [];
  });
  if (pins.length === 0) return [];
  return [
    'Warning: a redeploy removes the constraints that keep these services with their data. Add them to deploy.placement.constraints in your stack files:',
    ...pins,
  ];
}
