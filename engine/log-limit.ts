import type Docker from 'dockerode';
import type { Task } from '../domain/model/objects.ts';
import { defaultLogLimit } from '../domain/spec/cluster-labels.ts';

/** Limits the logs of containers for which neither their service nor the engine configures logging. */
export class LogLimits {
  readonly #docker: Docker;
  /** The engine's API shows its logging options only in the containers that it creates. Undefined until one was inspected. */
  #isEngineConfigured: boolean | undefined;

  constructor(docker: Docker) {
    this.#docker = docker;
  }

  /** The engine may have been restarted with other options. */
  forget(): void {
    this.#isEngineConfigured = undefined;
  }

  async create(
    { spec, logLimit = defaultLogLimit }: Task,
    options: Docker.ContainerCreateOptions,
  ): Promise<Docker.Container> {
    if (spec.LogDriver !== undefined || logLimit.megabytes === 0 || this.#isEngineConfigured)
      return this.#docker.createContainer(options);
    if (this.#isEngineConfigured === undefined) {
      const made = await this.#docker.createContainer(options);
      const { Type, Config } = (await made.inspect()).HostConfig.LogConfig ?? {};
      this.#isEngineConfigured = Type !== 'json-file' || Object.keys(Config ?? {}).length > 0;
      if (this.#isEngineConfigured) return made;
      await made.remove({ v: true });
    }
    const Config = { 'max-size': `${logLimit.megabytes}m`, 'max-file': `${logLimit.files}` };
    return this.#docker.createContainer({
      ...options,
      HostConfig: { ...options.HostConfig, LogConfig: { Type: 'json-file', Config } },
    });
  }
}
