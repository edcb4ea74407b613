import type { PathStorage } from '../../../../domain/model/host-path.ts';
import type { Service, Task } from '../../../../domain/model/objects.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { isNodeUp } from '../../../../domain/store/lookups.ts';
import type { View } from '../../../../domain/store/view.ts';
import {
  mayHaveHostPaths,
  type PathUse,
  pathUsesOf,
  planHostPaths,
} from '../../../../domain/volumes/discovery/host-paths.ts';
import { requestStorage } from '../../remote/storage.ts';
import { mapInBatches } from '../../remote/trees.ts';
import { type ClusterReconciler, commitPlan } from './reconciler.ts';
import { nodeMattersToPlans } from './services.ts';
import type { StoragePorts } from './volume-homes.ts';

/** How soon a node that could not report on a path is queried again, ms. */
const retryMs = 10_000;

interface Report {
  readonly storages: ReadonlyMap<string, PathStorage>;
  readonly at: number;
}

/** Queries the node of each started task about its writable bind mounts, and records those on local disks. */
export function hostPathsOf(ports: Omit<StoragePorts, 'term'>): ClusterReconciler {
  const { bus, view, now } = ports;
  const name = 'host-paths';
  /** IDs of the services that may have such bind mounts. */
  const serviceIds = new Set(
    [...view.list('service')].filter(mayHaveHostPaths).map(({ id }) => id),
  );
  /** The nodes' latest reports, by task ID. */
  let reports = new Map<string, Report>();

  const servicesIn = (state: View): readonly Service[] =>
    [...serviceIds].flatMap((id) => state.service(id) ?? []);
  const storageOf = ({ id }: Task, path: string): PathStorage =>
    reports.get(id)?.storages.get(path) ?? 'unknown';
  const needsQuery = ({ task, paths }: PathUse): boolean =>
    isNodeUp(view, task.nodeId) && paths.some((path) => storageOf(task, path) === 'unknown');
  const isIdle = (): boolean => serviceIds.size + view.count('hostPaths') === 0;
  const dueAt = ({ task }: PathUse): number => (reports.get(task.id)?.at ?? -Infinity) + retryMs;

  async function query({ task, paths }: PathUse): Promise<void> {
    const { storages } = await requestStorage(bus, task.nodeId, { ask: 'classify', paths }).catch(
      () => ({ storages: [] }),
    );
    const found = paths.map((path, i) => [path, storages[i] ?? 'unknown'] as const);
    reports.set(task.id, { storages: new Map(found), at: now() });
  }

  /** Reports whether a task's or a node's change calls for a plan. */
  function needsPlan(change: Applied): boolean {
    const { kind, before, after } = change;
    if (kind === 'task')
      return serviceIds.has(after?.serviceId ?? '') && before?.status.state !== after?.status.state;
    return kind === 'node' && !isIdle() && nodeMattersToPlans(change);
  }

  return {
    name,
    observe(applied) {
      let isDue = false;
      for (const change of applied) {
        if (change.kind === 'service') {
          const isTracked = trackService(serviceIds, change.id, change.after);
          if (isTracked && change.before?.spec !== change.after?.spec) isDue = true;
        } else if (needsPlan(change)) isDue = true;
      }
      return isDue;
    },
    async plan() {
      reports = new Map([...reports].filter(([id]) => view.task(id)));
      if (isIdle()) return { gone: false, idle: true };
      const uses = servicesIn(view).flatMap((service) => pathUsesOf(view, service));
      await mapInBatches(
        uses.filter((use) => needsQuery(use) && dueAt(use) <= now()),
        query,
      );
      const outcome = await commitPlan(ports, { part: name }, (state) => ({
        changes: planHostPaths(state, servicesIn(state), storageOf),
      }));
      const unresolvedUses = uses.filter(needsQuery);
      return unresolvedUses.length > 0
        ? { ...outcome, wakeAt: Math.min(...unresolvedUses.map(dueAt)) }
        : outcome;
    },
  };
}

/** Updates `serviceIds` after a service's change. Returns whether the service may have writable bind mounts, now or before. */
function trackService(serviceIds: Set<string>, id: string, service: Service | undefined): boolean {
  const wasListed = serviceIds.delete(id);
  if (service && mayHaveHostPaths(service)) serviceIds.add(id);
  return wasListed || serviceIds.has(id);
}
