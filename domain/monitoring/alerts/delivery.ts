import { limits } from '../../common/limits.ts';
import type { Alert, AlertState, AlertTarget, DeferredMessage } from '../../model/alerting.ts';
import { textDigest } from '../../orchestration/network/table-digest.ts';
import { compact } from '../../common/compact.ts';
import { isTemporary, type Refusal, refusalText } from '../alert-targets/recipients.ts';

/*
 * Decides what a target is sent next, and records the result. The rules:
 *
 * 1. A message is the difference between the open alerts and those that the target has received (`told`). So nothing queues up
 *    during an outage of the target, and the target hears of a resolution only if it has received the alert.
 * 2. An alert counts as received only after the target has accepted it. A change of leader may repeat a message, but loses none.
 * 3. A failing target is retried with a growing back-off, and a limited number of times for the same message.
 * 4. If the mail server temporarily refuses some recipients, the mail is "deferred": it is sent again to only these recipients.
 */

export interface Message {
  /** The message's ID, which is the same in each attempt. */
  readonly id: string;
  readonly status: 'firing' | 'resolved' | 'test' | 'heartbeat';
  readonly alerts: readonly Alert[];
  /** In the retry of a deferred mail: the IDs of the only recipients that get it. */
  readonly recipients?: readonly number[];
}

/** The result of one attempt to send a message. */
export interface Delivery {
  /** Why the delivery failed. The text never contains the target's URL. */
  readonly error?: string;
  /** The delay before a retry that the target has requested. */
  readonly retryAfterMs?: number;
  /** The recipients for whom the mail server refused the mail. Without `error`, all others have received it. */
  readonly refused?: readonly Refusal[];
}

/** The pauses between the attempts to send one message, ms. After the last attempt, the target waits for the next message or test. */
const retryMs = [5_000, 15_000, 60_000, 300_000, 900_000, 1_800_000, 3_600_000] as const;
export const attemptsMax = retryMs.length + 1;
export const heartbeatMs = 60_000;
/** Few enough that each alert is shown whole, or nearly so, within the smallest size limit of all receivers. */
const alertsPerMessage = 5;
/** The most deferred messages per target, which is enough for all open alerts. The oldest one is dropped first. */
export const deferredMax = limits.alertsOpenMax / alertsPerMessage;

const without = (some: readonly Alert[], others: readonly Alert[]): readonly Alert[] =>
  some.filter(({ id }) => !others.some((other) => other.id === id));

/** Reports whether the alert describes an event rather than a state. No resolution is sent for an event. */
const isEvent = ({ kind }: Alert): boolean => kind === 'release-failed';

/** Returns a message with alerts that have fired or resolved since the target's last message, or undefined if there are none. */
function unsentMessageFor({ told }: AlertTarget, open: readonly Alert[]): Message | undefined {
  const resolved = without(told, open).filter((alert) => !isEvent(alert));
  const firing = without(open, told);
  // Firing alerts go first, so that an outage that passes to another alert never looks resolved. Only if `told` is at its limit do
  // resolutions go first, to make room in it.
  const isFiring =
    firing.length > 0 && (resolved.length === 0 || told.length < limits.alertsOpenMax);
  const status = isFiring ? 'firing' : 'resolved';
  const alerts = (isFiring ? firing : resolved).slice(0, alertsPerMessage);
  const id = `${status}-${textDigest(alerts.map((alert) => alert.id).join()).toString(36)}`;
  return alerts.length > 0 ? { id, status, alerts } : undefined;
}

/** Returns the key by which attempts are counted. It changes with the open alerts, so each change gives a failing target new attempts. */
const retryKeyOf = (message: Message, open: readonly Alert[]): string =>
  `${message.id} ${open.at(-1)?.id}`;

/** Returns the deferred mails. An alert whose resolution was sent meanwhile is left out, because it would arrive after its resolution. */
const deferredOf = ({ deferred = [], told }: AlertTarget): readonly DeferredMessage[] =>
  deferred.flatMap((one) => {
    const ended = without(one.alerts, told).filter((alert) => !isEvent(alert));
    const alerts = one.status === 'firing' ? without(one.alerts, ended) : one.alerts;
    return alerts.length > 0 ? { ...one, alerts } : [];
  });

/**
 * Returns the message to send to the target next, or undefined if none is due.
 * @param isBeatDue Whether it is time for a heartbeat.
 */
export function messageFor(
  target: AlertTarget,
  open: readonly Alert[],
  now: number,
  isBeatDue: boolean,
): Message | undefined {
  const { type, test, failure } = target;
  // A test skips the back-off, because a user waits for it and may just have fixed the target.
  if (test?.isDone === false) return { id: `test-${test.id}`, status: 'test', alerts: [] };
  if (type === 'heartbeat')
    return isBeatDue ? { id: 'heartbeat', status: 'heartbeat', alerts: [] } : undefined;
  const unsent = unsentMessageFor(target, open);
  // New messages go before deferred ones, so that one recipient's full mailbox does not delay the others.
  if (unsent === undefined) return deferredOf(target).find(({ retryAt }) => now >= retryAt);
  if (failure === undefined) return unsent;
  const isExhausted =
    failure.messageId === retryKeyOf(unsent, open) && failure.attempts >= attemptsMax;
  return isExhausted || now < failure.retryAt ? undefined : unsent;
}

