/**
 * Decides to which addresses the proxy sends a route's requests.
 * While no task is ready but one is expected, the route is held: requests wait in the proxy instead of failing.
 * A task is "unproven" if it is starting, and has to respond to the proxy's HTTP probe before it gets requests.
 */
import { takesClients } from '../model/node-state.ts';
import type { NetworkAddress } from '../model/network.ts';
import type { Service, Task } from '../model/objects.ts';
import type { SiteRoute } from '../model/proxy.ts';
import { isLiveOnNode, passesChecks } from '../model/task-phase.ts';
import { healthIn } from '../orchestration/replicas/exits.ts';
import { compact } from '../common/compact.ts';
import { drainLimitOf } from '../spec/labels/drain.ts';
import { idleMsOf, isAsleep, isCounted } from '../spec/labels/scale.ts';
import { isProxyNetwork } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { isTerminal, isWanted } from '../common/task-state.ts';
import { expectedPorts, isListening, portOf, schemeOf } from './ports.ts';
import { isUnproven } from './responses.ts';
import { routesOfService, type ServiceRoute } from './routes.ts';

/**
 * Reports whether the task was created in a restart loop, so that requests should not wait for it. Neither the present time nor the
 * task's node plays a part, because proxies are not updated when those change.
 */
function isInRestartLoop(task: Task): boolean {
  const slot = { key: task.slot, tasks: [task] };
  return healthIn({ node: () => undefined }, slot, task.meta.createdAt).state === 'restart-loop';
}

export interface RouteTasks {
  /** The tasks that are healthy, and listen on the route's port. */
  readonly ready: readonly Task[];
  /** The tasks that were ready, and are about to stop. */
  readonly leaving: readonly Task[];
  /** The tasks that should run, but are not ready. */
  readonly unready: readonly Task[];
  /** The unready tasks that should be ready soon. */
  readonly coming: readonly Task[];
}

/**
 * Reports whether an unassigned task may get a node soon. That is so if the scheduler has not refused the task, if the task belongs to an
 * update, or if the task replaces a displaced task. In the last two cases, it may only be waiting for its predecessor or its volume.
 */
function mayBePlaced(view: View, { status, byUpdate, replaces }: Task): boolean {
  if (!status.err || byUpdate) return true;
  // A `displaced` task was preempted, or stopped for an operation on its volume. One that no longer exists counts as displaced.
  if (replaces === undefined) return false;
  const predecessor = view.task(replaces);
  return predecessor === undefined || predecessor.displaced === true;
}

/** Reports whether the task was healthy and listening according to its node's last report, even if that node is down now. */
const wasReady = (route: ServiceRoute, task: Task): boolean =>
  isLiveOnNode(task) && passesChecks(task) && isListening(route, task);

/** Groups the tasks of a route's service by whether they can take requests. */
export function tasksOf(view: View, route: ServiceRoute): RouteTasks {
  const isNodeUp = ({ nodeId }: Task): boolean => takesClients(view.node(nodeId));
  const listens = (task: Task): boolean => wasReady(route, task) && isNodeUp(task);
  const tasks = [...view.tasksOfService(route.service.id)];
  // A probe can be wrong, so an unproven task is left out only if another task can take the requests.
  const hasProvenTask = tasks.some(
    (one) => isWanted(one.desired) && listens(one) && !isUnproven(route, one),
  );
  const isLeftOut = (task: Task): boolean => hasProvenTask && isUnproven(route, task);
  const ready: Task[] = [];
  const leaving: Task[] = [];
  const unready: Task[] = [];
  for (const task of tasks) {
    if (isTerminal(task.status.state)) continue;
    const canServe = listens(task) && !isLeftOut(task);
    const shouldRun = isWanted(task.desired);
    if (canServe && shouldRun) ready.push(task);
    else if (canServe) leaving.push(task);
    else if (shouldRun) unready.push(task);
  }
  // `isSettled` means that the application has probably finished starting, so it will not become ready by waiting.
  const coming = unready.filter(
    (task) =>
      (task.nodeId === '' ? mayBePlaced(view, task) : isNodeUp(task)) &&
      !task.sockets?.isSettled &&
      !isInRestartLoop(task),
  );
  return { ready, leaving, unready, coming };
}

/** Reports whether requests may be waiting in the proxy for a task of the service, and so have no connection to it yet. */
export const isAwaited = (view: View, service: Service): boolean =>
  routesOfService(service).some((route) => {
    const { ready, coming } = tasksOf(view, route);
    return ready.length === 0 && coming.length > 0;
  });

/**
 * Reports whether the task does not listen on the port of its own version of the route, but has one of these `ports` open.
 * The virtual IP would send requests to that open port, which nothing has probed.
 */
const isUnchecked = (route: ServiceRoute, task: Task, ports: readonly number[]): boolean =>
  passesChecks(task) &&
  !isListening(route, task) &&
  ports.some((port) => task.sockets?.open.includes(port));

/** `maySleep` makes requests wait for a task. `drainS` is how long a stopping task may take to finish its requests. */
type Backends = Pick<SiteRoute, 'backends' | 'tasks' | 'maySleep' | 'isHeld' | 'drainS' | 'scheme'>;

