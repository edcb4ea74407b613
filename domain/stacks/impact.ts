// What a stack's users see after a failed release. It reads API objects, so it works with managers of every version.

import type { ApiDomain } from '../model/api-domain.ts';
import type { ApiService, ApiTask } from '../model/docker-api.ts';
import { plainFields, sameData } from '../same-data.ts';
import { httpRoutesOf } from '../spec/http-labels.ts';
import { listed } from '../words.ts';
import { isJob, isLive, isServing, serviceStatusOf } from './service-status.ts';

export interface ObservedStack {
  readonly services: readonly ApiService[];
  readonly tasks: readonly ApiTask[];
  /** Undefined if the sites could not be read. */
  readonly domains: readonly ApiDomain[] | undefined;
  /** The nodes that are down. Their tasks do not show that during the grace period. */
  readonly downIds?: readonly string[];
  /** When the failed release began, ms. Undefined if the specs are not the release's, because it was rolled back or never applied. */
  readonly releasedAt: number | undefined;
  /** The release is a rollback, so Docker calls its own updates rollbacks too. */
  readonly isRollback?: boolean;
  readonly now: number;
}

/** The worst comes first. */
const headings = {
  down: 'Down',
  looping: 'In a restart loop',
  failing: 'Failing',
  unknown: 'Unknown',
  previous: 'Still on the previous version',
  mixed: 'On both versions',
  running: 'Running',
} as const;
const namesPerLine = 10;

interface Entry {
  readonly state: keyof typeof headings;
  readonly text: string;
}

/** Returns a line for each state that a service or site is in. Jobs, and services that need no task, are left out. */
export function impactLines(stack: ObservedStack): readonly string[] {
  const tasks = Map.groupBy(stack.tasks, ({ ServiceID }) => ServiceID);
  const entries = stack.services.flatMap((service) => {
    const own = serviceEntry(service, tasks.get(service.ID) ?? [], stack);
    return own ? [own, ...siteEntries(service, own, stack)] : [];
  });
  return Object.entries(headings).flatMap(([state, heading]) => {
    const texts = entries.flatMap((entry) => (entry.state === state ? entry.text : []));
    return texts.length === 0 ? [] : `${heading}: ${listed(texts, namesPerLine)}`;
  });
}

function serviceEntry(
  service: ApiService,
  tasks: readonly ApiTask[],
  stack: ObservedStack,
): Entry | undefined {
  const { downIds = [], now } = stack;
  const { Name, Mode, Labels, EndpointSpec } = service.Spec;
  if (isJob(service.Spec) || Mode.Replicated?.Replicas === 0) return undefined;
  const { TaskReason, Desired } = serviceStatusOf(service, tasks, { now });
  const running = tasks.filter((task) => isLive(task) && !downIds.includes(task.NodeID ?? ''));
  const text = `${Name} (${running.length}/${Desired} running)`;
  if (running.length === 0) {
    if (tasks.some(isServing)) return { state: 'unknown', text: `${Name} (its node is down)` };
    const isServer = Boolean(httpRoutesOf(Labels) ?? EndpointSpec?.Ports?.length);
    return TaskReason === 'exited' && !isServer ? undefined : { state: 'down', text };
  }
  const previous = running.filter((task) => isPrevious(service, task, stack));
  if (previous.length === running.length) return { state: 'previous', text };
  if (previous.length > 0) return { state: 'mixed', text };
  return { state: TaskReason === 'restart-loop' ? 'looping' : 'running', text };
}

/** Whether a task runs a version that the release was to replace. */
function isPrevious(
  service: ApiService,
  task: ApiTask,
  { releasedAt, isRollback }: ObservedStack,
): boolean {
  if (releasedAt === undefined) return false;
  const { State = '', StartedAt = '' } = service.UpdateStatus ?? {};
  const hasServiceSpec = sameData(
    plainFields(task.Spec)?.['ContainerSpec'],
    service.Spec.TaskTemplate.ContainerSpec,
  );
  const isUpdatedByRelease = Date.parse(StartedAt) >= releasedAt;
  if (!isUpdatedByRelease) return !hasServiceSpec;
  // `failure_action: rollback` has given the service its previous spec again
  if (State.startsWith('rollback') && !isRollback) return hasServiceSpec;
  if (State === 'completed' || State === 'rollback_completed') return false;
  // the API does not show every difference, such as a rebuilt local image with the same tag
  return !hasServiceSpec || Date.parse(task.CreatedAt) < releasedAt;
}

function siteEntries(
  { Spec }: ApiService,
  service: Entry,
  { domains }: ObservedStack,
): readonly Entry[] {
  if (domains === undefined)
    return httpRoutesOf(Spec.Labels)
      ? [{ state: 'unknown', text: `the sites of ${Spec.Name}` }]
      : [];
  return domains.flatMap(({ ID, Routes }) =>
    Routes.filter(({ Service, RedirectTo }) => Service === Spec.Name && !RedirectTo).map(
      (route) => ({
        state: routeState(route, service.state),
        text: `https://${ID}${encodeURI(route.Path)}`,
      }),
    ),
  );
}

function routeState(
  { Status }: ApiDomain['Routes'][number],
  service: Entry['state'],
): Entry['state'] {
  // the proxy also sends requests to a task that responds but does not count as running yet
  if (service === 'down') return Status === 'ok' ? 'unknown' : 'down';
  if (Status === 'error') return 'failing';
  return Status === 'ok' ? service : 'unknown';
}
