import { type Bus, BusError, type BusMessage, type Unsubscribe } from '../bus/ports.ts';
import { subjects } from '../bus/subjects.ts';
import { wireFault } from '../bus/wire-fault.ts';
import { Fault } from '../domain/common/errors.ts';
import type { Clock } from '../lib/clock.ts';
import type { Registry } from '../supervisors/registry.ts';

/** A message in an actor's mailbox. Its body has not been checked. */
export interface Message {
  readonly type: string;
  readonly body: unknown;
  /** Absent if the sender expects no reply. */
  readonly reply?: (response: unknown) => void;
}

/** How actors are reached: those of this process, and all others over the bus. */
export interface Reach {
  readonly registry: Registry;
  readonly bus: Pick<Bus, 'publish' | 'request'>;
  readonly clock: Clock;
}

/**
 * Sends a one-way message to an actor on any node. The message is lost if the actor is not running. Throws `BusError` if the address
 * accepts no such messages.
 */
export function tell(
  { registry, bus }: Pick<Reach, 'registry' | 'bus'>,
  address: string,
  type: string,
  body: unknown,
): void {
  if (!registry.send(address, { type, body })) bus.publish(subjectOf(address, type), body);
}

/** Sends a request to the actor, on any node. Rejects with `BusError`, at once if no process has the actor. */
export async function ask(
  { registry, bus, clock }: Reach,
  address: string,
  type: string,
  body: unknown,
  timeoutMs: number,
): Promise<unknown> {
  const actor = registry.get(address);
  if (actor === undefined) return bus.request(subjectOf(address, type), body, timeoutMs);
  return new Promise((resolve, reject) => {
    const rejectAsLate = (): void => reject(new BusError('timeout', `${address} does not answer`));
    const timer = clock.setTimeout(rejectAsLate, timeoutMs);
    const reply = (response: unknown): void => {
      clock.clearTimeout(timer);
      resolve(response);
    };
    actor.send({ type, body, reply });
  });
}

/** Delivers messages of other processes to the actor at the address. The subscription continues when the actor restarts. */
export const receive = (
  { registry, bus }: { readonly registry: Registry; readonly bus: Pick<Bus, 'subscribe'> },
  address: string,
  type: string,
): Unsubscribe =>
  bus.subscribe(subjectOf(address, type), (message) =>
    deliver(registry, message, { type, body: message.body }),
  );

/** Delivers an event to the actor that the message's subject names. If it does not run, the reply is an error. */
export function deliver(
  registry: Registry,
  { subject, reply }: BusMessage,
  event: { readonly type: string; readonly [field: string]: unknown },
): void {
  const address = subjects.actorOf(subject) ?? '';
  if (registry.send(address, { ...event, reply })) return;
  const fault = new Fault('Unavailable', `${address} is not running at the moment; try again`);
  reply?.({ ok: false, error: wireFault(fault) });
}

function subjectOf(address: string, type: string): string {
  const subject = subjects.toActor(address, type);
  if (subject === undefined)
    throw new BusError('no-responder', `${address} accepts no '${type}' from other processes`);
  return subject;
}
