// The dashboard's past view against what its live page showed, at random moments of a simulated swarm.

import { expect, test } from '@jest/globals';
import { EventFeed, type PlacedEvent, toClientEvent } from '../../api/clients/event-feed.ts';
import type { PastPage, PastEventsQuery } from '../../api/watch/past.ts';
import { Picture } from '../../api/watch/picture.ts';
import { historiesAround } from '../../api/watch/rewind/history.ts';
import { stateAt } from '../../api/watch/rewind/state.ts';
import type { PastState, ProblemRow } from '../../api/watch/rows.ts';
import { problemRow } from '../../api/watch/problems.ts';
import { signOf } from '../../dashboard/model/verdict.ts';
import { limits } from '../../domain/common/limits.ts';
import { problems } from '../../domain/monitoring/problems/problems.ts';
import { Random } from '../../simulation/random.ts';
import { range, sample } from '../support/tier.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';

const noRest = (): undefined => undefined;

/** What a user reads on the page, without the numbers that the two views assign differently. */
function shown({ nodes, services, cells, troubles }: PastState) {
  const sorted = (lines: readonly string[]) => lines.filter(Boolean).toSorted();
  return {
    nodes: sorted(
      nodes.map((node) => (node ? `${node.name} ${node.state} ${node.availability}` : '')),
    ),
    services: sorted(
      services.map((one) =>
        one
          ? `${one.name} ${one.image} ${one.wanted} ${one.update?.state} ${Math.floor(one.changedAt)}`
          : '',
      ),
    ),
    tasks: sorted(
      cells.service.map((service, i) => {
        if (service < 0) return '';
        const [slot, node = -1, state = 0] = [cells.slot[i], cells.node[i], cells.state[i]];
        return `${services[service]?.name}.${slot} ${signOf[state]} on ${nodes[node]?.name}`;
      }),
    ),
    problems: sorted(troubles.map(({ severity, title, what }) => `${severity}: ${title} ${what}`)),
  };
}

/** A swarm whose user changes services and nodes at random, while workers die and return. */
class Swarm {
  readonly cluster: Cluster;
  readonly random: Random;
  readonly #events: PlacedEvent[] = [];
  /** Follows the changes, as that of an open page does. */
  #picture: Picture | undefined;
  #names = 0;

  constructor(seed: number) {
    const feed = new EventFeed(1, 0);
    const options = { ...drawOptions(seed), nodes: 4, managers: 1, historyLimit: 5 };
    this.random = new Random(seed, 'past view');
    this.cluster = new Cluster(
      { ...options, heartbeatPeriodMs: 5_000, clockSkewMs: 0, engineCallMs: 200 },
      {
        checks: [
          ({ seq, entry, applied }) => {
            const { store } = this.cluster.audit;
            this.#picture?.note(applied);
            this.#events.push(...feed.take(applied, seq, entry.at, entry.causes, store));
          },
        ],
      },
    );
  }

  /** Returns the live page; undefined if a record with an earlier time was still on its way. */
  async moment(): Promise<PastState | undefined> {
    const [live, known] = [await this.#live(), this.#events.length];
    await this.cluster.run(500);
    return this.#events.slice(known).some(({ at }) => at <= live.at + 1) ? undefined : live;
  }

  async #live(): Promise<PastState> {
    const [view, at] = [this.cluster.audit.store, Math.ceil(this.cluster.wallNow())];
    const picture = (this.#picture ??= new Picture(view));
    await picture.update(view, noRest);
    const troubles = problems({ view }, at)
      // events do not record that a node is flapping
      .filter(({ severity, kind }) => severity !== 'notice' && kind !== 'node-resting')
      .map((problem) => problemRow(problem, picture.numbers));
    return { ...structuredClone(picture.whole), at, troubles };
  }

  async past(at: number): Promise<PastState> {
    const read = async ({ since, isWanted }: PastEventsQuery): Promise<PastPage> => {
      const events = this.#events.filter(
        (one) => one.at >= since && isWanted(one.kind, one.action, one),
      );
      return {
        events: events.map(toClientEvent),
        next: { after: 0 },
        isMore: false,
        isWhole: true,
      };
    };
    const times = { at, now: this.cluster.wallNow() };
    return stateAt(this.cluster.audit.store, await historiesAround(at, read), times, noRest);
  }

