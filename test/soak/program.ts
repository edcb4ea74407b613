// A program on the bus that may reach the actors of others, and does whatever it likes, by seed.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NatsConnection } from 'nats';
import { busOperations } from '../../domain/interface/operations/mod.ts';
import { subjects } from '../../bus/subjects.ts';
import type { Random } from '../../simulation/random.ts';
import { connectPlain, letIn } from '../support/bus-clients.ts';
import { Nonsense } from './nonsense.ts';
import type { Other } from './others.ts';
import { type Deeds, takeTurns, type Turns } from './turns.ts';

/** What it is called on the bus: one that is cut off for a while, and one that is not. The bystander does nothing wrong. */
export const programs = ['talker', 'flooder', 'bystander'] as const;
export type Program = (typeof programs)[number];
export type Folders = Readonly<Record<Program, string>>;

/** Lets all of them in, by a manager's API. */
export async function letProgramsIn(socket: string, dir: string): Promise<Folders> {
  const folders: [Program, string][] = [];
  for (const name of programs) folders.push([name, await letIn(socket, dir, name, 'actors')]);
  return Object.fromEntries(folders) as Folders;
}

const weights = { talk: 3, answers: 2 } as const;
type Kind = keyof typeof weights;
const askedAtOnce = 20;
const askPatienceMs = 300;
const floodedAtOnce = 5_000;
const pauseMs = 50;

export class BusProgram {
  readonly #folders: Folders;
  readonly #other: string;
  readonly #random: Random;
  readonly #nonsense: Nonsense;
  readonly #done: Record<Kind | 'flood' | 'cut', number> = {
    talk: 0,
    answers: 0,
    flood: 0,
    cut: 0,
  };

  /** @param folders where their certificates are */
  constructor(folders: Folders, random: Random, others: readonly Other[]) {
    this.#folders = folders;
    const bystander = readFileSync(join(folders.bystander, 'client.json'), 'utf8');
    this.#other = (JSON.parse(bystander) as { readonly id: string }).id;
    this.#random = random;
    this.#nonsense = new Nonsense(random, others);
  }

  /** What it has sent, by kind; `cut` counts connections that it was refused or lost. */
  async run(seconds: number): Promise<Deeds> {
    await Promise.all([
      this.#flood(performance.now() + seconds * 1_000),
      takeTurns(this.#random, weights, this.#turns, seconds),
    ]);
    return this.#done;
  }

  readonly #turns: Turns<Kind> = {
    talk: (end) =>
      this.#connected(end, 'talker', async (bus, id) => {
        const ask = async (): Promise<void> => {
          while (performance.now() < end && !bus.isClosed()) {
            await this.#ask(bus, id).catch(() => undefined);
            await sleep(pauseMs);
          }
        };
        await Promise.all(Array.from({ length: askedAtOnce }, ask));
      }),
    answers: (end) =>
      this.#connected(end, 'talker', async (bus) => {
        const answer = JSON.stringify(this.#nonsense.command());
        const own = subjects.actor('talker', '*', 'get');
        const ear = bus.subscribe(own, { callback: (_, message) => void message.respond(answer) });
        for (const name of ['talker', 'bystander'])
          bus.publish(subjects.actor(name, 'x', 'get'), answer, { reply: this.#nonsense.power() });
        this.#done.answers += 1;
        await bus.flush();
        await sleep(pauseMs);
        ear.unsubscribe();
      }),
  };

  /** Small requests, more than it may send. */
  #flood(end: number): Promise<void> {
    return this.#connected(end, 'flooder', async (bus, id) => {
      const reply = `${subjects.inboxPrefix(id)}.flood`;
      for (let i = 0; i < floodedAtOnce; i++)
        bus.publish(subjects.client(id, 'client.self'), '{}', { reply });
      this.#done.flood += floodedAtOnce;
      await bus.flush();
    });
  }

  /** Until `end`, again and again over a new connection whenever one is cut. */
  async #connected(
    end: number,
    program: Program,
    work: (bus: NatsConnection, id: string) => Promise<void>,
  ): Promise<void> {
    while (performance.now() < end)
      try {
        const { id, bus } = await connectPlain(this.#folders[program], { reconnect: false });
        try {
          while (performance.now() < end && !bus.isClosed())
            await Promise.race([work(bus, id), bus.closed()]);
        } finally {
          await bus.close();
        }
      } catch {
        this.#done.cut += 1;
        await sleep(pauseMs);
      }
  }

  async #ask(bus: NatsConnection, own: string): Promise<void> {
    const random = this.#random;
    const operation = random.pick([...busOperations.keys(), 'client.renew', '..', 'client.*']);
    const whose = random.pick([own, own, own, this.#other]);
    const valid = {
      ...this.#nonsense.command(),
      request: this.#nonsense.name(),
      load: Number.MAX_VALUE,
    };
    this.#done.talk += 1;
    await bus.request(subjects.client(whose, operation), this.#nonsense.small(valid), {
      timeout: askPatienceMs,
    });
  }
}
