import type { ContainerStats } from 'dockerode';
import {
  abortedError,
  type ContainerUsage,
  type Controller,
  type Executor,
  type ImagePull,
  type LogOptions,
  type LogSubject,
  NoContainer,
  type PluginUses,
} from '../actors/agent/ports/executor.ts';
import {
  type ContainerHost,
  type ContainerParts,
  type ControllerHooks,
  noHooks,
} from '../actors/agent/ports/hooks.ts';
import { limits } from '../domain/common/limits.ts';
import type { NodeDescription, Task } from '../domain/model/objects.ts';
import { runsPlugin } from '../domain/model/plugin.ts';
import { isAttachment } from '../domain/orchestration/network/attachable.ts';
import { isDockerSocket } from '../domain/spec/docker-socket.ts';
import { backoffMs, Queue } from '../lib/async.ts';
import { pause, systemClock, timeoutSignal } from '../lib/clock.ts';
import type { Report } from '../lib/report.ts';
import { firstToEnd } from '../lib/scopes.ts';
import { AttachmentController } from './attachment-controller.ts';
import { ContainerIds } from './container-ids.ts';
import { swarmLabels, withTag } from './docker-config.ts';
import { containersWith, DockerController, type Shared } from './docker-controller.ts';
import { EngineEvents } from './docker-events.ts';
import {
  descriptionOf,
  type EngineInfo,
  type EngineSettings,
  type EngineTraits,
  traitsOf,
  usageOf,
} from './docker-facts.ts';
import { type ImageOptions, Images } from './docker-images.ts';
import { containerLog } from './docker-logs.ts';
import { followEvents } from './engine-changes.ts';
import { EngineClient } from './engine-client.ts';
import { removeContainer } from './engine-containers.ts';
import { ImageVolumes } from './image-volumes.ts';
import { DockerLocalNetworks } from './local-networks.ts';
import { LogLimits } from './log-limit.ts';
import { InstalledPlugins, PluginController } from './plugin-controller.ts';
import { managedPlugins } from './plugins/engine-plugins.ts';
import { Predecessors } from './predecessors.ts';

const readyRetry = { firstMs: 50, maxMs: 1_000 } as const;
const pingMs = 2_000;

/** What the controller of a task that works on volumes may use. */
export interface StorageTask {
  readonly engine: EngineClient;
  readonly task: Task;
  readonly hooks: ControllerHooks;
  /** Fetches the task's secrets and configs. */
  readonly files: (scope: AbortSignal) => Promise<ContainerParts>;
  /** Returns an ordinary container controller, for a container that the storage task runs itself. */
  readonly containerOf: (task: Task, hooks: ControllerHooks) => Controller;
}

/** The settings of the executor, through which a node's agent runs its tasks on the Docker Engine. */
export interface DockerExecutorOptions extends Pick<Shared, 'isShuttingDown' | 'recordedExits'> {
  readonly socketPath: string;
  /** Ends the event stream and all connections. */
  readonly scope: AbortSignal;
  /** Pull only missing images, like DOCKER_SERVICE_PREFER_OFFLINE_IMAGE=1 of Docker's daemon. */
  readonly isOffline?: boolean;
  /** Time for which a silent registry is not contacted about images that the engine has; 0 by default. */
  readonly registryRetryMs?: number;
  readonly trackPull?: ImageOptions['trackPull'];
  /** Devices and privileges that containers may have; none by default. */
  readonly allowed?: readonly string[];
  /** Persists which tasks use which plugins. Without it, that is forgotten with this executor. */
  readonly pluginUses?: PluginUses;
  /** Returns the controller for a task that backs up or verifies volumes, or undefined for any other task. */
  readonly storageController?: (parts: StorageTask) => Controller | undefined;
  /** Writes to the daemon's log. It never receives credentials. */
  readonly report?: Report;
}

/** Creates the executor for the Docker Engine behind a socket. The engine is not contacted before the first call. */
export const createDockerExecutor = (options: DockerExecutorOptions): Executor =>
  new DockerExecutor(options);

class DockerExecutor implements Executor {
  readonly localNetworks: DockerLocalNetworks;
  readonly predecessors: Predecessors;
  readonly #client: EngineClient;
  readonly #hasDockerSocket: boolean;
  readonly #shared: Shared & { readonly images: Images };
  readonly #plugins: InstalledPlugins;
  readonly #storageController: DockerExecutorOptions['storageController'];
  /** The engine's most recent description of its host. */
  #host: (ContainerHost & EngineTraits) | undefined;