/**
 * Returns a route's backends. The cases, in order:
 * - No task is ready, but a task is expected or the service is scaled to zero: the route is held, and uses the virtual IP. A held request
 *   keeps the backends that it arrived with, so the address must not depend on the task that will serve it.
 * - Normally the backends are the tasks' own addresses, because idle connections to a virtual IP would stay with tasks that stop.
 * - A service that autoscales on connections uses the virtual IP, where the connections are counted. `tasks` then lists the tasks'
 *   addresses separately.
 */
export function backendsOf(view: View, route: ServiceRoute): Backends {
  const { spec, endpoint } = route.service;
  const { ready, leaving, unready, coming } = tasksOf(view, route);
  // These tasks were ready at their last report, but get no requests now, usually because their node is down.
  const formerlyReady = unready.filter((task) => wasReady(route, task));
  // Requests wait for such a node to return, or for a replacement task, but not for a task that is stranded there after its grace period.
  const expected = [...coming, ...formerlyReady.filter(({ isStranded }) => !isStranded)];
  const draining = leaving.length > 0 && { drainS: Math.ceil(drainLimitOf(spec.Labels) / 1_000) };

  const shouldHold = ready.length === 0 && (expected.length > 0 || isAsleep(spec));
  const held = shouldHold ? heldBackends(view, route, expected) : [];
  if (held.length > 0)
    return {
      backends: held,
      tasks: [],
      maySleep: true,
      isHeld: true,
      ...draining,
      ...compact({ scheme: route.options.scheme }),
    };

  // Without a ready task, one that is about to stop or whose node is down is better than none, unless the service has 0 replicas.
  const needsLastResort = ready.length === 0 && spec.Mode.Replicated?.Replicas !== 0;
  const lastResorts = leaving.length > 0 ? leaving : formerlyReady;
  const usable = needsLastResort ? lastResorts : ready;
  const { scheme, serving } = chooseScheme(route, usable);
  const taskBackends = serving
    .flatMap((task) => backendsAt(view, portOf(route, task), task.addresses))
    .sort();
  const ports = [...new Set(serving.map((task) => portOf(route, task)))].sort((a, b) => a - b);

  // The virtual IP leads to all tasks, including a new one that does not respond or has another scheme.
  const mustAvoidSomeTask =
    serving.length < usable.length ||
    unready.some((task) => isUnproven(route, task) || isUnchecked(route, task, ports));
  const usesVirtualIp = isCounted(spec) && !mustAvoidSomeTask;
  if (!usesVirtualIp) return compact({ backends: taskBackends, maySleep: false, scheme });
  return {
    backends: ports.flatMap((port) => backendsAt(view, port, endpoint?.virtualIps)),
    tasks: taskBackends,
    maySleep: idleMsOf(spec) !== undefined,
    ...draining,
    ...compact({ scheme }),
  };
}

/** Returns `ADDRESS:PORT` for those of the addresses that are on one of the proxy's networks. */
function backendsAt(
  view: View,
  port: number,
  addresses: readonly NetworkAddress[] = [],
): readonly string[] {
  return addresses
    .filter(({ networkId }) => isProxyNetwork(view, networkId))
    .map(({ address }) => `${address}:${port}`);
}

/** Returns the backends of a held route. In `dnsrr` mode there is no virtual IP, so requests wait at the expected tasks' addresses. */
function heldBackends(
  view: View,
  route: ServiceRoute,
  expected: readonly Task[],
): readonly string[] {
  const { spec, endpoint } = route.service;
  const hasNoVirtualIp = spec.EndpointSpec?.Mode === 'dnsrr';
  const targets = hasNoVirtualIp
    ? expected.flatMap(({ addresses = [] }) => addresses)
    : endpoint?.virtualIps;
  return expectedPorts(route, expected).flatMap((port) => backendsAt(view, port, targets));
}

/**
 * Returns the scheme that the route uses now, and the tasks that speak it. A route has only one scheme. When an update changes it, the
 * route keeps the old one until the first task with the new one is usable.
 */
function chooseScheme(
  route: ServiceRoute,
  usable: readonly Task[],
): { readonly scheme: SiteRoute['scheme']; readonly serving: readonly Task[] } {
  const configured = route.options.scheme;
  const schemes = usable.map((task) => schemeOf(route, task));
  const canUseConfigured = schemes.length === 0 || schemes.includes(configured);
  const scheme = canUseConfigured ? configured : schemes[0];
  return { scheme, serving: usable.filter((_, i) => schemes[i] === scheme) };
}

/** How long after a service was written its first backend is expected, ms. */
const firstBackendMs = 1_500;

/** Reports whether the leader has yet to create the first task or virtual IP of the service's present spec. */
function isUnplanned(view: View, { id, spec, specVersion, endpoint }: Service): boolean {
  const hasAddress =
    spec.EndpointSpec?.Mode === 'dnsrr' ||
    endpoint?.virtualIps.some(({ networkId }) => isProxyNetwork(view, networkId));
  const hasTask = [...view.tasksOfService(id)].some((task) => task.specVersion === specVersion);
  return spec.Mode.Replicated?.Replicas !== 0 && !(hasAddress && hasTask);
}

/** Reports whether a service that was just written is about to get a backend. Another service may serve its route until then. */
export const isBackendDue = (view: View, now: number): boolean =>
  [...view.where('service', 'routed', 'routed')].some(
    (service) =>
      now - service.meta.updatedAt < firstBackendMs &&
      isUnplanned(view, service) &&
      routesOfService(service).some((route) => backendsOf(view, route).backends.length === 0),
  );
