/** The message bus and the replicated log. `test/contract/` tests both implementations: `bus/nats/` and the simulation. */

import type { LogSurvey } from '../domain/managers/membership/plan.ts';
import type { PlacedChange, RecordPlace } from '../domain/common/record-place.ts';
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
  /** The request's `traceparent` header (W3C Trace Context), not validated. */
  readonly traceparent?: string;
}

export interface Bus {
  /** Sends a message without waiting. It is dropped while there is no connection. Throws `BusError` `too-large`. */
  publish(subject: string, body: unknown): void;
  /** Returns the response. Rejects with `BusError` after `timeoutMs`, without a responder or connection, or if the body is too large. */
  request(subject: string, body: unknown, timeoutMs: number): Promise<unknown>;
  /** Subscribes to a subject. The subscription survives reconnects. */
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

/** What happens to an incoming message: it is handled, dropped silently, or gets `refusal` as its response. */
export type AdmissionResult = 'accept' | 'drop' | { readonly refusal: WireFault };

export interface SubscribeOptions {
  /** Name of a queue group. */
  readonly queue?: string;
  /** Called for each message before it is read. Without it, all messages are accepted. */
  readonly admits?: (subject: string, bytes: number) => AdmissionResult;
  /** Larger bodies are refused unread. */
  readonly bytesMax?: number;
  /** Reports whether the inbox of this node or client may get a response, for subjects that do not identify the sender. */
  readonly mayRespondTo?: (id: string) => boolean;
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
  /** Returns up to `max` records from `from` on, in order. A short result does not prove that the log ends. Rejects when unreachable. */
  read(from: number, max: number): Promise<readonly LogRecord[]>;
  /** Reads a record from the log's leader, whereas `read` may use a stale replica. Rejects when unreachable. */
  confirm(seq: number): Promise<LogRecord | undefined>;
  /** Returns the first and last sequence that the log reports. `last` is 0 for a new, empty log. */
  bounds(): Promise<{ readonly first: number; readonly last: number }>;
  /** Delivers records as they are committed. It may skip some, and the caller fills the gaps with `read`. */
  tail(listener: (record: LogRecord) => void): Unsubscribe;
  /** Drops records up to and including `seq`. */
  purge(seq: number): Promise<void>;
}

/** The servers that hold the log. All methods reject when the servers do not respond. */
export interface LogGroup {
  survey(): Promise<LogSurvey>;
  /** Reports whether this manager's server is in the group, up to date or not. */
  isMember(): Promise<boolean>;
  /** Sets the number of copies; resolves before anything has moved. */
  setReplicas(count: number): Promise<void>;
  /** Removes a lost server (its `peer` in the survey) from the group. */
  forget(peer: string): Promise<void>;
  /** Transfers the log's leadership to this node's server, or to any other than the present one. Rejects when that fails. */
  transferLeadership(to?: string): Promise<void>;
  /** Reports whether another manager's server listens at `route` (`host:port`). Never rejects. */
  isListening(route: string): Promise<boolean>;
}

/** A manager's own durable copy: checkpoint plus the records applied since. */
export interface Journal {
  /** Returns the checkpoint, if any, and all complete records after it, in order. Throws `JournalError` if the journal is damaged. */
  load(): Promise<{ readonly checkpoint?: Checkpoint; readonly records: readonly LogRecord[] }>;
  /** Buffers a record. It is durable after the next `flush`. */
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
  /** False if this archive lacks entries between the requested position and `next`. */
  readonly isWhole: boolean;
}
/** A manager's on-disk event history, which reaches further back than the one in memory. */
export interface Archive<T extends PlacedChange> {
  /** Adds the items that resulted from the log records up to `index`. */
  add(items: readonly T[], index: number): void;
  /** Returns the position for a time in ms, or the beginning of the log if the time precedes the archive. */
  placeAt(ms: number): RecordPlace;
  /** Returns the next entries after a position, perhaps none. Returns undefined if that position is unknown here or nothing follows. */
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
