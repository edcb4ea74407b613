import type Docker from 'dockerode';
import { containerName, type Task } from '../domain/model/objects.ts';
import { defaultLogLimit } from '../domain/spec/labels/cluster.ts';
import { jobDurationIn } from '../domain/spec/labels/job.ts';
import { asBody } from './engine-client.ts';

/** Limits the logs of containers for which neither their service nor the engine configures logging. */
export class LogLimits {
  readonly #docker: Docker;
  /**
   * Whether the engine has its own logging options. Its API shows them only in containers, so this is undefined until one was inspected.
   */
  #isEngineConfigured: boolean | undefined;

  constructor(docker: Docker) {
    this.#docker = docker;
  }

  /** Discards what is known about the engine's logging options, because it may have been restarted with other ones. */
  forget(): void {
    this.#isEngineConfigured = undefined;
  }

  /** Creates the task's container, with a log limit if needed. The first one is created without a limit to learn the engine's options. */
  async create(task: Task, body: { readonly HostConfig: object }): Promise<Docker.Container> {
    const { megabytes, files } = task.logLimit ?? defaultLogLimit;
    const create = (hostOptions: object = {}): Promise<Docker.Container> => {
      const HostConfig = { ...body.HostConfig, ...hostOptions };
      return this.#docker.createContainer(
        asBody<Docker.ContainerCreateOptions>(
          { ...body, HostConfig },
          { name: containerName(task) },
        ),
      );
    };
    const wantsLimit = task.spec.LogDriver === undefined && megabytes !== 0;
    if (!wantsLimit || this.#isEngineConfigured) return create();
    if (this.#isEngineConfigured === undefined) {
      const probe = await create();
      const { Type, Config } = (await probe.inspect()).HostConfig.LogConfig ?? {};
      this.#isEngineConfigured = Type !== 'json-file' || Object.keys(Config ?? {}).length > 0;
      if (this.#isEngineConfigured) return probe;
      await probe.remove({ v: true });
    }
    return create({ LogConfig: limitedLogConfig(driverFor(task), megabytes, files) });
  }
}

/** Returns the logging options that rotate a log through this many files of this size. */
function limitedLogConfig(Type: 'local' | 'json-file', megabytes: number, files: number): object {
  const Config: Record<string, string> = { 'max-size': `${megabytes}m`, 'max-file': `${files}` };
  // After each read of a log, the engine keeps its rotated files open, and so on the disk, until it collects garbage.
  if (files > 1) Config['compress'] = 'true';
  // The driver `local` compresses by default, and refuses to do so with a single file.
  else if (Type === 'local') Config['compress'] = 'false';
  return { Type, Config };
}

/**
 * Returns `local` for jobs with a retention, which every one-off job has. Programs read their output, and `json-file` destroys a character
 * at which the engine splits a long line. Other tasks keep `json-file`, whose files log collectors read.
 */
function driverFor({ serviceLabels }: Task): 'local' | 'json-file' {
  return jobDurationIn(serviceLabels, 'retain') === undefined ? 'json-file' : 'local';
}
