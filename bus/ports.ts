/** The message bus and the replicated log. `test/contract/` tests both implementations: `bus/nats/` and the simulation. */

import type { LogSurvey } from '../domain/members/plan.ts';
import type { PlacedChange, RecordPlace } from '../domain/record-place.ts';
import type { WireFault } from './wire-fault.ts';

export type Unsubscribe = () => void;

export interface BusMessage {
  readonly subject: string;
  /** Decoded body: msgpack from natswarm's own parts, JSON from others. */
  readonly body: unknown;
  /** Responds in the encoding of the request; absent on plain messages. A response that is too large becomes a refusal. */
  readonly reply?: (body: unknown) => void;
  /** The reply subject of a request in JSON, at which another manager can respond instead. */
  readonly inbox?: string;
  /** The header of this name of a request (W3C Trace Context), unchecked. */
  readonly traceparent?: string;
}

export interface Bus {
  /** Fire and forget; dropped while there is no connection. Throws `BusError` `too-large`. */
  publish(subject: string, body: unknown): void;
  /** Rejects with `BusError` after `timeoutMs`, without a responder, without a connection, or at once when it is too large. */
  request(subject: string, body: unknown, timeoutMs: number): Promise<unknown>;
  /** Survives reconnects. */
  subscribe(
    subject: string,
    handler: (message: BusMessage) => void,
    options?: SubscribeOptions,
  ): Unsubscribe;
  /** Resolves when everything that had arrived on this connection is handled. Rejects with `BusError` when it is lost. */
  flush(): Promise<void>;
  isConnected(): boolean;
  onConnection(listener: (connected: boolean) => void): Unsubscribe;
}

export interface SubscribeOptions {
  /** Name of a queue group. */
  readonly queue?: string;
  /** Called for each message before it is read; a message that is not admitted is dropped, or gets the fault as response. */
  readonly admits?: (subject: string, bytes: number) => boolean | WireFault;
  /** Larger bodies are refused unread. */
  readonly bytesMax?: number;
  /** Whose inbox may get a response, if the subject does not identify the sender. */
  readonly answersTo?: (id: string) => boolean;
}

export class BusError extends Error {
  override readonly name = 'BusError';
  readonly code: 'timeout' | 'no-responder' | 'disconnected' | 'refused' | 'too-large';
  constructor(code: BusError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

export interface LogRecord {
  readonly seq: number;
  readonly data: Uint8Array;
}

/**
 * The outcome of an append. `unknown` stands for timeout, refusal and disconnect alike: the record is at
 * `expectedLast + 1` or nowhere, and only a positive read proves which (docs/internals/state-log.md).
 */
export type AppendOutcome =
  | { readonly kind: 'committed'; readonly seq: number }
  | { readonly kind: 'unknown'; readonly cause: string };

/** One totally ordered log. Sequences start at 1 and have no gaps. */
export interface StateLog {
  /** Appends iff the log's last sequence is `expectedLast`. Never throws. */
  append(expectedLast: number, data: Uint8Array): Promise<AppendOutcome>;
  /** Records from `from` on, at most `max`, in order. Fewer (or none) prove nothing about the rest. Rejects when unreachable. */
  read(from: number, max: number): Promise<readonly LogRecord[]>;
  /** The record of the log's leader, while `read` may use a stale copy. Rejects when unreachable. */
  confirm(seq: number): Promise<LogRecord | undefined>;
  /** First and last sequence that the log reports; `last` is 0 for an empty new log. */
  bounds(): Promise<{ readonly first: number; readonly last: number }>;
  /** Records as they are committed; may skip some (the reader fills gaps with `read`). */
  tail(listener: (record: LogRecord) => void): Unsubscribe;
  /** Drops records up to and including `seq`. */
  purge(seq: number): Promise<void>;
}

/** The servers that hold the log. All methods reject when the servers do not respond. */
export interface LogGroup {
  survey(): Promise<LogSurvey>;
  /** Whether this manager's server is in the group, up to date or not. */
  isMember(): Promise<boolean>;
  /** Sets the number of copies; resolves before anything has moved. */
  setReplicas(count: number): Promise<void>;
  /** Removes a lost server (its `peer` in the survey) from the group. */
  forget(peer: string): Promise<void>;
  /** Transfers the log's leadership to this node's server, or to any other than the present one. Rejects when that fails. */
  handLead(to?: string): Promise<void>;
  /** Whether another manager's server listens at `route` (`host:port`). Never rejects. */
  answers(route: string): Promise<boolean>;
}

/** A manager's own durable copy: checkpoint plus the records applied since. */
export interface Journal {
  /** Checkpoint (if any) and all whole records after it, in order. Throws `JournalError` when damaged. */
  load(): Promise<{ readonly checkpoint?: Checkpoint; readonly records: readonly LogRecord[] }>;
  /** Buffered; durable after the next `flush`. */
  append(record: LogRecord): void;
  flush(): Promise<void>;
  /** Replaces all records up to `checkpoint.seq`; crash-safe. */
  checkpoint(checkpoint: Checkpoint): Promise<void>;
  close(): Promise<void>;
}
export interface Checkpoint {
  readonly seq: number;
  /** Hash of the record at `seq`, where the chain continues. */
  readonly hash: string;
  readonly data: Uint8Array;
}
export interface ArchivePage<T> {
  readonly items: readonly T[];
  /** Where the next page begins; always after the requested place. */
  readonly next: RecordPlace;
  /** False: entries between the two places are missing here. */
  readonly isWhole: boolean;
}
/** The history, for longer than memory holds it. */
export interface Archive<T extends PlacedChange> {
  /** Adds everything that came of the records up to this one. */
  add(items: readonly T[], index: number): void;
  /** Returns the place of a time, ms: the beginning of the log for earlier times. */
  placeAt(ms: number): RecordPlace;
  /** Returns the next entries after a place, perhaps none; undefined: that time is unknown here, or there is nothing more. */
  read(from: RecordPlace, max: number): Promise<ArchivePage<T> | undefined>;
}

export class JournalError extends Error {
  override readonly name = 'JournalError';
}

/** A user of the bus whose connections are limited. */
export interface LimitedUser {
  /** The name of the client; undefined for a worker. */
  readonly client?: string;
}