  #send(command: string, body: object): void {
    void this.cluster.command(command, { ...body, by: `node ${this.cluster.hosts[0]?.id}` });
  }

  #image(): string {
    return `${this.random.weighted({ steady: 6, crashing: 1, missing: 1 })}:${this.#names++}`;
  }

  create(): void {
    const { random, cluster } = this;
    const Constraints = random.chance(0.3) ? [`node.id==${random.pick(cluster.hosts).id}`] : [];
    const Name = `s${this.#names++}`;
    // its replicas stay with their data
    const Mounts = random.chance(0.2) ? [{ Type: 'volume', Source: Name, Target: '/data' }] : [];
    const spec = {
      Name,
      TaskTemplate: { ContainerSpec: { Image: this.#image(), Mounts }, Placement: { Constraints } },
      Mode: random.chance(0.25) ? { Global: {} } : { Replicated: { Replicas: this.#count() } },
      UpdateConfig: {
        Parallelism: 1,
        Order: random.pick(['stop-first', 'start-first']),
        FailureAction: random.pick(['pause', 'rollback']),
      },
    };
    this.#send('service.create', { spec });
  }

  #count(): number {
    return this.random.pick([1, 2, 3, 4]);
  }

  step(): void {
    const { random, cluster } = this;
    const kind = random.weighted({ create: 1, service: 5, availability: 2, power: 3 });
    const worker = random.pick(cluster.hosts.slice(1));
    const node = cluster.audit.store.node(worker.id);
    if (kind === 'create') this.create();
    else if (kind === 'service') this.#changeService();
    else if (kind === 'availability' && node) {
      const Availability =
        node.spec.Availability === 'active' ? random.pick(['drain', 'pause']) : 'active';
      const spec = { ...node.spec, Availability };
      this.#send('node.update', { id: node.id, version: node.meta.version, spec });
    } else if (worker.isUp) {
      worker.kill();
      worker.engine.powerOff();
    } else worker.start();
  }

  #changeService(): void {
    const { random, cluster } = this;
    const services = [...cluster.audit.store.list('service')];
    if (services.length === 0) return this.create();
    const { id, meta, spec } = random.pick(services);
    const update = (body: object): void =>
      this.#send('service.update', { id, version: meta.version, spec, ...body });
    const kind = random.weighted({ image: 4, scale: 4, rollback: 1, remove: 1 });
    if (kind === 'remove') this.#send('service.remove', { id });
    else if (kind === 'rollback') update({ rollback: 'previous' });
    else if (kind === 'scale' && spec.Mode.Replicated)
      update({ spec: { ...spec, Mode: { Replicated: { Replicas: this.#count() } } } });
    else {
      const change = random.chance(0.75)
        ? { Image: this.#image() }
        : { Env: [`N=${this.#names++}`] };
      const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, ...change };
      const TaskTemplate = { ...spec.TaskTemplate, ContainerSpec };
      update({ spec: { ...spec, TaskTemplate } });
    }
  }
}

const seeds = sample(range(1, 31), 4);

test.each(seeds)('seed %i: the past view shows what the live page showed', async (seed) => {
  const swarm = new Swarm(seed);
  const { cluster, random } = swarm;
  try {
    await boot(cluster);
    await cluster.run(10_000);
    for (let i = 0; i < 4; i++) swarm.create();
    const moments: PastState[] = [];
    for (let i = 0; i < 20; i++) {
      swarm.step();
      for (const ms of [3_000, 30_000, 40_000]) {
        await cluster.run(random.between(100, ms));
        const live = await swarm.moment();
        if (live) moments.push(live);
      }
    }
    expect(moments.some(({ troubles }) => troubles.length > 0)).toBe(true);
    // a removed service's mounts are unknown, and with them the problems of its volume
    const isKnown = ({ kind, title }: ProblemRow): boolean =>
      !kind.startsWith('volume') ||
      cluster.audit.store.serviceByName(title.replace('volume ', '')) !== undefined;
    const compared = ({ troubles, ...state }: PastState) => [
      state.at,
      shown({ ...state, troubles: troubles.filter(isKnown) }),
    ];
    for (const live of moments) expect(compared(await swarm.past(live.at))).toEqual(compared(live));
  } finally {
    cluster.end();
  }
});

test.each([
  ['are no longer stored', { events: [], isWhole: false }, /no longer stored/],
  [
    'are too many',
    { events: Array(500).fill({ type: 'natswarm.task.new', time: '', data: {} }), isWhole: true },
    `more than ${limits.rewoundEventsMax} events`,
  ],
])('there is no past state if the events since then %s', async (_, page, message) => {
  const read = async (): Promise<PastPage> => ({ ...page, next: { after: 0 }, isMore: true });
  await expect(historiesAround(1, read)).rejects.toThrow(message);
});
