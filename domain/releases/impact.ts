// What a stack's users see after a failed release.

import type { ApiDomain } from '../model/api-domain.ts';
import { isJob } from '../model/mode.ts';
import type { Service, Task } from '../model/objects.ts';
import type { Release } from '../model/release.ts';
import { specDifference } from '../orchestration/planners/dirty.ts';
import { httpRoutesOf } from '../spec/labels/http.ts';
import type { View } from '../store/view.ts';
import { listed } from '../common/words.ts';
import { servicesOf } from './content.ts';
import { isLive, isServing, observeService } from './observed-service.ts';
import { serviceStatusOf } from './service-status.ts';

/** The states that a service or site can be in, the worst first. */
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
export function impactLines(
  view: View,
  release: Release,
  domains: readonly ApiDomain[],
  now: number,
): readonly string[] {
  const entries = servicesOf(view, release.stack).flatMap((service) => {
    const own = serviceEntry(view, service, release, now);
    return own ? [own, ...siteEntries(service, own, domains)] : [];
  });
  return Object.entries(headings).flatMap(([state, heading]) => {
    const texts = entries.flatMap((entry) => (entry.state === state ? entry.text : []));
    return texts.length === 0 ? [] : `${heading}: ${listed(texts, namesPerLine)}`;
  });
}

/** Returns the service's state and text, or undefined if the service needs no running task. */
function serviceEntry(
  view: View,
  service: Service,
  release: Release,
  now: number,
): Entry | undefined {
  const { Name, Mode, Labels, EndpointSpec } = service.spec;
  if (isJob(service) || Mode.Replicated?.Replicas === 0) return undefined;
  const observed = observeService(view, service, now);
  const { tasks } = observed;
  const { TaskReason, Desired } = serviceStatusOf(observed);
  // During the grace period, the tasks of a node that is down do not show that yet.
  const running = tasks.filter(
    (task) => isLive(task) && view.node(task.nodeId)?.status.state !== 'down',
  );
  const text = `${Name} (${running.length}/${Desired} running)`;
  if (running.length === 0) {
    if (tasks.some(isServing)) return { state: 'unknown', text: `${Name} (its node is down)` };
    const isServer = Boolean(httpRoutesOf(Labels) ?? EndpointSpec?.Ports?.length);
    // A service without routes or published ports whose tasks have exited cleanly has finished its work, and is not down.
    return TaskReason === 'exited' && !isServer ? undefined : { state: 'down', text };
  }
  const previous = running.filter((task) => isPrevious(service, task, release));
  if (previous.length === running.length) return { state: 'previous', text };
  if (previous.length > 0) return { state: 'mixed', text };
  return { state: TaskReason === 'restart-loop' ? 'looping' : 'running', text };
}

/** Reports whether a task runs a version that the release was to replace. */
function isPrevious(service: Service, task: Task, release: Release): boolean {
  // The services do not have the specs of a release that was rolled back, or never applied.
  if (release.undone || release.isUnapplied) return false;
  const { state = '', startedAt = 0 } = service.updateStatus ?? {};
  // `rest` covers the whole spec but its placement and registry login, which do not make another version.
  const differsFromService = specDifference(service, task).rest;
  const isUpdatedByRelease = startedAt >= release.meta.createdAt;
  if (!isUpdatedByRelease) return differsFromService;
  const isRollbackRelease = release.restores !== undefined;
  // With `failure_action: rollback`, the service has its previous spec again. A task that matches that spec is then the old one.
  const hasRolledItselfBack = state.startsWith('rollback') && !isRollbackRelease;
  if (hasRolledItselfBack) return !differsFromService;
  const isUpdateComplete = state === 'completed' || state === 'rollback_completed';
  if (isUpdateComplete) return false;
  return differsFromService || task.meta.createdAt < release.meta.createdAt;
}

function siteEntries(
  { spec }: Service,
  service: Entry,
  domains: readonly ApiDomain[],
): readonly Entry[] {
  return domains.flatMap(({ ID, Routes }) =>
    Routes.filter(({ Service, RedirectTo }) => Service === spec.Name && !RedirectTo).map(
      (route) => ({
        state: routeState(route, service.state),
        text: `https://${ID}${encodeURI(route.Path)}`,
      }),
    ),
  );
}

/** Returns the state of a route, from the proxy's last check and the state of its service. */
function routeState(
  { Status }: ApiDomain['Routes'][number],
  service: Entry['state'],
): Entry['state'] {
  // the proxy also sends requests to a task that responds but does not count as running yet
  if (service === 'down') return Status === 'ok' ? 'unknown' : 'down';
  if (Status === 'error') return 'failing';
  return Status === 'ok' ? service : 'unknown';
}
