import type { JobResult, JobRun, VolumeStorage } from '../../../actors/agent/ports/storage.ts';
import type { VolumeJob } from '../../../bus/storage-bodies.ts';
import { daemonFault } from '../../../domain/errors.ts';
import type { SimProcess } from './process.ts';
import type { SimRepositories } from './repositories.ts';

export interface SimVolumesPorts {
  readonly reach: (nodeId: string) => SimVolumes | undefined;
  readonly delay?: (scope: AbortSignal) => Promise<unknown>;
  /** Whether a container runs on the volume. */
  readonly isInUse?: (name: string) => boolean;
  readonly repositories?: SimRepositories;
}

/** A node's volumes in memory. Their content is a text, which a copy transfers in two halves. */
export class SimVolumes implements VolumeStorage {
  readonly data = new Map<string, string>();
  /** The contents that a user has deleted with the docker CLI. */
  readonly deleted = new Set<string>();
  /** Incoming data stops halfway. */
  isFull = false;
  readonly #peers = new Map<string, string>();
  readonly #staged = new Map<string, string>();
  readonly #id: string;
  readonly #ports: SimVolumesPorts;

  constructor(id: string, ports: SimVolumesPorts) {
    this.#id = id;
    this.#ports = ports;
  }

  delete(name: string): void {
    this.deleted.add(this.data.get(name) ?? '');
    this.data.delete(name);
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
    const { reach, delay, isInUse, repositories } = this.#ports;
    const work = async (): Promise<void> => {
      await delay?.(scope);
      scope.throwIfAborted();
    };
    await work();
    if (job.do === 'inspect') return { facts: { bytes: 1, labels: {}, at: 0 } };
    if (job.do === 'prepare') {
      if (this.data.get(name) && !job.mayOverwrite)
        throw daemonFault('FailedPrecondition', 'the target has data');
      if (job.isMove || !this.data.has(name)) this.data.set(name, '');
      return { isEmpty: this.data.get(name) === '' };
    }
    if (job.do !== 'restore' && isInUse?.(name))
      throw daemonFault('FailedPrecondition', 'it is in use');
    if (job.do === 'remove') this.data.delete(name);
    else if (job.do === 'restore') {
      const text = repositories?.read(job.source, job.snapshot);
      if (text === undefined || this.isFull)
        throw daemonFault('FailedPrecondition', 'restic failed');
      this.#staged.set(name, text);
    } else if (job.do === 'activate') this.data.set(name, this.#staged.get(name) ?? '');
    else if (job.do !== 'pull') throw new Error(`${job.do} is not simulated`);
    else
      for (const share of [0.5, 1]) {
        const source = reach(job.peer.nodeId);
        if (source === undefined || source.#peers.get(name) !== this.#id)
          throw new Error('the source refuses');
        const text = source.data.get(name) ?? '';
        this.data.set(name, text.slice(0, text.length * share));
        if (this.isFull) throw new Error('no space left on device');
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
