import type { Task } from '../../../domain/model/objects.ts';
import { background, type Report } from '../../../lib/report.ts';
import type { FetchFailure, FetchResult } from '../ports/fetch-result.ts';
import type {
  ContainerHost,
  ContainerParts,
  ControllerHooks,
  FileStore,
  PullingHost,
  TaskHook,
} from '../ports/hooks.ts';
import type { ImageExchange, LocatedImage } from '../ports/images.ts';
import type { Netplane } from '../ports/networks.ts';
import type { NodeVolumes } from '../ports/volumes.ts';
import { failureText } from '../task-status.ts';
import type { WaitingPorts } from '../uplink.ts';
import { filesHook } from './files.ts';
import { ImagesHook } from './images.ts';
import { NetworksHook } from './networks.ts';
import { shutdownHook } from './shutdown.ts';
import { volumesHook } from './volumes.ts';

export interface HookPorts extends WaitingPorts {
  /** The hook for non-overlay networks. If absent, tasks can use overlay networks only. */
  readonly localNetworks?: TaskHook | undefined;
  readonly proxy?: TaskHook | undefined;
  readonly sockets?: TaskHook | undefined;
  readonly forwards?: TaskHook | undefined;
  readonly credentials?: TaskHook | undefined;
  /** The node's swarm networking. If absent, tasks can use only the engine's own networks. */
  readonly netplane?: Netplane;
  /** Stores secrets and configs. If absent, tasks get none. */
  readonly fileStore?: FileStore;
  /** Fetches images from other nodes. If absent, images come from registries only. */
  readonly images?: ImageExchange;
  /** Mounts cluster (CSI) volumes. If absent, tasks get none. */
  readonly volumes?: NodeVolumes;
  readonly isShuttingDown?: () => Promise<boolean>;
}

/** Returns the lifecycle hooks that this node's ports support. */
export const taskHooks = ({
  netplane,
  fileStore,
  images,
  volumes,
  localNetworks,
  proxy,
  sockets,
  forwards,
  credentials,
  isShuttingDown,
  ...ports
}: HookPorts): TaskHook[] => [
  ...(fileStore === undefined ? [] : [filesHook(ports, fileStore)]),
  ...(netplane === undefined ? [] : [new NetworksHook(ports, netplane)]),
  ...(images === undefined ? [] : [new ImagesHook(ports, images)]),
  ...(volumes === undefined ? [] : [volumesHook(ports, volumes)]),
  ...(isShuttingDown === undefined ? [] : [shutdownHook(ports.clock, isShuttingDown)]),
  ...[localNetworks, proxy, sockets, forwards, credentials].filter((hook) => hook !== undefined),
];

/** Runs each step of a task for all hooks at the same time. */
export class TaskHooks implements ControllerHooks {
  readonly #hooks: readonly TaskHook[];
  readonly #report: Report;

  constructor(hooks: readonly TaskHook[], report: Report) {
    this.#hooks = hooks;
    this.#report = report;
  }

  assigned(task: Task, scope: AbortSignal): void {
    for (const hook of this.#hooks)
      if (hook.assigned) background(hook.assigned(task, scope), this.#report, 'task_hook_failed');
  }

  async prepare(task: Task, host: ContainerHost, scope: AbortSignal): Promise<ContainerParts> {
    const parts = await Promise.all(
      this.#hooks.map(async (hook) => hook.prepare?.(task, host, scope)),
    );
    return {
      files: parts.flatMap((part) => part?.files ?? []),
      env: parts.flatMap((part) => part?.env ?? []),
      engineDns: parts.find((part) => part?.engineDns)?.engineDns,
      endpoints: Object.assign({}, ...parts.map((part) => part?.endpoints)),
    };
  }

  /** Tries each hook in turn until the image is fetched. If all fail, returns the first error, or `not-found` if no hook had an error. */
  async image(task: Task, scope: AbortSignal): Promise<FetchResult> {
    let failure: FetchFailure = 'not-found';
    for (const hook of this.#hooks) {
      const result = hook.image === undefined ? 'not-found' : await hook.image(task, scope);
      if (result === 'fetched') return result;
      if (failure === 'not-found') failure = result;
    }
    return failure;
  }

  async pinnedImage(
    task: Task,
    host: PullingHost,
    scope: AbortSignal,
  ): Promise<LocatedImage | undefined> {
    return this.#hooks.find((hook) => 'pinnedImage' in hook)?.pinnedImage?.(task, host, scope);
  }

  async starting(task: Task, scope: AbortSignal): Promise<void> {
    await Promise.all(this.#hooks.map(async (hook) => hook.starting?.(task, scope)));
  }

  async started(task: Task, scope: AbortSignal): Promise<void> {
    await Promise.all(this.#hooks.map(async (hook) => hook.started?.(task, scope)));
  }

  /** Runs the `stopping` step of all hooks and logs their failures. Never rejects. */
  stopping(task: Task, scope: AbortSignal): Promise<void> {
    return this.#settle('stopping', task, scope);
  }

  /** Sends clients elsewhere, and waits for their open requests to finish. Never rejects. */
  async drain(task: Task, scope: AbortSignal): Promise<void> {
    await this.stopping(task, scope);
    await this.#settle('draining', task, scope);
  }

  async #settle(name: 'stopping' | 'draining', task: Task, scope: AbortSignal): Promise<void> {
    const steps = this.#hooks.map(async (hook) => hook[name]?.(task, scope));
    for (const step of await Promise.allSettled(steps))
      if (step.status === 'rejected')
        this.#report(
          'task_hook_failed',
          { task: task.id, error: failureText(task, step.reason) },
          'warn',
        );
  }

  async removed(taskId: string): Promise<void> {
    await Promise.all(this.#hooks.map(async (hook) => hook.removed?.(taskId)));
  }
}
