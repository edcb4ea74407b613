import type { Stored } from './objects.ts';

export const alertingId = 'alerting';
export const targetTypes = ['webhook', 'slack', 'discord', 'ntfy', 'smtp', 'heartbeat'] as const;
export type TargetType = (typeof targetTypes)[number];

/** The swarm's alerts. There is no message queue: each target is notified of how the open alerts differ from those that it knows. */
export interface Alerting extends Stored, AlertState {
  readonly silencedUntil?: number | undefined;
  readonly pending?: readonly PendingSubject[] | undefined;
}

/**
 * A lasting problem that has no alert yet. It is stored, because the tasks that show when it began may be pruned before the next
 * leader checks them.
 */
export interface PendingSubject {
  readonly subject: string;
  readonly kind: string;
  /** When the problem began, ms. */
  readonly since: number;
}

export interface AlertState {
  readonly open: readonly Alert[];
  readonly targets: readonly AlertTarget[];
}

/** An alert about one cause. Its texts date from when the alert was opened. */
export interface Alert {
  readonly id: string;
  /** The kind and the severity are copied from the problem. Alerts stored by version 0.1 have no severity. */
  readonly kind: string;
  readonly severity?: string;
  readonly title: string;
  readonly text: string;
  /** The next command to run. */
  readonly next: string;
  /** ms. */
  readonly since: number;
  /** The objects that the alert is about. It is resolved when none of them has a problem. */
  readonly subjects: readonly string[];
  /** Subjects whose problems its text names. They get no alert of their own meanwhile. */
  readonly effects: readonly string[];
  /** Why the alert was resolved, unless its subject simply works again. It is set only in the "resolved" message. */
  readonly ending?: string | undefined;
}

export interface AlertTarget {
  readonly name: string;
  readonly type: TargetType;
  /** The name of the secret with its URL. */
  readonly secret: string;
  /** The secret's syntax. It is absent if version 0.1 added the target; a comment in the secret is then part of the value before it. */
  readonly syntax?: 'env-file' | undefined;
  /** The alerts that it has received, and whose resolution it has not. */
  readonly told: readonly Alert[];
  readonly sentAt?: number;
  readonly failure?: DeliveryFailure | undefined;
  /** Mail that is in `told`, but that some recipients still lack. */
  readonly deferred?: readonly DeferredMessage[] | undefined;
  /** Why a recipient will not get a message. The next message that all recipients accept clears it. */
  readonly undelivered?: string | undefined;
  /** A requested test message. Its result is pending while `isDone` is false. */
  readonly test?: { readonly id: string; readonly isDone: boolean; readonly error?: string };
}

export interface DeferredMessage {
  readonly id: string;
  readonly status: 'firing' | 'resolved';
  readonly alerts: readonly Alert[];
  /** The `recipientId` of each recipient that lacks it. */
  readonly recipients: readonly number[];
  readonly error: string;
  readonly attempts: number;
  readonly retryAt: number;
}

export interface DeliveryFailure {
  readonly error: string;
  readonly since: number;
  /** The message that `attempts` counts for. */
  readonly messageId: string;
  readonly attempts: number;
  readonly retryAt: number;
}

/** The part of the store's view that is needed here. The store's own type depends on this file. */
interface View {
  get(kind: 'alerting', id: string): Alerting | undefined;
}

export const alertingOf = (view: View): Alerting | undefined => view.get('alerting', alertingId);
