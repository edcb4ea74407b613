import type { VolumeJob } from '../../../../bus/storage-bodies.ts';
import { mayRemoveSnapshots, repositorySecret } from '../../../../domain/volumes/backups/backup.ts';
import { errorText } from '../../../../domain/common/errors.ts';
import type {
  VolumeCopy,
  VolumeHome,
  VolumeTransfer,
} from '../../../../domain/model/volume-home.ts';
import { compact } from '../../../../domain/common/compact.ts';
import { transferCreator } from '../../../../domain/orchestration/volume-placement/creator.ts';
import type { Applied, Change } from '../../../../domain/store/changes.ts';
import { homesOf } from '../../../../domain/store/homes.ts';
import { hostOfNode } from '../../../../domain/store/lookups.ts';
import type { View } from '../../../../domain/store/view.ts';
import {
  copyErased,
  dueErasures,
  judgeErasure,
  witnessesOf,
} from '../../../../domain/volumes/transfers/erasure.ts';
import { markingOf, unmarkedWarning } from '../../../../domain/volumes/transfers/marking.ts';
import {
  advanceTransfer,
  isIrreversible,
  type StepReport,
  type Transferred,
  transferFailed,
  transferObstacle,
  volumesOfTransfer,
} from '../../../../domain/volumes/transfers/transfer.ts';
import { volumeOfCopy } from '../../../../domain/orchestration/volume-placement/copies.ts';
import { lastMoveOf } from '../../../../domain/orchestration/volume-placement/marks.ts';
import { requestStorage, changeMark, observeCopies } from '../../remote/storage.ts';
import { isRefusal, jobPollMs, jobRetries, NodeJobs } from './node-jobs.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import { type ClusterReconciler, promptPace } from './reconciler.ts';
import type { StoragePorts } from './volume-homes.ts';

/**
 * Returns the host names of a transfer, and the size and age of a move's source. If the target node already has data in the volume, it
 * uses these facts to describe both copies.
 */
function descriptionOf(
  view: View,
  { source, to, facts }: VolumeTransfer,
): Pick<Extract<VolumeJob, { do: 'prepare' }>, 'hostname' | 'source'> {
  const hostname = hostOfNode(view, to);
  if (source.kind !== 'move' || facts === undefined) return { hostname };
  const { bytes, modifiedAt } = facts;
  return {
    hostname,
    source: compact({ hostname: hostOfNode(view, source.from), bytes, modifiedAt }),
  };
}

/**
 * Has nodes carry out the steps of volume transfers (moves, restores and imports), and erase pruned copies. A "home" is the record of
 * where a local volume's data is, and a "spare" is a second Docker volume that receives the incoming data.
 *
 * A transfer's current step is stored in its volumes' homes. Each plan starts or polls that step's job on the nodes (`#step`) and commits
 * their reports, which advances the transfer. While any work is open, the next plan follows after `jobPollMs`.
 */
export class VolumeTransfers implements ClusterReconciler {
  readonly name = 'volume-transfers';
  readonly pace = promptPace;
  readonly #ports: StoragePorts;
  readonly #jobs: NodeJobs;

  constructor(ports: StoragePorts) {
    this.#ports = ports;
    this.#jobs = new NodeJobs(ports);
  }

