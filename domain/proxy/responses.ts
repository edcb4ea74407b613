/** Whether a task responds to requests. One that only accepts connections must not replace one that works. */
import type { Service, Task } from '../model/objects.ts';
import type { PortResponse, ResponseProbe } from '../model/sockets.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../task-state.ts';
import { isListening, portOf, schemeOf } from './ports.ts';
import { routesOfService, type ServiceRoute } from './routes.ts';

const responseOf = (route: ServiceRoute, task: Task): PortResponse | undefined =>
  task.sockets?.responses?.find(({ port }) => port === portOf(route, task));

const hasResponded = ({ service, name }: ServiceRoute): boolean =>
  service.respondingRoutes?.includes(name) === true;

export const servedBy = (service: Service): readonly ServiceRoute[] =>
  routesOfService(service).filter(({ options }) => options.redirectTo === undefined);

/** As the application sees it. */
const pathOf = ({ path, options }: ServiceRoute): string => (!options.stripsPrefix && path) || '/';

/** The request for each port of the task that a route uses. */
export function probesOf(service: Service, task: Task): readonly ResponseProbe[] {
  const probes = servedBy(service)
    .filter((route) => isListening(route, task))
    .map((route): ResponseProbe => {
      const scheme = schemeOf(route, task) ?? 'http';
      return { port: portOf(route, task), scheme, host: route.hosts[0] ?? '', path: pathOf(route) };
    });
  return probes.filter((one) => one === probes.find(({ port }) => port === one.port));
}

/**
 * `ignored`: its server is up, and no version has ever responded to the probe. That may be its design, as with a server for
 * WebSockets only. It also applies to a task that nobody could ask.
 */
export function silenceOf(
  route: ServiceRoute,
  task: Task,
): 'awaited' | 'overdue' | 'ignored' | undefined {
  const { state, isServerUp } = responseOf(route, task) ?? {};
  if (state === 'unknown') return 'ignored';
  if (state !== 'awaited' && state !== 'overdue') return undefined;
  return isServerUp && !hasResponded(route) ? 'ignored' : state;
}

const responds = (route: ServiceRoute, task: Task): boolean =>
  responseOf(route, task)?.state === 'given';

const isUnasked = (route: ServiceRoute, task: Task): boolean =>
  responseOf(route, task)?.state === 'unknown';

/** Nodes of earlier versions report no responses, so their tasks are never silent. */
const startsSilently = (route: ServiceRoute, task: Task): boolean =>
  task.status.state !== 'running' &&
  task.sockets?.responses !== undefined &&
  isListening(route, task) &&
  !responds(route, task);

/** A starting task gets no requests until it responds, if its predecessors did, or its update waits for that. */
export const isUnproven = (route: ServiceRoute, task: Task): boolean =>
  startsSilently(route, task) && (hasResponded(route) || task.awaitsResponse === true);

/** While a server ignores its first requests, its node asks `every` ms. So the result is in `within` ms after an update has begun. */
export const askAgainMs = { every: 6_000, within: 10_000 } as const;

/** Whether a silent task could replace one that works. A predecessor that is still being asked may have begun to respond since. */
export function wouldBeWorse(view: View, route: ServiceRoute, task: Task, now: number): boolean {
  const mayWork = (old: Task): boolean => {
    const { state, isServerUp } = responseOf(route, old) ?? {};
    const isPredecessor =
      old.status.state === 'running' && isWanted(old.desired) && old.specVersion < task.specVersion;
    // a server for WebSockets only will never respond, and its updates must not wait for that
    const isSettled = isServerUp && now - task.meta.createdAt >= askAgainMs.within;
    return isPredecessor && state === 'awaited' && !isSettled;
  };
  return (
    startsSilently(route, task) &&
    (hasResponded(route) || [...view.tasksOfService(task.serviceId)].some(mayWork))
  );
}

export const silenceText = (route: ServiceRoute, task: Task): string =>
  isUnasked(route, task)
    ? `${task.serviceName} listens on port ${portOf(route, task)}, but does not admit its node, and has not responded to a proxy`
    : `${task.serviceName} listens on port ${portOf(route, task)}, but does not respond to HEAD ${pathOf(route)} over ${schemeOf(route, task) ?? 'http'}`;

/** The names of the routes on which a task of the service has responded, including this one. */
export const respondingRoutesOf = (service: Service, task: Task): readonly string[] =>
  servedBy(service)
    .filter((route) => hasResponded(route) || responds(route, task))
    .map(({ name }) => name);
