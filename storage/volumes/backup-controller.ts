import { readFile } from 'node:fs/promises';
import type {
  ContainerExit,
  ContainerRun,
  Controller,
  FoundContainer,
} from '../../actors/agent/ports/executor.ts';
import type { ContainerParts } from '../../actors/agent/ports/hooks.ts';
import { assert } from '../../domain/assert.ts';
import type { ContainerStatus } from '../../domain/model/objects.ts';
import type { BackupPlan } from '../../domain/spec/backup-labels.ts';
import { findVolume } from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import { containersUsing, directoryOf, isActiveContainer, untilUnused } from './engine-volumes.ts';
import { launch, type Launched, withPrograms } from './programs.ts';
import { Repository } from './restic.ts';

const container: ContainerStatus = { id: '', pid: 0, exitCode: 0 };
/** Limit for the leader to stop the volume's users, ms. */
const stopPatienceMs = 300_000;
/** restic retries an unreachable repository for much longer, ms. */
const openPatienceMs = 120_000;

/**
 * Runs a backup as a task. `prepare` opens the repository, `start` reads the volume, and `wait` applies the retention, so a service
 * stops only while the task is `starting`. An interrupted backup fails, and the job's restart policy repeats it.
 */
export class BackupController implements Controller {
  readonly #engine: EngineClient;
  readonly #plan: BackupPlan;
  readonly #files: (scope: AbortSignal) => Promise<ContainerParts>;
  #repository: Repository | undefined;
  #run = '';

  constructor(
    engine: EngineClient,
    plan: BackupPlan,
    files: (scope: AbortSignal) => Promise<ContainerParts>,
  ) {
    this.#engine = engine;
    this.#plan = plan;
    this.#files = files;
  }

  async find(): Promise<FoundContainer> {
    return { kind: 'absent' };
  }

  async prepare(scope: AbortSignal): Promise<ContainerStatus> {
    const [secret] = (await this.#files(scope)).files ?? [];
    this.#repository = new Repository(
      await readFile(secret?.source ?? '', 'utf8'),
      this.#plan.volume,
    );
    const limit = timeoutSignal(openPatienceMs);
    await this.#repository.open(firstToEnd([scope, limit])).catch((error: unknown) => {
      throw limit.aborted ? new Error('the backup repository does not respond') : error;
    });
    return container;
  }

  async start(scope: AbortSignal): Promise<ContainerRun> {
    const { volume, method } = this.#plan;
    const repository = this.#opened();
    const dir = directoryOf(volume, await findVolume(this.#engine.docker, volume));
    if (method === 'stop') await untilUnused(this.#engine, volume, stopPatienceMs, scope);
    const since = Date.now();
    this.#run = await withPrograms(scope, async (own) =>
      repository.save(method, dir, method === 'stop' ? undefined : await this.#dump(own), own),
    );
    if (method === 'stop') await this.#requireNoStart(since);
    return { container, ports: [] };
  }

  async wait(scope: AbortSignal): Promise<ContainerExit> {
    await this.#opened().commit(this.#run, this.#plan.keep, scope);
    return { container };
  }

  /** Each program has ended with the scope of its call. */
  async shutdown(): Promise<undefined> {}

  async remove(): Promise<void> {}

  #opened(): Repository {
    assert(this.#repository !== undefined, 'the backup was not prepared');
    return this.#repository;
  }

  async #dump(scope: AbortSignal): Promise<Launched> {
    const { volume, service, command } = this.#plan;
    const running = (await containersUsing(this.#engine, volume)).filter(isActiveContainer);
    const ids = new Map(
      running.map(({ Id, Labels }) => [Labels['com.docker.swarm.service.name'], Id]),
    );
    ids.delete(undefined);
    if (service === undefined && ids.size > 1)
      throw new Error(
        `several services use volume ${volume}: choose one for the dump with --service`,
      );
    const id = service === undefined ? [...ids.values()][0] : ids.get(service);
    if (id === undefined)
      throw new Error(
        `the dump needs a running task of ${service ?? 'a service'} with volume ${volume}`,
      );
    return launch(
      ['docker', '--host', `unix://${this.#engine.socketPath}`, 'exec', id, ...command],
      { scope },
    );
  }

  async #requireNoStart(since: number): Promise<void> {
    for (const { Id } of await containersUsing(this.#engine, this.#plan.volume)) {
      const { Name, State } = await this.#engine.docker.getContainer(Id).inspect();
      if (State.Running || Date.parse(State.StartedAt) >= since)
        throw new Error(`container ${Name.slice(1)} started during the backup`);
    }
  }
}