/**
 * Returns the target with a record of which recipients still lack a mail. It runs after an accepted attempt, and after a retry.
 * - Recipients that were refused temporarily go into `deferred`, for another attempt.
 * - If a retry failed as a whole, all of the retry's recipients stay deferred.
 * - A permanent refusal, or a temporary refusal in the last attempt, is not retried. Its text goes into `undelivered`.
 */
function withRecipients(
  target: AlertTarget,
  { id, status, alerts, recipients: retried }: Message,
  { error, refused = [] }: Delivery,
  now: number,
): AlertTarget {
  const temporary = refused.filter(isTemporary);
  const permanent = refused.filter((one) => !isTemporary(one));
  const hasFailedForAll = error !== undefined && refused.length === 0;
  const recipients = hasFailedForAll ? (retried ?? []) : temporary.map((one) => one.id);
  const cause = hasFailedForAll ? error : refusalText(temporary);
  const before = deferredOf(target);
  const attempts = (before.find((one) => one.id === id)?.attempts ?? 0) + 1;
  const deferred = before.filter((one) => one.id !== id);
  // A retry goes to only some recipients, so it cannot clear the error of the others. A new message does clear it.
  let undelivered = retried ? target.undelivered : undefined;
  if (permanent.length > 0) undelivered = refusalText(permanent);
  // A test is not retried, because its user has already seen the result.
  const isAboutAlerts = status === 'firing' || status === 'resolved';
  if (recipients.length > 0 && isAboutAlerts) {
    const retryAt = now + (retryMs[attempts - 1] ?? 0);
    if (attempts < attemptsMax)
      deferred.push({ id, status, alerts, recipients, error: cause, attempts, retryAt });
    else undelivered = cause;
  }
  return compact({
    ...target,
    deferred: deferred.length > 0 ? deferred.slice(-deferredMax) : undefined,
    undelivered,
  });
}

/**
 * Returns the target with the result of one delivery attempt recorded.
 * - The retry of a deferred mail changes only the record of its recipients.
 * - A success updates `told`, and clears `failure`.
 * - A heartbeat that fails with the same error as before changes nothing.
 * - Any other failure counts an attempt, and sets the time of the next attempt.
 */
function withDeliveryResult(
  target: AlertTarget,
  open: readonly Alert[],
  message: Message,
  result: Delivery,
  now: number,
): AlertTarget {
  // The result of retrying a deferred mail concerns only its recipients, not the target as a whole.
  if (message.recipients) return withRecipients(target, message, result, now);
  const error = result.error?.slice(0, limits.statusTextLengthMax);
  const isTest = message.id === `test-${target.test?.id}`;
  const test =
    isTest && target.test ? compact({ ...target.test, isDone: true, error }) : target.test;
  const { failure } = target;
  const isHeartbeat = message.status === 'heartbeat';
  if (error === undefined) {
    // Only the first of a series of successful heartbeats sets `sentAt`, so that the others cause no write to the state.
    const sentAt = isHeartbeat && !failure ? (target.sentAt ?? now) : now;
    const told = toldAfter(target, open, message);
    const accepted = compact({ ...target, test, told, sentAt, failure: undefined });
    return withRecipients(accepted, message, result, now);
  }
  // Recording the same failure of a heartbeat again would write to the state every minute.
  if (isHeartbeat && failure?.error === error) return target;
  const messageId = retryKeyOf(message, open);
  const attempts = failure?.messageId === messageId ? failure.attempts + 1 : 1;
  const since = failure?.since ?? now;
  const retryAt = now + pauseAfter(attempts, result);
  return compact({ ...target, test, failure: { error, since, messageId, attempts, retryAt } });
}

/** Returns the alerts that the target knows as firing once it has accepted this message. */
function toldAfter(
  { told }: AlertTarget,
  open: readonly Alert[],
  { status, alerts }: Message,
): readonly Alert[] {
  // An event gets no resolution message, so it is simply forgotten once it has closed.
  const closedEvents = without(told, open).filter(isEvent);
  const unaffected = without(told, [...alerts, ...closedEvents]);
  return status === 'firing' ? [...unaffected, ...alerts] : unaffected;
}

/** Returns the pause after a failed attempt, ms. The target may request a longer one than the back-off, up to an hour. */
function pauseAfter(attempts: number, { retryAfterMs }: Delivery): number {
  const backOffMs = retryMs[attempts - 1] ?? 0;
  const requestedMs = Math.min(retryAfterMs ?? 0, 3_600_000);
  return Math.max(backOffMs, requestedMs);
}

export interface Sent {
  readonly name: string;
  readonly message: Message;
  readonly result: Delivery;
}

/** Records delivery results in the current targets, which users may have changed since the messages were sent. */
export const withResults = (
  { targets, open }: AlertState,
  results: readonly Sent[],
  now: number,
): readonly AlertTarget[] =>
  targets.map((target) => {
    const sent = results.find(({ name }) => name === target.name);
    return sent ? withDeliveryResult(target, open, sent.message, sent.result, now) : target;
  });
