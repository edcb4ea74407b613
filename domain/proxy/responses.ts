/**
 * Interprets the HTTP probes of routed tasks. A task is silent if it accepts connections but does not respond to the probe.
 * A silent task must not replace a task that works. A probe result in the state `given` means that the task has responded.
 */
import type { Service, Task } from '../model/objects.ts';
import type { PortResponse, ResponseProbe } from '../model/sockets.ts';
import { type HttpRoute, routeLabel } from '../spec/labels/http.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../common/task-state.ts';
import { isListening, ownRoute, portOf, schemeOf } from './ports.ts';
import { routesOfService, type ServiceRoute } from './routes.ts';

const isProbed = (route: ServiceRoute, task: Task): boolean =>
  ownRoute(route, task).probe !== 'none';

/** Returns the task's probe results, or undefined if it is not probed, as on a node that runs natswarm 0.1. */
const responsesOf = (route: ServiceRoute, task: Task): readonly PortResponse[] | undefined =>
  isProbed(route, task) ? task.sockets?.responses : undefined;

const responseOf = (route: ServiceRoute, task: Task): PortResponse | undefined =>
  responsesOf(route, task)?.find(({ port }) => port === portOf(route, task));

/** Reports whether any task of the service, of any version, has ever responded on this route. */
const hasResponded = ({ service, name }: ServiceRoute): boolean =>
  service.respondingRoutes?.includes(name) === true;

/** Returns the service's routes that send requests to its tasks. */
export const nonRedirectRoutesOf = (service: Service): readonly ServiceRoute[] =>
  routesOfService(service).filter(({ options }) => options.redirectTo === undefined);

/** Returns the path that is probed, as the application sees it. */
function pathOf({ probe, path, options }: HttpRoute): string {
  if (probe !== undefined) return probe;
  return options.stripsPrefix || path === '' ? '/' : encodeURI(path);
}

/** Returns one probe request for each port of the task that a route uses. */
export function probesOf(service: Service, task: Task): readonly ResponseProbe[] {
  const probes = nonRedirectRoutesOf(service)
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

/**
 * Classifies a task that has not responded to the probe, or returns undefined if it has responded or is not probed.
 * - `unchecked`: the task closes the probe's connection, or its server is up and no version of the service has ever responded.
 *   WebSocket servers do either by design.
 * - `overdue`: the task has been silent for too long.
 * - `awaited`: the task may just be slow.
 */
export function silenceOf(
  route: ServiceRoute,
  task: Task,
): 'awaited' | 'overdue' | 'unchecked' | undefined {
  const { state = 'given', isServerUp, isClosed } = responseOf(route, task) ?? {};
  if (state === 'given') return undefined;
  if (isClosed || (isServerUp && !hasResponded(route))) return 'unchecked';
  return state === 'overdue' ? state : 'awaited';
}

/** Reports whether the task closes the probe's connection although this route has responded before, in any version of the service. */
export const hasBegunToClose = (route: ServiceRoute, task: Task): boolean =>
  hasResponded(route) && responseOf(route, task)?.isClosed === true;

const responds = (route: ServiceRoute, task: Task): boolean =>
  responseOf(route, task)?.state === 'given';

/** Reports whether a probed task is still starting, and listens on the route's port, but has not responded. */
const startsSilently = (route: ServiceRoute, task: Task): boolean =>
  task.status.state !== 'running' &&
  responsesOf(route, task) !== undefined &&
  isListening(route, task) &&
  !responds(route, task);

/**
 * Reports whether a starting, silent task must respond to the probe before it gets requests. That is required if earlier tasks have
 * responded on this route, or if the task's update is waiting for the response (`awaitsResponse`).
 */
export const isUnproven = (route: ServiceRoute, task: Task): boolean =>
  startsSilently(route, task) && (hasResponded(route) || task.awaitsResponse === true);

/** Reports whether a task of a newer version is starting. */
export const hasSuccessor = (view: View, { serviceId, specVersion }: Task): boolean =>
  [...view.tasksOfService(serviceId)].some(
    (task) =>
      task.specVersion > specVersion && isWanted(task.desired) && task.status.state !== 'running',
  );

/** A silent task is probed again when it gets a successor. The result is due this long after the update's first task is created, ms. */
const reprobeMs = 10_000;

/**
 * Reports whether this starting task is silent, and could replace a running task that works.
 * For example, if version 1 responds and version 2 hangs, the update waits. If version 1 is overdue as well, nothing is lost by continuing.
 */
export function wouldBeWorse(view: View, route: ServiceRoute, task: Task, now: number): boolean {
  if (!startsSilently(route, task)) return false;
  const tasks = [...view.tasksOfService(task.serviceId)];
  const hasReprobeTimePassed = tasks.some(
    (one) => one.specVersion === task.specVersion && now - one.meta.createdAt >= reprobeMs,
  );
  const mayOlderTaskWorkBetter = (older: Task): boolean => {
    const response = responseOf(route, older);
    // Without a probe result, the route's history decides.
    if (response === undefined) return hasResponded(route);
    // The older task is being probed again, and may have begun to respond since its last probe.
    if (!hasReprobeTimePassed && !response.isClosed) return true;
    // Silence that may be by design is better only than silence that is not.
    if (silenceOf(route, older) === 'unchecked') return silenceOf(route, task) !== 'unchecked';
    return response.state !== 'overdue';
  };
  const running = tasks.filter((one) => one.status.state === 'running' && isWanted(one.desired));
  return running.some((one) =>
    one.specVersion < task.specVersion ? mayOlderTaskWorkBetter(one) : responds(route, one),
  );
}

/** Describes a task's silence, with the remedy. Returns undefined in the first moments, when every healthy task is silent too. */
export function silenceText(route: ServiceRoute, task: Task): string | undefined {
  const response = responseOf(route, task);
  if (response === undefined || response.isNew) return undefined;
  const request = `HEAD ${pathOf(ownRoute(route, task))} over ${schemeOf(route, task) ?? 'http'}`;
  const fault = response.isClosed ? 'closes the connection on' : 'does not respond to';
  return `${task.serviceName} listens on port ${portOf(route, task)}, but ${fault} ${request}; if that is intended, set the label ${routeLabel(route.name, 'probe')} to another path or to none`;
}

/** Returns the names of the routes on which this or an earlier task of the service has responded. */
export const respondingRoutesOf = (service: Service, task: Task): readonly string[] =>
  nonRedirectRoutesOf(service)
    .filter((route) => hasResponded(route) || responds(route, task))
    .map(({ name }) => name);
