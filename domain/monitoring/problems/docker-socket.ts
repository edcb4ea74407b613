import { nodeNameOf } from '../../model/node-names.ts';
import { isDown } from '../../model/node-state.ts';
import type { Node, Service } from '../../model/objects.ts';
import { recordErrorOf } from '../../model/record-error.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { mountsDockerSocket, takeSocketCommand } from '../../spec/docker-socket.ts';
import type { View } from '../../store/view.ts';
import { listed } from '../../common/words.ts';
import type { Found } from './problem.ts';

const remedy = `If it needs services, tasks or nodes, run "sudo ${takeSocketCommand}" there.`;
const namesMax = 20;

/**
 * Describes a service that mounts the Docker socket on nodes where that reaches only Docker Engine, and not natswarm.
 * It names all such nodes that the service may run on, because its tasks can move at any time.
 */
function engineMountText(view: View, { TaskTemplate }: ServiceSpec): string | undefined {
  if (!mountsDockerSocket(TaskTemplate.ContainerSpec)) return undefined;
  const constraints = parseConstraints(TaskTemplate.Placement?.Constraints ?? []);
  const isConcerned = (node: Node): boolean =>
    recordErrorOf(node) === undefined &&
    node.description?.engineHasDockerSocket === true &&
    !isDown(node) &&
    nodeMatches(constraints, node);
  const names = [...view.list('node')]
    .filter(isConcerned)
    .map((node) => nodeNameOf(node, 'hostname') || node.id);
  if (names.length === 0) return undefined;
  return `mounts the Docker socket, which reaches only Docker Engine and not the swarm on ${listed(names.sort(), namesMax)}`;
}

export function dockerSocketWarnings(view: View, spec: ServiceSpec): readonly string[] {
  const what = engineMountText(view, spec);
  return what === undefined ? [] : [`service ${spec.Name} ${what}. ${remedy}`];
}

/** Finds a Docker socket mount that cannot reach the swarm. It is only a notice, because log shippers and builders need just the engine. */
export function dockerSocketNotices(view: View, service: Service): readonly Found[] {
  const { spec, jobDigest } = service;
  // One-off jobs, which have a `jobDigest`, are skipped: there may be thousands, and their callers were warned.
  const what = jobDigest === undefined ? engineMountText(view, spec) : undefined;
  return what === undefined ? [] : [{ kind: 'engine-socket', name: spec.Name, what, why: remedy }];
}
