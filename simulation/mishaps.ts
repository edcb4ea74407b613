import { subjects } from '../bus/subjects.ts';
import type { Random } from './random.ts';

export type Direction = 'request' | 'answer';
/** What happens to an affected message. A late one arrives after its requester has timed out. */
export type Fate = 'lost' | 'late';

/** Injects faults into the messages of cluster and node commands: each request or response may be lost or late. */
export class Mishaps {
  /** The share of these messages that is affected. */
  rate = 0;
  /** How often each kind was hit, by `operation direction fate`. */
  readonly hits = new Map<string, number>();
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  draw(operation: string | undefined, direction: Direction): Fate | undefined {
    if (operation === undefined || this.rate === 0 || !this.#random.chance(this.rate))
      return undefined;
    const fate = this.#random.pick(['lost', 'late'] as const);
    const key = `${operation} ${direction} ${fate}`;
    this.hits.set(key, (this.hits.get(key) ?? 0) + 1);
    return fate;
  }

  /** Returns the delay of a late message, which is somewhat longer than the request's timeout. */
  lateMs(limitMs: number): number {
    return limitMs * this.#random.between(1.01, 1.5);
  }
}

const commandPattern = subjects.command('');
const forwardVerb = '.command';
/** Reports whether a command is subject to these faults. Service commands are not: they are so frequent that `lossRate` suffices. */
const isOperation = (name: string): boolean => !name.startsWith('service.');

/** Returns the command's name if a request is a cluster or node command on its way to the leader, and otherwise undefined. */
export function operationOf(subject: string, body: unknown): string | undefined {
  const name = commandNameOf(subject, body);
  return name !== undefined && isOperation(name) ? name : undefined;
}

/** A command from a client has its name in the subject. One that a follower forwards to the leader has it in the body. */
function commandNameOf(subject: string, body: unknown): string | undefined {
  if (subject.startsWith(commandPattern)) return subjects.commandName(subject);
  if (subject.endsWith(forwardVerb)) return String((body as { readonly name?: unknown }).name);
  return undefined;
}
