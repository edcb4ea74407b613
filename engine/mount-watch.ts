import type { IncomingMessage } from 'node:http';
import type { ContainerInfo } from 'dockerode';
import { limits } from '../domain/common/limits.ts';
import { linesOf } from '../lib/lines.ts';
import type { EngineClient } from './engine-client.ts';
import { isActiveContainer, listContainers } from './engine-containers.ts';

type Mounts = ContainerInfo['Mounts'];

/** What containers have mounted during a period. */
export interface MountUse {
  readonly volumes: ReadonlySet<string>;
  readonly binds: Mounts;
}

/** The subjects of the events that have not been handled yet. */
interface Changes {
  readonly container: Set<string>;
  readonly volume: Set<string>;
}

/** The events to follow. A container that was removed when it exited cannot be listed, but the event `unmount` names its volumes. */
const filters = { type: ['container', 'volume'], event: ['start', 'die', 'unmount'] };

const noChanges = (): Changes => ({ container: new Set(), volume: new Set() });

/** Follows the mounts of all containers, including those that are not tasks. It sends no request while none starts or exits. */
export class MountWatch {
  readonly #engine: Pick<EngineClient, 'send'>;
  /** The mounts of each running container, by its ID. */
  readonly #running = new Map<string, Mounts>();
  #changes = noChanges();
  /** Aborted while there is no event stream. */
  #stream = new AbortController();

  constructor(engine: Pick<EngineClient, 'send'>) {
    this.#engine = engine;
    this.#stream.abort();
  }

  /** Resolves with what was mounted at any time since the last call, or with undefined if events were missed. Never rejects. */
  async next(scope: AbortSignal): Promise<MountUse | undefined> {
    const stop = (): undefined => {
      this.#stream.abort();
    };
    scope.addEventListener('abort', stop);
    const use = await (this.#stream.signal.aborted ? this.#open() : this.#update()).catch(stop);
    scope.removeEventListener('abort', stop);
    return use;
  }

  /** Subscribes to events and lists the running containers. Resolves with undefined, because earlier mounts are unknown. */
  async #open(): Promise<undefined> {
    const stream = (this.#stream = new AbortController());
    const { signal } = stream;
    this.#changes = noChanges();
    this.#running.clear();
    // the engine responds shortly before it subscribes; `since` covers the gap
    const query = { filters, since: Date.now() / 1_000 };
    const events = await this.#engine.send({ path: '/events', query, isStream: true, signal });
    const end = (): void => stream.abort();
    this.#follow(events as IncomingMessage).then(end, end);
    for (const { Id, Mounts } of await listContainers(this.#engine, {}, signal))
      this.#running.set(Id, Mounts);
  }

  /** Collects events until the stream ends, or until too many changes have piled up. */
  async #follow(events: IncomingMessage): Promise<void> {
    // the stream must not keep the process from exiting
    events.socket.unref();
    for await (const line of linesOf(events)) {
      const { Type, Actor } = JSON.parse(line) as { Type: keyof Changes; Actor: { ID: string } };
      if (this.#changes[Type].add(Actor.ID).size > limits.mountChangesMax) return;
    }
  }

  /** Handles the collected events. The result has the mounts of the containers that ran at the last call, or started or exited since. */
  async #update(): Promise<MountUse> {
    const { container: ids, volume: unmounted } = this.#changes;
    this.#changes = noChanges();
    const mounts = [...this.#running.values()].flat();
    const query = { all: true, filters: { id: [...ids] } } as const;
    const changed =
      ids.size > 0 ? await listContainers(this.#engine, query, this.#stream.signal) : [];
    for (const id of ids) this.#running.delete(id);
    for (const { Id, State, Mounts } of changed) {
      mounts.push(...Mounts);
      if (isActiveContainer({ State })) this.#running.set(Id, Mounts);
    }
    return {
      volumes: unmounted.union(new Set(mounts.flatMap(({ Name }) => Name ?? []))),
      binds: mounts.filter(({ Type }) => Type === 'bind'),
    };
  }
}
