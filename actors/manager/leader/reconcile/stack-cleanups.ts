import type { BuildsRequest } from '../../../../bus/image-bodies.ts';
import { errorText } from '../../../../domain/common/errors.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { Cleanup, ListedCopy } from '../../../../domain/model/cleanup.ts';
import { imagesOfPresentStacks } from '../../../../domain/orchestration/images/in-use.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { wantedVolumes } from '../../../../domain/volumes/removal/stack-volumes.ts';
import {
  type CleanupProgress,
  cleanupAdvanced,
  cleanupObstacle,
  planCleanups,
} from '../../../../domain/volumes/removal/cleanup.ts';
import { StackNode } from '../../remote/stacks.ts';
import { requestStorage } from '../../remote/storage.ts';
import { mapInBatches } from '../../remote/trees.ts';
import { isRefusal } from './node-jobs.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import { type ClusterReconciler, commitPlan } from './reconciler.ts';
import type { StoragePorts } from './volume-homes.ts';

/** The pause before an unfinished cleanup is tried again, ms. It grows with the cleanup's age, because a container may block it for days. */
const retryMs = { first: 500, last: 20_000 } as const;

/** Reports whether a change can add a cleanup, make a listed volume wanted again, or bring a node back. */
const affectsCleanups = ({ kind, before, after }: Applied): boolean =>
  kind === 'service'
    ? before?.spec !== after?.spec
    : kind === 'cleanup' || kind === 'home' || kind === 'node';

/** The volumes and images that the swarm needs at one index of the state. */
interface Needs {
  readonly index: number;
  readonly isWanted: (volume: string) => boolean;
  readonly keep: BuildsRequest['keep'];
}

/** Has nodes delete the volumes and builds of removed stacks, by the rules of `domain/volumes/removal/cleanup.ts`. */
export class StackCleanups implements ClusterReconciler {
  readonly name = 'stack-cleanups';
  readonly #ports: StoragePorts;
  #cachedNeeds: Needs | undefined;

  constructor(ports: StoragePorts) {
    this.#ports = ports;
  }

  readonly observe = (applied: readonly Applied[]): boolean =>
    this.#ports.view.count('cleanup') > 0 && applied.some(affectsCleanups);

  readonly plan = async (): Promise<PlanOutcome> => {
    const ports = this.#ports;
    const { view, now } = ports;
    if (view.count('cleanup') === 0) return { gone: false, idle: true };
    // Copies that are wanted again leave the lists before any node is asked to delete.
    const outcome = await commitPlan(ports, { part: this.name }, (state) => ({
      changes: planCleanups(state),
    }));
    if (!outcome.idle) return { ...outcome, wakeAt: now() };

    const due = [...view.list('cleanup')].filter((one) => !cleanupObstacle(view, one));
    const attempts = await mapInBatches(
      due,
      async (one) => [one, await this.#attempt(one)] as const,
    );
    await commitPlan(ports, { part: this.name }, (state) => ({
      changes: attempts.flatMap(([one, progress]) => cleanupAdvanced(state, one, progress)),
    }));

    // A node's return or upgrade wakes the reconciler, so only the other cleanups need a timer.
    const retried = [...view.list('cleanup')].filter((one) =>
      [undefined, 'tasks'].includes(cleanupObstacle(view, one)),
    );
    if (retried.length === 0) return outcome;
    const ageMs = now() - retried.reduce((latest, one) => Math.max(latest, one.removedAt), 0);
    return { ...outcome, wakeAt: now() + Math.min(retryMs.last, retryMs.first + ageMs / 10) };
  };

  /** Has the node delete the copies, and then the builds. A failure of one deletion does not delay the others. Never rejects. */
  async #attempt(cleanup: Cleanup): Promise<CleanupProgress> {
    const { bus, now } = this.#ports;
    const { nodeId, stack, removedAt, copies } = cleanup;
    let error: string | undefined;
    const failed = (cause: unknown): false => {
      error ??= errorText(cause).slice(0, limits.statusTextLengthMax);
      return false;
    };
    // This attempt may have waited for others, so a volume may be wanted again since the plan.
    const { isWanted } = this.#needs();
    const areGone = await Promise.all(
      copies.map(async (one) => !isWanted(one.volume) && this.#erase(cleanup, one).catch(failed)),
    );
    const request = {
      buildsOf: stack,
      keep: this.#needs().keep,
      removeOlderThanMs: Math.max(0, Math.round(now() - removedAt)),
    };
    const areBuildsGone = await new StackNode(bus, nodeId)
      .builds(request)
      .then(({ names }) => names.length === 0, failed);
    return { gone: copies.filter((_, i) => areGone[i]), areBuildsGone, error };
  }

  /** Returns what must not be deleted in the present state. It is cached, because each node's attempt needs it. */
  #needs(): Needs {
    const { view } = this.#ports;
    if (this.#cachedNeeds?.index !== view.index)
      this.#cachedNeeds = {
        index: view.index,
        isWanted: wantedVolumes(view),
        keep: imagesOfPresentStacks(view),
      };
    return this.#cachedNeeds;
  }

  /** Starts or polls the deletion of a copy. Resolves with whether the listed data is gone. */
  async #erase({ nodeId, removedAt }: Cleanup, { name, dataId }: ListedCopy): Promise<boolean> {
    const { bus, term } = this.#ports;
    const job = { do: 'remove', dataId } as const;
    const request = { ask: 'run', term, volume: name, key: `cleanup-${removedAt}`, job } as const;
    try {
      return (await requestStorage(bus, nodeId, request)).isDone;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      // The node refuses for good if the volume has other data now. Any other refusal, such as a container's, may end.
      const [report] = await new StackNode(bus, nodeId).inspect([name]);
      if ((report?.dataId ?? dataId) === dataId) throw error;
      return true;
    }
  }
}
