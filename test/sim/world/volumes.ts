import type { JobResult, JobRun, VolumeStorage } from '../../../actors/agent/ports/storage.ts';
import type { VolumeJob } from '../../../bus/storage-bodies.ts';
import { daemonFault } from '../../../domain/errors.ts';
import type { SimProcess } from './process.ts';

/** A node's volumes in memory. Their content is a text, which a copy transfers in two halves. */
export class SimVolumes implements VolumeStorage {
  readonly data = new Map<string, string>();
  readonly #peers = new Map<string, string>();
  readonly #id: string;
  readonly #reach: (nodeId: string) => SimVolumes | undefined;
  readonly #delay: (scope: AbortSignal) => Promise<void>;

  constructor(
    id: string,
    reach: (nodeId: string) => SimVolumes | undefined,
    delay: (scope: AbortSignal) => Promise<void>,
  ) {
    this.#id = id;
    this.#reach = reach;
    this.#delay = delay;
  }

  readonly list: VolumeStorage['list'] = async () =>
    [...this.data.keys()].map((name) => [name, false]);

  readonly measure: VolumeStorage['measure'] = async (name) =>
    this.data.get(name)?.length ?? 'missing';

  readonly offer: VolumeStorage['offer'] = async ({ volume, peer }) => {
    this.#peers.set(volume, peer);
    return 7948;
  };

  async run(name: string, job: VolumeJob, { scope }: JobRun): Promise<JobResult> {
    const work = (): Promise<void> => this.#delay(scope).then(() => scope.throwIfAborted());
    await work();
    if (job.do === 'inspect') return { facts: { bytes: 1, labels: {}, at: 0 } };
    if (job.do === 'prepare') {
      if (this.data.get(name) && !job.mayOverwrite)
        throw daemonFault('FailedPrecondition', 'the target has data');
      this.data.set(name, '');
      return { isEmpty: true };
    }
    if (job.do === 'remove') this.data.delete(name);
    else if (job.do !== 'pull') throw new Error(`${job.do} is not simulated`);
    else
      for (const share of [0.5, 1]) {
        const source = this.#reach(job.peer.nodeId);
        if (source === undefined || source.#peers.get(name) !== this.#id)
          throw new Error('the source refuses');
        const text = source.data.get(name) ?? '';
        this.data.set(name, text.slice(0, text.length * share));
        await work();
      }
    return {};
  }

  guarded(process: SimProcess): VolumeStorage {
    const { list, measure, offer } = this;
    return {
      list,
      measure,
      offer,
      run: (name, job, run) =>
        process.guardWork(run.scope, (scope) => this.run(name, job, { ...run, scope })),
    };
  }
}
