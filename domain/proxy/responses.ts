/** Whether a task responds to requests. One that only accepts connections must not replace one that works. */
import type { Service, Task } from '../model/objects.ts';
import type { PortResponse, ResponseProbe } from '../model/sockets.ts';
import { type HttpRoute, routeLabel } from '../spec/http-labels.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../task-state.ts';
import { isListening, ownRoute, portOf, schemeOf } from './ports.ts';
import { routesOfService, type ServiceRoute } from './routes.ts';

const isProbed = (route: ServiceRoute, task: Task): boolean =>
  ownRoute(route, task).probe !== 'none';

/** Undefined if it is not probed, as on a node of 0.1. */
const responsesOf = (route: ServiceRoute, task: Task): readonly PortResponse[] | undefined =>
  isProbed(route, task) ? task.sockets?.responses : undefined;

const responseOf = (route: ServiceRoute, task: Task): PortResponse | undefined =>
  responsesOf(route, task)?.find(({ port }) => port === portOf(route, task));

const hasResponded = ({ service, name }: ServiceRoute): boolean =>
  service.respondingRoutes?.includes(name) === true;

export const servedBy = (service: Service): readonly ServiceRoute[] =>
  routesOfService(service).filter(({ options }) => options.redirectTo === undefined);

/** As the application sees it. */
const pathOf = ({ probe, path, options }: HttpRoute): string =>
  probe ?? ((!options.stripsPrefix && encodeURI(path)) || '/');

/** The request for each port of the task that a route uses. */
export function probesOf(service: Service, task: Task): readonly ResponseProbe[] {
  const probes = servedBy(service)
    .filter((route) => isProbed(route, task) && isListening(route, task))
    .map((route): ResponseProbe => {
      const scheme = schemeOf(route, task) ?? 'http';
      return {
        port: portOf(route, task),
        scheme,
        host: route.hosts[0] ?? '',
        path: pathOf(ownRoute(route, task)),
      };
    });
  return probes.filter((one) => one === probes.find(({ port }) => port === one.port));
}

/** `unchecked`: it closes the probe, or its server is up and no version has ever responded. Servers for WebSockets do either by design. */
export function silenceOf(
  route: ServiceRoute,
  task: Task,
): 'awaited' | 'overdue' | 'unchecked' | undefined {
  const { state = 'given', isServerUp, isClosed } = responseOf(route, task) ?? {};
  if (state === 'given') return undefined;
  if (isClosed || (isServerUp && !hasResponded(route))) return 'unchecked';
  return state === 'overdue' ? state : 'awaited';
}

/** Whether the task closes the probe's connection although this route has responded before, in any version of the service. */
export const hasBegunToClose = (route: ServiceRoute, task: Task): boolean =>
  hasResponded(route) && responseOf(route, task)?.isClosed === true;

const responds = (route: ServiceRoute, task: Task): boolean =>
  responseOf(route, task)?.state === 'given';

const startsSilently = (route: ServiceRoute, task: Task): boolean =>
  task.status.state !== 'running' &&
  responsesOf(route, task) !== undefined &&
  isListening(route, task) &&
  !responds(route, task);

/** A starting task leaves requests to the others until it responds, if its predecessors did, or its update waits for that. */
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
  const tasks = [...view.tasksOfService(task.serviceId)];
  const isBeingAsked = !tasks.some(
    (one) => one.specVersion === task.specVersion && now - one.meta.createdAt >= askAgainMs,
  );
  const mayBeBetter = (old: Task): boolean => {
    const response = responseOf(route, old);
    if (response === undefined) return hasResponded(route);
    if (isBeingAsked && !response.isClosed) return true;
    if (silenceOf(route, old) !== 'unchecked') return response.state !== 'overdue';
    return silenceOf(route, task) !== 'unchecked';
  };
  return tasks
    .filter((old) => old.status.state === 'running' && isWanted(old.desired))
    .some((old) => (old.specVersion < task.specVersion ? mayBeBetter(old) : responds(route, old)));
}

/** Undefined in the first moments, when every healthy task is silent too. */
export function silenceText(route: ServiceRoute, task: Task): string | undefined {
  const response = responseOf(route, task);
  if (response === undefined || response.isNew) return undefined;
  const request = `HEAD ${pathOf(ownRoute(route, task))} over ${schemeOf(route, task) ?? 'http'}`;
  const fault = response.isClosed ? 'closes the connection on' : 'does not respond to';
  return `${task.serviceName} listens on port ${portOf(route, task)}, but ${fault} ${request}; if that is intended, set the label ${routeLabel(route.name, 'probe')} to another path or to none`;
}

/** The names of the routes on which a task of the service has responded, including this one. */
export const respondingRoutesOf = (service: Service, task: Task): readonly string[] =>
  servedBy(service)
    .filter((route) => hasResponded(route) || responds(route, task))
    .map(({ name }) => name);
