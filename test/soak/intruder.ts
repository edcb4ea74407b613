// A worker with a real certificate that does whatever it likes, by seed.

import { setTimeout as sleep } from 'node:timers/promises';
import type { NatsConnection } from 'nats';
import { type AgentVerb, subjects } from '../../bus/subjects.ts';
import type { Random } from '../../simulation/random.ts';
import { connectRaw, type joinRaw } from '../support/intruder.ts';
import { Nonsense } from './nonsense.ts';
import type { Other } from './others.ts';
import { type Deeds, type Turns, takeTurns } from './turns.ts';

/** What it does in turn; how often, relative to the others. */
const weights = {
  pose: 3,
  talk: 2,
  flood: 2,
  bulk: 2,
  connections: 1,
  subscriptions: 1,
} as const;
type Kind = keyof typeof weights;
const askedAtOnce = 20;
const askPatienceMs = 300;
/** A place on a network takes the managers some steps. */
const attachPatienceMs = 5_000;
const connectionsMax = 300;
const subscriptionsMax = 100_000;
const sentBetweenFlushes = 1_000;
/** Of three bytes each: a body of up to 4 MB that is as deep as it is long. */
const nestedMax = 1_300_000;
const pauseMs = 50;

type BodyOf = (valid: object) => string | Uint8Array;

export class Intruder {
  readonly #own: Awaited<ReturnType<typeof joinRaw>>;
  readonly #managers: readonly string[];
  readonly #random: Random;
  readonly #nonsense: Nonsense;
  /** Of its containers on a network that anybody may attach them to. */
  readonly #tasks: string[] = [];
  readonly #done: Record<Kind | 'attached' | 'cut', number> = {
    pose: 0,
    talk: 0,
    flood: 0,
    bulk: 0,
    connections: 0,
    subscriptions: 0,
    attached: 0,
    cut: 0,
  };

  constructor(
    own: Awaited<ReturnType<typeof joinRaw>>,
    managers: readonly string[],
    random: Random,
    others: readonly Other[],
  ) {
    this.#own = own;
    this.#managers = managers;
    this.#random = random;
    this.#nonsense = new Nonsense(random, others);
  }

  /** What it has done, by kind; `cut` counts connections that it was refused or lost. */
  async run(seconds: number): Promise<Deeds> {
    await takeTurns(this.#random, weights, this.#turns, seconds);
    return this.#done;
  }

  readonly #turns: Turns<Kind> = {
    // it passes for others
    pose: (end) => this.#say(end, 'pose', (valid) => this.#nonsense.small(valid)),
    talk: (end) => this.#say(end, 'talk', (valid) => this.#nonsense.body(valid)),
    flood: (end) =>
      this.#connected(end, async (connection) => {
        const said = this.#random.pick([JSON.stringify({ session: 's' }), '{}', '']);
        for (let i = 0; i < sentBetweenFlushes; i++)
          connection.publish(this.#subject('beat'), said);
        this.#done.flood += sentBetweenFlushes;
        await connection.flush();
      }),
    bulk: (end) =>
      this.#connected(end, async (connection) => {
        const verb = this.#random.pick(['hello', 'status', 'beat'] as const);
        connection.publish(this.#subject(verb), '[1,'.repeat(this.#random.int(1, nestedMax)));
        this.#done.bulk += 1;
        await connection.flush();
      }),
    connections: (end) => this.#open(end),
    subscriptions: (end) =>
      this.#connected(end, async (connection) => {
        const inbox = subjects.inboxPrefix(this.#own.nodeId);
        for (let i = 0; i < subscriptionsMax && performance.now() < end; i++) {
          if (connection.isClosed()) return;
          connection.subscribe(`${inbox}.${i}`, { callback: () => undefined });
          this.#done.subscriptions += 1;
          if (i % sentBetweenFlushes === 0) await connection.flush();
        }
      }),
  };

  #subject(verb: AgentVerb): string {
    return subjects.agent(this.#own.nodeId, verb);
  }

  #manager(): string {
    return this.#random.pick(this.#managers);
  }

  #connect(): Promise<NatsConnection> {
    return connectRaw(this.#own.busPort, this.#own, this.#manager());
  }

  /** Until `end`, again and again over a new connection whenever one is cut. */
  async #connected(
    end: number,
    work: (connection: NatsConnection) => Promise<void>,
  ): Promise<void> {
    while (performance.now() < end)
      try {
        const connection = await this.#connect();
        try {
          // a flush over a connection that is cut has no answer
          while (performance.now() < end && !connection.isClosed())
            await Promise.race([work(connection), connection.closed()]);
        } finally {
          await connection.close();
        }
      } catch {
        this.#done.cut += 1;
        await sleep(pauseMs);
      }
  }

  #say(end: number, kind: 'pose' | 'talk', bodyOf: BodyOf): Promise<void> {
    return this.#connected(end, async (connection) => {
      const ask = async (): Promise<void> => {
        while (performance.now() < end && !connection.isClosed()) {
          this.#done[kind] += 1;
          await this.#ask(connection, bodyOf).catch(() => undefined);
          await sleep(pauseMs);
        }
      };
      await Promise.all(Array.from({ length: askedAtOnce }, ask));
    });
  }

  /** One request of any kind, to what it may ask and to what it may not; an answer is not missed. */
  async #ask(connection: NatsConnection, bodyOf: BodyOf): Promise<void> {
    const random = this.#random;
    const { hello, status, usage, attach, command } = this.#nonsense;
    const [subject, valid] = random.pick<readonly [string, object]>([
      [this.#subject('hello'), hello()],
      [this.#subject('status'), status(this.#tasks.at(-1))],
      [this.#subject('beat'), { session: 's' }],
      [this.#subject('beat'), { session: '', stops: true }],
      [this.#subject('leave'), {}],
      [this.#subject('load'), { cpu: random.pick([0, 1]), memory: 0, disk: 1 }],
      [this.#subject('usage'), usage()],
      [this.#subject('attach'), attach()],
      [this.#subject('image'), { taskId: this.#tasks.at(-1) ?? random.id() }],
      [this.#subject('image'), { changed: true }],
      [
        this.#subject('dependency'),
        {
          taskId: this.#tasks.at(-1) ?? random.id(),
          kind: random.pick(['secret', 'volume']),
          id: random.id(),
        },
      ],
      [subjects.command('service.create'), command()],
      [subjects.manager(random.id(), 'command'), {}],
    ]);
    const body = bodyOf(valid);
    if (random.chance(0.2)) {
      connection.publish(subject, body, { reply: this.#nonsense.power() });
      return;
    }
    const timeout = subject === this.#subject('attach') ? attachPatienceMs : askPatienceMs;
    const answer = await connection.request(subject, body, { timeout });
    const { task } = answer.json<{ readonly task?: { readonly id: string } }>();
    if (task === undefined) return;
    this.#tasks.push(task.id);
    this.#done.attached += 1;
  }

  async #open(end: number): Promise<void> {
    const open: NatsConnection[] = [];
    while (performance.now() < end && open.length < connectionsMax)
      try {
        open.push(await this.#connect());
        this.#done.connections += 1;
      } catch {
        this.#done.cut += 1;
        await sleep(pauseMs);
      }
    await sleep(Math.max(0, end - performance.now()));
    await Promise.all(open.map((connection) => connection.close()));
  }
}
