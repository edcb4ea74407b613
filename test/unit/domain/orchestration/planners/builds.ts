import { jobBuildsOf } from '../../../../../actors/manager/leader/reconcile/job-builds.ts';
import { subjects } from '../../../../../bus/subjects.ts';
import type { LocalImage } from '../../../../../domain/model/spec.ts';
import type { World } from './world.ts';

/** The local builds of a world's nodes, which the real reconciler watches. */
export class Builds {
  /** How a node responds, if not truthfully. */
  readonly responses = new Map<string, unknown>();
  /** The IDs of the nodes that were asked, in order. */
  readonly asked: string[] = [];
  readonly #world: World;
  /** The IDs of the nodes that have each build, by its key. */
  readonly #holders = new Map<string, Set<string>>();
  #leader!: ReturnType<typeof jobBuildsOf>;

  constructor(world: World) {
    this.#world = world;
    world.hasImage = ({ spec, nodeId }) => {
      const [pin] = spec.ContainerSpec.LocalImages ?? [];
      const holders = this.#holders.get(pin?.key ?? '');
      if (holders === undefined) return true;
      const isServed = [...holders].some((id) => world.store.node(id)?.status.state === 'ready');
      if (isServed) holders.add(nodeId);
      return isServed;
    };
    this.changeLeader();
  }

  build(nodeId: string): LocalImage {
    const key = String(this.#holders.size + 1).padStart(64, '0');
    this.#holders.set(key, new Set([nodeId]));
    return { platform: 'linux/amd64', key, id: `sha256:${key}` };
  }

  /** As `docker system prune --all` on these nodes. */
  prune(...nodeIds: readonly string[]): void {
    for (const holders of this.#holders.values()) for (const id of nodeIds) holders.delete(id);
  }

  isGone(key: string): boolean {
    return ![...(this.#holders.get(key) ?? [])].some((id) => this.#world.store.node(id));
  }

  /** One check by the leader. Resolves with the time of the next one. */
  async check(): Promise<number | undefined> {
    return (await this.#leader.plan()).wakeAt;
  }

  changeLeader(): void {
    const world = this.#world;
    this.#leader = jobBuildsOf({
      view: world.store,
      now: () => world.now,
      report: () => undefined,
      bus: { request: async (subject, body) => this.#respond(subject, body) },
      async propose(decide) {
        const { changes, result } = decide(world.store, world.ctx());
        world.apply(changes);
        return { result, index: world.store.index };
      },
    });
  }

  #respond(subject: string, body: unknown): unknown {
    const { id = '' } =
      [...this.#world.store.list('node')].find(
        (one) => subject === subjects.node(one.id, 'image'),
      ) ?? {};
    this.asked.push(id);
    const response = this.responses.get(id);
    if (response instanceof Error) throw response;
    const { pins } = body as { readonly pins: readonly LocalImage[] };
    return (
      response ?? { ok: true, hasBuild: pins.some(({ key }) => this.#holders.get(key)?.has(id)) }
    );
  }
}
