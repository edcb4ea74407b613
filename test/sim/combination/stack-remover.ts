import { ImageHandler } from '../../../actors/agent/image-handler.ts';
import type { ImageExchange } from '../../../actors/agent/ports/images.ts';
import { StorageHandler } from '../../../actors/agent/storage-handler.ts';
import { StackCleanups } from '../../../actors/manager/leader/reconcile/stack-cleanups.ts';
import { StackNode } from '../../../actors/manager/remote/stacks.ts';
import type { Deps } from '../../../api/call.ts';
import { runOperation } from '../../../api/operations/run.ts';
import type { BuildsRequest } from '../../../bus/image-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import type { Call, ResponseOf } from '../../../domain/interface/operations/mod.ts';
import { identitiesOf } from '../../../domain/interface/operations/stack.ts';
import type { Mount } from '../../../domain/model/spec.ts';
import { stackLabel } from '../../../domain/spec/labels/stack.ts';
import { isNodeUp } from '../../../domain/store/lookups.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';
import type { SpecPatch, World } from '../../unit/domain/orchestration/planners/world.ts';
import type { Disks } from './disks.ts';

const term = { generation: 1, epoch: 1 };

/** Returns the mount that the docker CLI sends for a volume that the stack declares, or for an external one. */
export const volumeMount = (Source: string, stack?: string): Mount => ({
  Type: 'volume',
  Source,
  Target: `/${Source.replaceAll(/\W/g, '')}`,
  ...(stack && { VolumeOptions: { Labels: { [stackLabel]: stack } } }),
});

export const stackService = (
  stack: string,
  Mounts: readonly Mount[],
  Image = 'good:0',
): SpecPatch => ({
  Labels: { [stackLabel]: stack },
  task: { ContainerSpec: { Image, Mounts } },
});

/** The real operations and the real reconciler of `natswarm stack rm`, on simulated disks. */
export class StackRemover {
  /** The requests about builds that nodes have received. */
  readonly buildRequests: (BuildsRequest & { readonly nodeId: string })[] = [];
  /** The nodes that count as ready, but do not respond. */
  readonly silent = new Set<string>();
  readonly #world: World;
  readonly #disks: Disks;
  readonly #bus = { request: (subject: string, body: unknown) => this.#request(subject, body) };

  constructor(world: World, disks: Disks) {
    this.#world = world;
    this.#disks = disks;
  }

  readonly call: Call<'stack.remove' | 'stack.cleanup'> = (name, request) => {
    const world = this.#world;
    const swarm = {
      read: async () => world.store,
      command: async (command: string, body: object) => world.send(command, body),
      stackNode: (nodeId: string) => new StackNode(this.#bus, nodeId),
    };
    const deps = { swarm, wallNow: () => world.now } as unknown as Deps;
    return runOperation(deps, name, request, { by: 'test' }, 'http') as never;
  };

  plan(id: string): Promise<ResponseOf<'stack.remove'>> {
    return this.call('stack.remove', { id, volumes: true, dryRun: true });
  }

  async remove(id: string, plan?: ResponseOf<'stack.remove'>): Promise<ResponseOf<'stack.remove'>> {
    const copies = identitiesOf(plan ?? (await this.plan(id)));
    return this.call('stack.remove', { id, volumes: true, copies });
  }

  /** Runs the reconciler. Each run is that of a new leader, which has only the state. */
  async work(): Promise<void> {
    const world = this.#world;
    await new StackCleanups({
      view: world.store,
      term,
      now: () => world.now,
      report: () => undefined,
      bus: this.#bus,
      async propose(decide) {
        const { changes, result } = decide(world.store, world.ctx());
        world.apply(changes);
        return { result, index: world.store.index };
      },
    }).plan();
  }

  async #request(subject: string, body: unknown): Promise<unknown> {
    const { store } = this.#world;
    const nodeId = [...store.list('node')].find(({ id }) =>
      [subjects.node(id, 'storage'), subjects.node(id, 'image')].includes(subject),
    )?.id;
    if (!nodeId || !isNodeUp(store, nodeId) || this.silent.has(nodeId))
      throw new Error('no response');
    const { signal: scope } = new AbortController();
    const stackBuilds = async (request: BuildsRequest): Promise<readonly string[]> => {
      this.buildRequests.push({ ...request, nodeId });
      return [];
    };
    const storage = this.#disks.on(nodeId);
    const handler =
      subject === subjects.node(nodeId, 'image')
        ? new ImageHandler({ stackBuilds } as ImageExchange, scope)
        : new StorageHandler({
            storage,
            clock: new VirtualClock(),
            terms: { load: () => term },
            scope,
          });
    return new Promise((reply) => void handler.handle({ body, reply }));
  }
}
