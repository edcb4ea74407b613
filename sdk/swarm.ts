import type { AnyActorLogic } from 'xstate';
import { background } from '../lib/report.ts';
import { OwnActors, RemoteActor, type RunOptions } from './actors.ts';
import { SwarmError } from './errors.ts';
import { type ChangeEvent, type EventOptions, followEvents } from './events.ts';
import { type BusAnswer, type ClientLink, untold } from './link.ts';
import { type ClientCertificate, keepRenewed } from './renewal.ts';
import { type LogLine, type LogOptions, readServiceLogs } from './service-logs.ts';
import { followService, type ServiceView } from './service-view.ts';
import { Volume } from './volume.ts';

/** An object as Docker's API shows it. */
export type Shown = Readonly<Record<string, unknown>> & { readonly ID: string };

/** The state of the list: `events({ after: index })` continues there and misses nothing. */
export interface Listed {
  readonly items: readonly Shown[];
  readonly index: number;
}

const patienceMs = 60_000;
/** Objects of a list in one request: an answer has at most 4 MiB. */
const pageSize = 500;

/** A swarm for one of its clients. Refused requests reject with a `SwarmError`, aborted ones with the signal's reason. */
export class AnySwarm {
  readonly #link: ClientLink;
  #own: Promise<OwnActors> | undefined;

  /** @param holder has the client's certificate, which is then renewed in time */
  constructor(link: ClientLink, holder?: ClientCertificate) {
    this.#link = link;
    if (holder !== undefined) background(keepRenewed(link, holder), untold, 'not_renewed');
  }

  /**
   * Any operation of the bus, such as `service.create` with `{ spec }` (docs/bus.md). It is repeated for a minute until a manager
   * answers, and carried out once. `Unavailable` means that there was no response: it may have been carried out.
   */
  async request(operation: string, body: object = {}): Promise<unknown> {
    return (await this.ask(operation, body)).result;
  }
  /** The same, with the `index` at which `events` can continue. */
  ask(operation: string, body: object = {}): Promise<BusAnswer> {
    const once = { idempotencyKey: crypto.randomUUID(), ...body };
    return this.#link.askAgain(operation, once, undefined, patienceMs);
  }
  /** For followers: repeats the request until a manager answers, the signal aborts, or the connection is closed. */
  askUntil(operation: string, body: object, signal?: AbortSignal): Promise<BusAnswer> {
    return this.#link.askAgain(operation, body, signal);
  }

  /**
   * All objects of a kind, sorted by ID, in several requests.
   * @param filters in the form of Docker's API: `{ name: ['web'] }`
   * @param fields of each object, beside its ID: `['Status']`
   */
  async list(
    kind: 'service' | 'task' | 'node' | 'secret' | 'config' | 'volume',
    filters: Readonly<Record<string, readonly string[]>> = {},
    fields?: readonly string[],
  ): Promise<Listed> {
    const items: Shown[] = [];
    let index: number | undefined;
    let next: string | undefined;
    for (let limit = pageSize; ; )
      try {
        const asked = { filters, limit, ...(fields && { fields }), ...(next && { next }) };
        const page = await this.ask(`${kind}.list`, asked);
        items.push(...(page.result as readonly Shown[]));
        index ??= page.index;
        ({ next } = page);
        if (next === undefined) return { items, index };
        limit = Math.min(pageSize, 2 * limit);
      } catch (error) {
        // specs may be large
        const isTooMuch = error instanceof SwarmError && error.code === 'ResourceExhausted';
        if (!isTooMuch || limit === 1) throw error;
        limit = Math.ceil(limit / 10);
      }
  }

  service(name: string): Service {
    return new Service(this, name);
  }

  volume(name: string): Volume {
    return new Volume(this, name);
  }

  /** Changes in their order, each once; it ends with the signal. */
  events(options: EventOptions = {}): AsyncGenerator<ChangeEvent, void> {
    return followEvents(this.#link, options);
  }

  /**
   * Runs an actor of this program that others reach as `PROGRAM/NAME`, where PROGRAM is the client's name: they send it events and follow
   * its states, and `natswarm tree --cluster` shows it. A failed actor is restarted. Rejects if an actor of that name runs.
   */
  async run<T extends AnyActorLogic>(
    name: string,
    logic: T,
    options: RunOptions<T> = {},
  ): Promise<void> {
    this.#own ??= this.#ownActors();
    const own = await this.#own.catch((error: unknown) => {
      this.#own = undefined;
      throw error;
    });
    await own.run(name, logic, options);
  }
  /** Resolves when the actor has ended; at once if there is none. */
  async stop(name: string): Promise<void> {
    await (await this.#own)?.stop(name);
  }
  /** An actor that another program runs; the client needs the right `actors`. */
  actor(address: string): RemoteActor {
    return new RemoteActor(this.#link, address);
  }

  async #ownActors(): Promise<OwnActors> {
    const { Name } = (await this.request('client.self')) as { readonly Name: string };
    const own = new OwnActors(this.#link, Name);
    // other programs may send requests as soon as the first actor runs
    await this.#link.flush().catch(() => {
      // the library subscribes again when it is connected again
    });
    return own;
  }

  /** Also ends the actors that it runs. */
  async close(): Promise<void> {
    try {
      await (await this.#own)?.stopAll();
    } finally {
      await this.#link.close();
    }
  }
}

/** One service, by its name. */
export class Service {
  readonly name: string;
  readonly #swarm: AnySwarm;

  constructor(swarm: AnySwarm, name: string) {
    this.#swarm = swarm;
    this.name = name;
  }

  /**
   * The number of its running tasks and the progress of an update: now, and again after each change. Ends when the service is removed,
   * and with the signal.
   */
  follow(signal?: AbortSignal): AsyncGenerator<ServiceView, void> {
    return followService(this.#swarm, this.name, signal);
  }
  /** The output of its tasks on all nodes; ends with the signal. The client needs the right `logs`, or one to the service. */
  logs(options: LogOptions = {}): AsyncGenerator<LogLine, void> {
    return readServiceLogs(this.#swarm, this.name, options);
  }
  async get(): Promise<Shown> {
    return (await this.#swarm.request('service.get', { id: this.name })) as Shown;
  }
  async scale(replicas: number): Promise<void> {
    await this.#swarm.request('service.scale', { id: this.name, replicas });
  }
  /** Sends the figure by which the service scales, such as the length of its queue. It counts for a minute. */
  async sendLoad(load: number): Promise<void> {
    await this.#swarm.request('service.load', { id: this.name, load });
  }
  /** @param patch changes of Docker's spec, as a JSON merge patch: `{ Labels: { a: 'b' } }` */
  async patch(patch: object): Promise<void> {
    await this.#swarm.request('service.patch', { id: this.name, patch });
  }
  async rollback(): Promise<void> {
    await this.#swarm.request('service.rollback', { id: this.name });
  }
  async remove(): Promise<void> {
    await this.#swarm.request('service.remove', { id: this.name });
  }
}
