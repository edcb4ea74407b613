import { strict as assert } from 'node:assert';
import { EventFeed, type PlacedEvent } from '../../../api/clients/event-feed.ts';
import { MissedEvents } from '../../../api/clients/missed.ts';
import type { ClientFrontOptions } from '../../../api/clients/ports.ts';
import { leaseId } from '../../../domain/store/kinds/lease.ts';
import { planLeases } from '../../../domain/interface/clients/holders.ts';
import type { Client } from '../../../domain/model/client.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { MemoryArchive } from '../../../simulation/archive.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';

const name = 'tickets';
const filter = { types: ['natswarm.task.failed', 'natswarm.task.lost'], services: ['web'] };
const leaseMs = 3_000;

/** A program with a durable consumer. It must hear of every container that has crashed, or was on a node when that was lost. */
export class Subscriber {
  /** What the next copy does between its handler and the acknowledgement. */
  fault: 'none' | 'dies' | 'is cut off' = 'none';
  readonly #world: World;
  readonly #client: Client;
  readonly #archive = new MemoryArchive<PlacedEvent>();
  readonly #expected: string[] = [];
  readonly #handled: string[] = [];
  /** The IDs of the handled events, each with whether its acknowledgement was accepted. */
  readonly #seen = new Map<string, boolean>();
  #feed!: EventFeed;
  #missed!: MissedEvents;
  #holder: string;
  #cutOff: { readonly holder: string; readonly event: string } | undefined;

  constructor(world: World) {
    this.#world = world;
    const { id } = world.send('client.create', { spec: { Name: name, Allow: ['read'] } });
    this.#client = world.store.get('client', id) as Client;
    this.#holder = world.newId();
    this.changeLeader();
    this.#hold();
  }

  /** The new leader has earlier events only in its archive. */
  changeLeader(): void {
    const world = this.#world;
    const manager = {
      view: () => world.store,
      command: async (command: string, body: object) => world.send(command, body),
    };
    const archive = this.#archive.open(world.store.index);
    const options = { manager, archive, clock: new VirtualClock() };
    this.#feed = new EventFeed(1, world.store.index);
    this.#missed = new MissedEvents(options as unknown as ClientFrontOptions, this.#feed);
  }

  observe(applied: readonly Applied[]): void {
    const { store, now } = this.#world;
    this.#archive.add(this.#feed.take(applied, store.index, now, [], store), store.index);
  }

  /** Called by the world when a container of `web` ends by a fault. */
  expect(action: 'failed' | 'lost', taskId: string): void {
    this.#expected.push(`natswarm.task.${action} ${taskId}`);
  }

  /** The task has ended, or its node has returned, within the node's grace period. So it was never given up. */
  spare(taskId: string): void {
    const i = this.#expected.lastIndexOf(`natswarm.task.lost ${taskId}`);
    if (i >= 0) this.#expected.splice(i, 1);
  }

  async work(): Promise<void> {
    const world = this.#world;
    const silentMs = (holder?: string): number => (holder === this.#holder ? 0 : leaseMs);
    world.apply(planLeases(world.store, world.now, ({ holder }) => silentMs(holder?.id)).changes);
    this.#hold();
    if (this.#cutOff !== undefined)
      assert.throws(() => this.#send('consumer.ack', this.#cutOff), { reason: 'not-holder' });
    this.#cutOff = undefined;
    const state = world.store.get('lease', leaseId(this.#client.id, 'consumer', name))?.consumer;
    assert(state, 'the consumer has lost its position');
    const { events, isWhole, isMore } = await this.#missed.pending(this.#client, name, state);
    assert(isWhole, 'the consumer has a gap');
    for (const { id, type, data } of events) {
      assert(!this.#seen.get(id), `event ${id} was repeated after its acknowledgement`);
      if (!this.#seen.has(id)) this.#handled.push(`${type} ${String(data['id'])}`);
      this.#seen.set(id, this.fault === 'none');
    }
    const event = events.at(-1)?.id;
    if (event !== undefined) this.#finish(event);
    if (isMore) await this.work();
  }

  /** Every expected event was handled, and the failures in their order. */
  async conclude(): Promise<void> {
    this.fault = 'none';
    await this.work();
    const missing = this.#expected.filter((one) => !this.#handled.includes(one));
    assert.deepEqual(missing, [], 'the consumer has missed events');
    const failures = (all: readonly string[]) => all.filter((one) => one.includes('.failed'));
    assert.deepEqual(failures(this.#handled), failures(this.#expected));
  }

  #finish(event: string): void {
    if (this.fault === 'none') return void this.#send('consumer.ack', { event });
    if (this.fault === 'is cut off') this.#cutOff = { holder: this.#holder, event };
    this.#holder = this.#world.newId();
    this.fault = 'none';
  }

  #hold(): void {
    this.#send('lease.hold', { purpose: 'consumer', leaseMs, filter });
  }

  #send(command: string, body: object | undefined): unknown {
    const held = { client: this.#client.id, name, holder: this.#holder };
    return this.#world.send(command, { ...held, ...body });
  }
}
