import { jobRunOf } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { withSpec } from '../../orchestration/planners/next-version.ts';
import { constraintText, nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { listed } from '../../common/words.ts';
import { slotsMounting } from '../../orchestration/volume-placement/claims.ts';
import { holdsNoData, isDirectory } from '../../orchestration/volume-placement/directories.ts';
import { mountsOf } from '../../orchestration/volume-placement/mounts.ts';

/* `natswarm deploy` pins a service that mounts from its project directory with a constraint that the user never wrote. */

const isPin = (constraint: string): boolean => constraint.startsWith('node.id==');
const constraintsOf = ({ spec }: Service): readonly string[] =>
  spec.TaskTemplate.Placement?.Constraints ?? [];

/** Returns the service with its `node.id==` constraints pointing to this node, as needed after one of its directories has moved there. */
export function repinned(view: View, service: Service, nodeId: string): Service {
  const node = view.node(nodeId);
  const isOutdated = (one: string): boolean =>
    isPin(one) && node !== undefined && !nodeMatches(parseConstraints([one]), node);
  return withPins(service, isOutdated, nodeId);
}

function withPins(
  service: Service,
  isOutdated: (constraint: string) => boolean,
  nodeId: string,
): Service {
  const before = constraintsOf(service);
  if (!before.some(isOutdated)) return service;
  const Constraints = before.map((one) => (isOutdated(one) ? `node.id==${nodeId}` : one));
  const { TaskTemplate: task } = service.spec;
  return {
    ...service,
    spec: {
      ...service.spec,
      TaskTemplate: { ...task, Placement: { ...task.Placement, Constraints } },
    },
  };
}

/** Returns the changes that pin a tracked directory's services to its new node. */
export const pinsFollowing = (
  view: View,
  name: string,
  nodeId: string,
  now: number,
): readonly Change[] =>
  (isDirectory(name) ? slotsMounting(view, name) : []).flatMap(({ serviceId }) => {
    const service = view.service(serviceId) as Service;
    return changesTo(view, service, repinned(view, service, nodeId), now);
  });

/** A service's constraints on the node `from`, which has joined again as `to`. */
export interface PinRename {
  readonly serviceId: string;
  readonly from: string;
  readonly to: string;
}

/** Rewrites the constraints that name a server's old node ID. Each service changes once, however many of its volumes have followed. */
export const pinsRenamed = (
  view: View,
  renames: readonly PinRename[],
  now: number,
): readonly Change[] =>
  [...Map.groupBy(renames, ({ serviceId }) => serviceId)].flatMap(([id, own]) => {
    const service = view.service(id) as Service;
    const next = own.reduce(
      (last, { from, to }) => withPins(last, (one) => pinsTo(one, from), to),
      service,
    );
    return changesTo(view, service, next, now);
  });

const pinsTo = (constraint: string, nodeId: string): boolean =>
  parseConstraints([constraint]).some((one) => constraintText(one) === `node.id==${nodeId}`);

/**
 * Returns the changes that store the repinned service `next`. A job dispatched from a template (`dispatch`) is repinned within its
 * present run. A one-off job (`jobDigest`) is left unchanged. Any other service gets a normal spec update.
 */
function changesTo(view: View, service: Service, next: Service, now: number): readonly Change[] {
  if (next === service) return [];
  if (service.dispatch) return repinnedJob(view, service, next.spec);
  // a new spec would run a one-off job again
  return service.jobDigest ? [] : [withSpec(service, next.spec, now)];
}

/** Repins a dispatched job within its present run, unless it has reached a node. With the old pin, it would block its queue forever. */
function repinnedJob(view: View, job: Service, spec: ServiceSpec): readonly Change[] {
  const tasks = [...view.tasksOfService(job.id)];
  if (tasks.some(({ nodeId }) => nodeId !== '')) return [];
  return [
    patchOf('service', job.id, {
      spec,
      specVersion: job.specVersion + 1,
      runVersion: jobRunOf(job),
    }),
    ...tasks.map(({ id }): Change => ({ op: 'delete', kind: 'task', id })),
  ];
}

/** Explains why a service with bind mounts cannot follow its volumes, with the remedy. */
export function bindObstacle(service: Service, paths: readonly string[]): string {
  return `${service.spec.Name} mounts ${listed(paths)} from its node, and a move takes only volumes along. Replace each such mount with a volume or a config, which a deploy over SSH does for a new service; or copy it to another manager, deploy from there with a placement constraint, and then move the volumes`;
}

/** Returns the bind mount sources for which a deploy has pinned the service, as far as its spec shows. */
export const pinningPaths = (service: Service): readonly string[] =>
  constraintsOf(service).some(isPin)
    ? mountsOf(service).flatMap(({ Type, Source = '' }) =>
        Type === 'bind' && !holdsNoData(Source) ? Source : [],
      )
    : [];
