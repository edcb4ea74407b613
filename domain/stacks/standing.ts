import { stackOf } from '../clients/rights.ts';
import { isJob } from '../model/mode.ts';
import { nodeNameOf } from '../model/node-names.ts';
import type { Service, Task } from '../model/objects.ts';
import type { Release } from '../model/release.ts';
import { DirtyCheck } from '../orchestrate/dirty.ts';
import { domainsOf } from '../proxy/status.ts';
import { httpRoutesOf } from '../spec/http-labels.ts';
import type { View } from '../store/view.ts';
import { isFailure, isWanted } from '../task-state.ts';
import { servicesOf } from './content.ts';
import { progressOf, type ServiceProgress } from './progress.ts';
import { apiService, apiTask } from './stored-status.ts';

/** How far a release is. */

export interface Standing extends ServiceProgress {
  readonly name: string;
}

function standingOf(view: View, service: Service, isRollback: boolean, now: number): Standing {
  const tasks = [...view.tasksOfService(service.id)];
  const check = new DirtyCheck(service);
  const isOutdated = (task: Task): boolean =>
    task.status.state === 'running' &&
    isWanted(task.desired) &&
    check.isDirty(task, view.node(task.nodeId));
  const isBehind = !isJob(service) && service.updateStatus === undefined && tasks.some(isOutdated);
  const context = { isRollback, isBehind, now };
  const progress = progressOf(apiService(service, tasks), tasks.map(apiTask), context);
  return { name: service.spec.Name, ...progress };
}

/** A rollback runs no jobs, and so waits for none. */
export function serviceStandings(view: View, release: Release, now: number): readonly Standing[] {
  const { stack, restores, undone, work, meta } = release;
  const isRollback = restores !== undefined || undone !== undefined;
  const own = servicesOf(view, stack)
    .filter((service) => undone ?? !work?.pruned.includes(service.id))
    .filter((service) => !(isRollback && isJob(service)))
    .map((service) => {
      const isEarlier = (service.updateStatus?.startedAt ?? meta.createdAt) < meta.createdAt;
      return standingOf(view, service, isRollback || isEarlier, now);
    });
  return isRollback ? [...own, ...stoppingNodes(view, stack)] : own;
}

/** The services that do not run, or have failed within the last minute. */
export function brokenServices(view: View, release: Release, now: number): readonly Standing[] {
  const hasJustFailed = (service: Service | undefined): boolean =>
    service !== undefined &&
    !isJob(service) &&
    [...view.tasksOfService(service.id)].some(
      ({ status, specVersion }) =>
        isFailure(status.state) && specVersion === service.specVersion && now - status.at < 60_000,
    );
  return serviceStandings(view, release, now).filter(
    ({ name, state }) => state !== 'done' || hasJustFailed(view.serviceByName(name)),
  );
}

function stoppingNodes(view: View, stack: string): readonly Standing[] {
  const stopping = [...view.list('task')].filter(
    ({ desired, status, serviceLabels }) =>
      status.state === 'running' && !isWanted(desired) && stackOf(serviceLabels) === stack,
  );
  return [...new Set(stopping.flatMap(({ nodeId }) => view.node(nodeId) ?? []))]
    .filter(({ status }) => status.state === 'ready')
    .map((node) => ({
      name: nodeNameOf(node, 'hostname'),
      state: 'waiting',
      text: 'stopping tasks',
    }));
}

export interface SiteStanding extends Standing {
  /** It waits for a certificate or a first check. That never fails a release. */
  readonly isPending?: true;
}

/** The stack's routes that do not work yet. */
export function siteStandings(view: View, stack: string, now: number): readonly SiteStanding[] {
  const names = servicesOf(view, stack).flatMap(({ spec }) =>
    httpRoutesOf(spec.Labels) ? spec.Name : [],
  );
  if (names.length === 0) return [];
  return domainsOf(view, now).flatMap(({ ID, Routes, Pending, Reason = '' }) =>
    Routes.flatMap(({ Service: name, Error: error, Waiting }): SiteStanding[] => {
      if (!names.includes(name)) return [];
      if (error) return [{ name, state: 'failed', text: error }];
      if (Waiting) return [{ name, state: 'waiting', text: Waiting }];
      return Pending ? [{ name: ID, state: 'waiting', text: Reason, isPending: true }] : [];
    }),
  );
}
