import type { VolumeJob } from '../../../../bus/storage-bodies.ts';
import { errorText, Fault } from '../../../../domain/errors.ts';
import type { VolumeHome, VolumeTransfer } from '../../../../domain/model/volume-home.ts';
import type { Applied, Change } from '../../../../domain/store/changes.ts';
import type { View } from '../../../../domain/store/view.ts';
import { repositorySecret } from '../../../../domain/volumes/backup.ts';
import { isNodeUp } from '../../../../domain/volumes/copies.ts';
import {
  advanceTransfer,
  copyPruned,
  isPastReturn,
  type StepReport,
  transferFailed,
  transferObstacle,
  type Transferred,
  volumesOfTransfer,
} from '../../../../domain/volumes/transfer.ts';
import { askStorage } from '../../remote/storage.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import { type ClusterReconciler, promptPace } from './reconciler.ts';
import type { StoragePorts } from './volume-homes.ts';

/** A transfer fails after this many errors, each within `forgetMs` of the one before. */
const retries = { max: 6, pauseMs: 1_000, forgetMs: 180_000 } as const;
const pollMs = 50;

/** Has nodes carry out the steps of transfers, and delete pruned copies. */
export class VolumeTransfers implements ClusterReconciler {
  readonly name = 'volume-transfers';
  readonly pace = promptPace;
  readonly #ports: StoragePorts;
  readonly #failures = new Map<string, { readonly count: number; readonly at: number }>();

  constructor(ports: StoragePorts) {
    this.#ports = ports;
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
    for (const id of this.#failures.keys()) if (!transfers.has(id)) this.#failures.delete(id);
    const work = [
      ...[...transfers.values()].map((transfer) => this.#advance(transfer)),
      ...homes.flatMap((home) =>
        home.copies
          .filter(({ isPruned, nodeId }) => isPruned && isNodeUp(view, nodeId))
          .map(({ nodeId }) => this.#prune(home, nodeId)),
      ),
    ];
    await Promise.all(work);
    return { gone: false, idle: true, ...(work.length > 0 && { wakeAt: now() + pollMs }) };
  };

  async #advance(transfer: VolumeTransfer): Promise<void> {
    const { view, now } = this.#ports;
    if (now() < (this.#failures.get(transfer.id)?.at ?? 0) + retries.pauseMs) return;
    const homes = volumesOfTransfer(view, transfer.id);
    const asked = homes.some((home) => transferObstacle(view, home)) ? [] : homes;
    const bytes = homes.reduce((sum, home) => sum + (home.transfer.facts?.bytes ?? 0), 0);
    await Promise.all(
      asked.map(async (home) => [home.id, await this.#step(home, bytes)] as const),
    ).then(
      (reports) =>
        this.#commit((state) => advanceTransfer(state, transfer, new Map(reports), now())),
      (error: unknown) => this.#fail(transfer, error),
    );
  }

  /** @param bytes of all volumes that move together */
  async #step({ id: volume, transfer }: Transferred, bytes: number): Promise<StepReport> {
    const { bus, view, term } = this.#ports;
    const { id, source, step, to, facts, mayOverwrite } = transfer;
    const run = (job: VolumeJob, nodeId = to): Promise<StepReport> =>
      askStorage(bus, nodeId, { ask: 'run', term, volume, key: `${id}-${step}`, job });
    const isFinal = step === 'finish';
    if (step === 'stop') return { isDone: true };
    if (step === 'prepare')
      return run({
        do: step,
        bytes,
        labels: facts?.labels ?? {},
        mayOverwrite,
        isMove: source.kind === 'move',
      });
    if (source.kind === 'move') {
      const { from } = source;
      if (step === 'inspect') return run({ do: step }, from);
      const { port } = await askStorage(bus, from, {
        ask: 'offer',
        term,
        volume,
        peer: to,
        since: facts?.at ?? 0,
        isFinal,
      });
      return run({
        do: 'pull',
        peer: { nodeId: from, addr: view.node(from)?.status.addr ?? '', port },
        isFinal,
      });
    }
    if (isFinal) return run({ do: 'activate' });
    if (source.kind === 'import') return run({ do: 'import' });
    return run({
      do: 'restore',
      source: source.volume,
      snapshot: source.snapshot,
      settings: repositorySecret(view, source.secret).text,
    });
  }

  async #fail(transfer: VolumeTransfer, error: unknown): Promise<void> {
    const { view, now, report } = this.#ports;
    const { id, step } = transfer;
    const { count: before = 0, at = 0 } = this.#failures.get(id) ?? {};
    const count = now() - at > retries.forgetMs ? 1 : before + 1;
    this.#failures.set(id, { count, at: now() });
    if (count <= retries.max)
      report('volume_step_failed', { transfer: id, step, error: errorText(error) }, 'warn');
    if (isRefusal(error) || (count >= retries.max && !isPastReturn(view, transfer)))
      await this.#commit((state) => transferFailed(state, id, errorText(error)));
  }

  async #prune({ id: volume, meta }: VolumeHome, nodeId: string): Promise<void> {
    const { bus, term } = this.#ports;
    const record = (error?: string): Promise<unknown> =>
      this.#commit((state) => copyPruned(state, volume, nodeId, error));
    await askStorage(bus, nodeId, {
      ask: 'run',
      term,
      volume,
      key: `${meta.version}`,
      job: { do: 'remove' },
    }).then(
      ({ isDone }) => isDone && record(),
      (error: unknown) => isRefusal(error) && record(errorText(error)),
    );
  }

  /** Unlike a plan, the changes are never split over several records. */
  #commit(decide: (state: View) => readonly Change[]): Promise<unknown> {
    return this.#ports.propose((state) => ({ changes: decide(state), result: undefined }));
  }
}

const isRefusal = (error: unknown): boolean =>
  error instanceof Fault && error.code === 'FailedPrecondition';