  constructor(options: DockerExecutorOptions) {
    this.#client = new EngineClient(options.socketPath, undefined, limits.engineConnectionsMax);
    this.#hasDockerSocket = isDockerSocket(options.socketPath);
    options.scope.addEventListener('abort', () => this.#client.close(), { once: true });
    const { docker } = this.#client;
    this.#storageController = options.storageController;
    const uses = options.pluginUses ?? { read: () => [], write: () => undefined };
    this.#plugins = new InstalledPlugins(this.#client, systemClock, uses);
    this.localNetworks = new DockerLocalNetworks(docker);
    this.predecessors = new Predecessors(this.#client, options.report);
    const logLimits = new LogLimits(docker);
    this.#shared = {
      docker,
      events: new EngineEvents(docker, systemClock, options.scope, options.report, () =>
        logLimits.forget(),
      ),
      images: new Images(docker, {
        isOffline: options.isOffline ?? false,
        registryRetryMs: options.registryRetryMs ?? 0,
        trackPull: options.trackPull,
        report: options.report ?? (() => undefined),
        clock: systemClock,
      }),
      imageVolumes: new ImageVolumes(docker),
      logLimits,
      containerIds: new ContainerIds(),
      predecessors: this.predecessors,
      operations: new Queue(limits.engineOperationsMax, abortedError),
      isShuttingDown: options.isShuttingDown,
      recordedExits: options.recordedExits,
      allowed: options.allowed ?? [],
      host: (scope) => this.#hostInfo(scope),
    };
  }

  imagePull(image: string, credentials: readonly (string | undefined)[]): ImagePull {
    return this.#shared.images.freshPull(withTag(image), credentials);
  }

  watchNetworks(onChange: () => void, scope: AbortSignal): Promise<void> {
    return followEvents(
      this.#client,
      { type: ['network'], event: ['create', 'destroy'] },
      onChange,
      scope,
    );
  }

  async describe(scope: AbortSignal): Promise<NodeDescription> {
    // dockerode's types give no signal to `info` and `ping`
    const info = (await this.#client.send({ path: '/info', signal: scope })) as EngineInfo &
      EngineSettings;
    const description = descriptionOf(info, await managedPlugins(this.#client, scope));
    const { architecture, os } = description.platform;
    const Platform = { Architecture: architecture, OS: os };
    this.#host = { node: { Hostname: description.hostname, Platform }, ...traitsOf(info) };
    const { allowed: allows } = this.#shared;
    return {
      ...description,
      ...(allows.length > 0 && { allows }),
      ...(this.#hasDockerSocket && { engineHasDockerSocket: true }),
    };
  }

  /** Returns the controller for the task's kind: plugin, backup or verification, attachment of a standalone container, or container. */
  controller(task: Task, hooks: ControllerHooks = noHooks, traceparent?: string): Controller {
    const { docker } = this.#client;
    const { localNetworks } = this;
    if (runsPlugin(task.spec)) return new PluginController(task, this.#plugins);
    const ofStorage = this.#storageController?.({
      engine: this.#client,
      task,
      hooks,
      files: async (scope) => hooks.prepare(task, await this.#hostInfo(scope), scope),
      containerOf: (own, ownHooks) => new DockerController(own, this.#shared, ownHooks),
    });
    if (ofStorage) return ofStorage;
    return isAttachment(task)
      ? new AttachmentController(task, { docker, localNetworks, clock: systemClock }, hooks)
      : new DockerController(task, this.#shared, hooks, traceparent);
  }

  async taskIds(nodeId: string, scope: AbortSignal): Promise<readonly string[]> {
    const containers = await containersWith(
      this.#client.docker,
      `${swarmLabels.nodeId}=${nodeId}`,
      scope,
    );
    const withPlugins = this.#plugins.uses().filter((use) => use.nodeId === nodeId);
    return [
      ...new Set([
        ...containers.flatMap(({ Labels }) => Labels[swarmLabels.taskId] ?? []),
        ...withPlugins.map(({ taskId }) => taskId),
      ]),
    ];
  }

  async removeOrphan(taskId: string, scope: AbortSignal): Promise<void> {
    await this.#plugins.release(taskId, scope);
    const { docker } = this.#client;
    for (const { Id } of await containersWith(docker, `${swarmLabels.taskId}=${taskId}`, scope))
      await removeContainer(this.#client, Id, scope);
  }

  async *logs(
    { id, nodeId }: LogSubject,
    options: LogOptions,
    scope: AbortSignal,
  ): AsyncIterable<Uint8Array> {
    const known = this.#shared.containerIds?.get({ id, nodeId });
    if (known !== undefined) return yield* containerLog(this.#client, known, options, scope);
    const { docker } = this.#client;
    const found = await containersWith(docker, `${swarmLabels.taskId}=${id}`, scope).catch(
      (error: unknown) => {
        if (!scope.aborted) throw error;
      },
    );
    if (found === undefined) return;
    const own = found.find(({ Labels }) => Labels[swarmLabels.nodeId] === nodeId);
    if (own === undefined) throw new NoContainer(`of task ${id}`);
    yield* containerLog(this.#client, own.Id, options, scope);
  }

  async usage({ status }: Task, scope: AbortSignal): Promise<ContainerUsage> {
    const path = `/containers/${status.container?.id}/stats?stream=false&one-shot=true`;
    return usageOf((await this.#client.send({ path, signal: scope })) as ContainerStats);
  }

  async check(scope: AbortSignal): Promise<void> {
    await this.#client.send({ path: '/_ping', signal: scope });
  }

  async ready(scope: AbortSignal): Promise<void> {
    this.#shared.logLimits.forget();
    for (let failures = 1; ; failures++) {
      if (scope.aborted) throw abortedError();
      try {
        return await this.check(firstToEnd([scope, timeoutSignal(pingMs)]));
      } catch {
        // not ready yet
        await pause(systemClock, backoffMs(readyRetry, failures), scope);
      }
    }
  }

  async #hostInfo(scope: AbortSignal): Promise<ContainerHost & EngineTraits> {
    if (this.#host === undefined) await this.describe(scope);
    return this.#host as ContainerHost & EngineTraits;
  }
}
