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

  /** Reports whether a change calls for a plan. It also keeps `serviceIds` up to date, so it must be called for every change. */
  function isRelevant(change: Applied): boolean {
    const { kind, id, before, after } = change;
    if (kind === 'task')
      return serviceIds.has(after?.serviceId ?? '') && before?.status.state !== after?.status.state;
    if (kind === 'node') return !isIdle() && nodeMattersToPlans(change);
    if (kind !== 'service') return false;
    const wasListed = serviceIds.delete(id);
    if (after && mayHaveHostPaths(after)) serviceIds.add(id);
    return (wasListed || serviceIds.has(id)) && before?.spec !== after?.spec;
  }

  return {
    name,
    observe: (applied) => applied.filter(isRelevant).length > 0,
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