  readonly observe = (applied: readonly Applied[]): boolean =>
    applied.some(
      ({ kind }) => kind === 'home' || (kind === 'node' && this.#ports.view.count('home') > 0),
    );

  readonly plan = async (): Promise<PlanOutcome> => {
    const { view, now } = this.#ports;
    const homes = [...view.list('home')];
    const transfers = new Map(
      homes.flatMap(({ transfer }) => (transfer ? [[transfer.id, transfer] as const] : [])),
    );
    this.#jobs.forgetAllBut(transfers);
    const work = [
      ...[...transfers.values()].map((transfer) => this.#advance(transfer)),
      ...homes.flatMap((home) => dueErasures(view, home).map((copy) => this.#erase(home, copy))),
    ];
    await Promise.all(work);
    return { gone: false, idle: true, ...(work.length > 0 && { wakeAt: now() + jobPollMs }) };
  };

  /** Runs the current step for all volumes of a transfer, and commits the results. If any volume is blocked, all volumes skip the step. */
  async #advance(transfer: VolumeTransfer): Promise<void> {
    const { view, now } = this.#ports;
    if (this.#jobs.isBackingOff(transfer.id)) return;
    const homes = volumesOfTransfer(view, transfer.id);
    const unblocked = homes.some((home) => transferObstacle(view, home)) ? [] : homes;
    const bytes = homes.reduce((sum, home) => sum + (home.transfer.facts?.bytes ?? 0), 0);
    await Promise.all(
      unblocked.map(async (home) => [home.id, await this.#step(home, bytes)] as const),
    ).then(
      async (results) => {
        const reports = await this.#markSources(unblocked, new Map(results));
        await this.#commit((state) => advanceTransfer(state, transfer, reports, now()));
      },
      (error: unknown) => this.#fail(transfer, error),
    );
  }

  /**
   * Once all volumes of a move have arrived, has the source node mark its copies as moved, and returns the reports with any warning added.
   * This happens before the move ends, so that a failure to mark becomes the move's warning.
   */
  async #markSources(
    homes: readonly Transferred[],
    reports: ReadonlyMap<string, StepReport>,
  ): Promise<ReadonlyMap<string, StepReport>> {
    const { bus, view, term } = this.#ports;
    const { source, step, to = '' } = homes[0]?.transfer ?? {};
    const isDone = [...reports.values()].every((report) => report.isDone);
    if (source?.kind !== 'move' || step !== 'activate' || !isDone) return reports;
    const warnings = await Promise.all(
      homes.map(async (home) => {
        const marking = markingOf(view, home, source.from, to);
        const why = await changeMark(bus, view, term, marking);
        return why && unmarkedWarning(view, marking, why);
      }),
    );
    // The CLI shows the warning of the one volume that its user has named.
    const warning = warnings.find(Boolean);
    return new Map([...reports].map(([id, one]) => [id, warning ? { ...one, warning } : one]));
  }

  /**
   * Starts or polls the current step of one volume's transfer. `bytes` is the size of all volumes that move together. `transfer.to` is the
   * target node, and `transfer.facts` describes the source volume. The job depends on the step:
   * - `stop` needs no job.
   * - `prepare` has the target node prepare for the incoming data.
   * - `activate`, and `finish` of a restore or an import, has the target node put the new data in place.
   * - Any other step of a restore or an import has the target node load the data.
   * - `inspect` of a move has the source node examine the volume.
   * - Any other step of a move copies the data to the target node. `finish` is the last of these copies.
   */
  async #step(home: Transferred, bytes: number): Promise<StepReport> {
    const { bus, view, term } = this.#ports;
    const { id: volume, transfer } = home;
    const { id, source, step, to, spare, facts, mayOverwrite } = transfer;
    const key = `${id}-${step}`;
    // With a spare, the job works on the spare, and `target` names the volume that the data is meant for.
    const target = spare !== undefined && { target: { volume, transferId: id } };
    const run = (job: VolumeJob): Promise<StepReport> =>
      this.#jobs.step(to, { volume: spare ?? volume, key, job: { ...job, ...target } });
    const isFinal = step === 'finish';
    const isMove = source.kind === 'move';
    // `stop` only waits for the volume's tasks to stop, so the nodes have no job to run.
    if (step === 'stop') return { isDone: true };
    if (step === 'prepare')
      return run({
        do: step,
        bytes,
        labels: facts?.labels ?? { [transferCreator]: source.kind },
        mayOverwrite,
        isMove,
        ...descriptionOf(view, transfer),
      });
    // Activation exchanges the spare's data with the volume's. For a restore or an import, that is the `finish` step.
    if (step === 'activate' || (isFinal && !isMove)) return run({ do: 'activate' });
    if (source.kind === 'restore') {
      const { volume: from, snapshot, secret } = source;
      // Wait for a running backup that may still remove the snapshot.
      if (mayRemoveSnapshots(view, from)) return { isDone: false };
      const dataId = from === volume ? homesOf(home)[0]?.dataId : undefined;
      const settings = repositorySecret(view, secret).text;
      return run(compact({ do: 'restore' as const, source: from, snapshot, settings, dataId }));
    }
    if (!isMove) return run({ do: 'import' });
    const { from } = source;
    if (step === 'inspect') return this.#jobs.step(from, { volume, key, job: { do: step } });
    // The remaining steps of a move copy the data: the source node offers the volume on a port, and the target pulls it from there.
    const offer = { term, volume, peer: to, since: facts?.at ?? 0, isFinal, dataId: facts?.dataId };
    const movedAt = lastMoveOf(home);
    const { port } = await requestStorage(bus, from, { ask: 'offer', ...compact(offer), movedAt });
    const peer = { nodeId: from, addr: view.node(from)?.status.addr ?? '', port };
    return run({ do: 'pull', peer, isFinal });
  }

  /**
   * Counts a failed step. The whole transfer fails if a node has refused the step. It also fails after too many attempts, unless the
   * transfer can no longer be cancelled.
   */
  async #fail(transfer: VolumeTransfer, error: unknown): Promise<void> {
    const { view, report } = this.#ports;
    const { id, step } = transfer;
    const count = this.#jobs.countFailure(id);
    if (count <= jobRetries.max)
      report('volume_step_failed', { transfer: id, step, error: errorText(error) }, 'warn');
    const isOutOfAttempts = count >= jobRetries.max;
    if (isRefusal(error) || (isOutOfAttempts && !isIrreversible(view, transfer)))
      await this.#commit((state) => transferFailed(state, id, errorText(error)));
  }

  /** Erases a copy. The erasure is confirmed again before each request to the node, because the home may be lost between two requests. */
  async #erase(home: VolumeHome, requested: VolumeCopy): Promise<void> {
    const { bus, view, propose } = this.#ports;
    // "Witnesses" are the copies that nodes must report on before the erasure. Above all, the home must still have the data.
    const witnesses = witnessesOf(view, home, requested).map((one) => [home, one] as const);
    const reportOf = (await observeCopies(bus, view, witnesses))(home);
    const { result: copy } = await propose((state, { now }) =>
      judgeErasure(state, home, requested, reportOf, now),
    );
    if (copy === undefined) return;
    const record = (refusal?: string): Promise<unknown> =>
      this.#commit((state) => copyErased(state, home.id, copy, refusal));
    // The source of a move may have been written to since the move, so its node checks that first. `proof: 'none'` waives the check.
    const mustBeUnchanged = copy.state === 'moved' && copy.proof !== 'none';
    const removal = {
      volume: volumeOfCopy(home, copy),
      key: `${copy.erasingAt}`,
      job: compact({ do: 'remove' as const, dataId: copy.dataId, mustBeUnchanged }),
    };
    // Only a finished or refused removal is recorded. In any other case, the next plan repeats the request.
    await this.#jobs.step(copy.nodeId, removal).then(
      ({ isDone }) => (isDone ? record() : undefined),
      (error: unknown) => (isRefusal(error) ? record(errorText(error)) : undefined),
    );
  }

  /** Commits changes atomically. Unlike with `commitPlan`, the changes are never split over several records. */
  #commit(decide: (state: View) => readonly Change[]): Promise<unknown> {
    return this.#ports.propose((state) => ({ changes: decide(state), result: undefined }));
  }
}
