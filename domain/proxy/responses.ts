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
): 'awaited' | 'overdue' | 'ignored' | 'unconfirmed' | undefined {
  const { state, isServerUp } = responseOf(route, task) ?? {};
  if (state === 'unconfirmed') return state;
  if (state === 'unknown') return 'ignored';
  if (state !== 'awaited' && state !== 'overdue') return undefined;
  return isServerUp && !hasResponded(route) ? 'ignored' : state;
}

const responds = (route: ServiceRoute, task: Task): boolean =>
  responseOf(route, task)?.state === 'given';

/** Nodes of earlier versions report no responses, so their tasks are never silent. */
const startsSilently = (route: ServiceRoute, task: Task): boolean =>
  task.status.state !== 'running' &&
  task.sockets?.responses !== undefined &&
  isListening(route, task) &&
  !responds(route, task);

/** A starting task gets no requests until it responds, if its predecessors did, or its update waits for that. */
export const isUnproven = (route: ServiceRoute, task: Task): boolean =>
  startsSilently(route, task) && (hasResponded(route) || task.awaitsResponse === true);

/** Whether a task of a newer version is starting. */
export const hasSuccessor = (view: View, { serviceId, specVersion }: Task): boolean =>
  [...view.tasksOfService(serviceId)].some(
    (task) =>
      task.specVersion > specVersion && isWanted(task.desired) && task.status.state !== 'running',
  );

/** A silent task is asked again when it gets a successor. The result is in so long after the update's first task was created, ms. */
const askAgainMs = 10_000;

/** Whether a silent task could replace one that works. A predecessor may have begun to respond since its last request. */
export function wouldBeWorse(view: View, route: ServiceRoute, task: Task, now: number): boolean {
  if (!startsSilently(route, task)) return false;
  if (hasResponded(route)) return true;
  const tasks = [...view.tasksOfService(task.serviceId)];
  const isBeingAsked = !tasks.some(
    (one) => one.specVersion === task.specVersion && now - one.meta.createdAt >= askAgainMs,
  );
  const mayBeBetter = ({ state, isServerUp }: PortResponse): boolean => {
    if (isBeingAsked || state === 'unconfirmed') return true;
    // a server for WebSockets only will never respond, so its successor only has to be up as well
    return isServerUp ? !responseOf(route, task)?.isServerUp : state === 'awaited';
  };
  return tasks
    .filter((old) => old.status.state === 'running' && isWanted(old.desired))
    .filter((old) => old.specVersion < task.specVersion)
    .flatMap((old) => responseOf(route, old) ?? [])
    .some(mayBeBetter);
}

export function silenceText(route: ServiceRoute, task: Task): string {
  const { state } = responseOf(route, task) ?? {};
  const listens = `${task.serviceName} listens on port ${portOf(route, task)}`;
  if (state === 'unconfirmed')
    return `${listens}, and has responded to its node, but not yet to a proxy`;
  if (state === 'unknown')
    return `${listens}, but does not admit its node, and has not responded to a proxy`;
  // every healthy task is in this state for a moment
  const yet = state === 'overdue' ? '' : ' yet';
  return `${listens}, but does not respond to HEAD ${pathOf(route)} over ${schemeOf(route, task) ?? 'http'}${yet}`;
}

/** The names of the routes on which a task of the service has responded, including this one. */
export const respondingRoutesOf = (service: Service, task: Task): readonly string[] =>
  servedBy(service)
    .filter((route) => hasResponded(route) || responds(route, task))
    .map(({ name }) => name);
