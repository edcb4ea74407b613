import { createHash } from 'node:crypto';
import * as v from 'valibot';
import { Incompatible, refuseKind, upgraded } from '../domain/store/format/format.ts';
import { recordFormat } from '../domain/store/format/formats.ts';
import { isKind } from '../domain/store/kinds/table.ts';
import { limits } from '../domain/common/limits.ts';
import { isRecord } from '../domain/common/same-data.ts';
import type { Change } from '../domain/store/changes.ts';
import { CodecError, pack, packWithList, unpack } from './codec.ts';
import { count, countWithin } from './wire.ts';

/* The records of the state log. The writer has validated the objects in the changes. */

const name = v.pipe(v.string(), v.nonEmpty());
const fields = v.custom<Readonly<Record<string, unknown>>>(
  (value) => isRecord(value) && !(value instanceof Uint8Array),
  'not an object',
);

/** A command that another manager forwarded to the leader, and its result. */
const doneCommand = v.object({ id: name, result: v.optional(v.unknown()) });
export type DoneCommand = Readonly<v.InferOutput<typeof doneCommand>>;

/** The command that caused some changes of a record. Changes that managers make by themselves have no cause. */
const cause = v.object({
  command: name,
  /** Its sender, such as `client deployer`. */
  by: name,
  /** If a node sent it, that node's API caller: `user NAME`, or over TCP `certificate FINGERPRINT NAME` or `tcp ADDRESS`. */
  via: v.exactOptional(name),
  /** Index of its first change in the record, and how many there are. */
  first: count,
  count: countWithin(1, Number.MAX_SAFE_INTEGER),
});
export type Cause = Readonly<v.InferOutput<typeof cause>>;

/** The trace that some changes of a record belong to. Work that results from these changes continues the trace, on any manager. */
const tracedChanges = v.object({
  /** The span that made them (W3C Trace Context). */
  traceparent: name,
  first: cause.entries.first,
  count: cause.entries.count,
});
export type TracedChanges = Readonly<v.InferOutput<typeof tracedChanges>>;

const record = v.object({
  /** Which log this is; grows when the cluster starts a new one. */
  generation: countWithin(1, Number.MAX_SAFE_INTEGER),
  /** Grows with each change of leader. */
  epoch: count,
  /** Node that wrote the record. */
  leader: name,
  /** Identifies the transaction: two records may have the same content. */
  id: name,
  /** Leader's wall clock, ms; never goes back from one record to the next. */
  at: v.pipe(v.number(), v.finite()),
  /** The `hashOf` the previous record, which chains the records. It is '' if there is none. */
  prev: v.pipe(v.string(), v.regex(/^(?:[0-9a-f]{64})?$/)),
  changes: v.array(fields),
  /** The forwarded commands that this record carries out: a manager without a response finds the result here. */
  done: v.exactOptional(v.pipe(v.array(doneCommand), v.readonly())),
  causes: v.exactOptional(v.pipe(v.array(cause), v.readonly())),
  traces: v.exactOptional(v.pipe(v.array(tracedChanges), v.readonly())),
});

/** One transaction of the state log. A manager becomes the leader by writing an epoch's first record, its claim, which needs no changes. */
export interface LogEntry extends Readonly<Omit<v.InferOutput<typeof record>, 'changes'>> {
  readonly changes: readonly Change[];
}

/** The content of a change, by its `op`. */
const object = v.pipe(
  fields,
  v.check(({ id }) => v.is(name, id), 'an object without id'),
);
const changes = {
  create: v.object({ kind: v.literal('task'), object }),
  put: v.object({ object }),
  delete: v.object({ id: name }),
  // the codec omits `undefined` fields, but in a patch they mean removal: they are listed by name
  patch: v.object({ id: name, fields, remove: v.optional(v.array(v.string()), []) }),
} as const;

/** A malformed record; `message` says why. */
export class LogEntryError extends Error {
  override readonly name = 'LogEntryError';
}

/**
 * Encodes a log record. Throws `CodecError` for values that cannot be encoded. The caller checks the size.
 * @param packed the result of `packChange` for each change, if the caller has already encoded them to measure their size
 */
export function encodeEntry(
  { changes: decided, ...head }: LogEntry,
  packed: readonly Uint8Array[] = decided.map(packChange),
): Uint8Array {
  return packWithList({ v: recordFormat.version, ...head }, 'changes', packed);
}

/** Encodes one change as it is stored in a record. */
export const packChange = (change: Change): Uint8Array => pack(writeChange(change));

/** Decodes a log record. Throws `LogEntryError` if it is malformed, and `Incompatible` if a newer natswarm wrote it. */
export function decodeEntry(data: Uint8Array): LogEntry {
  const body = parsed(fields, readBody(data));
  const version = parsed(count, body['v']);
  const entry = parsed(record, upgraded(recordFormat, version, body));
  return { ...entry, changes: entry.changes.map(readChange) };
}

/** Returns the hex SHA-256 of a record's bytes, which the next record carries as `prev`. */
export function hashOf(data: Uint8Array): string {
  return createHash('sha256').update(data).digest('hex');
}

function writeChange(change: Change): object {
  if (change.op !== 'patch') return change;
  const set: Readonly<Record<string, unknown>> = change.fields;
  const remove = Object.keys(set).filter((field) => set[field] === undefined);
  return remove.length === 0 ? change : { ...change, remove };
}

function readChange(change: Readonly<Record<string, unknown>>): Change {
  const { op, kind } = change;
  if (!isKind(kind)) refuseKind(recordFormat.what, text(kind));
  switch (op) {
    case 'create':
    case 'put':
    case 'delete':
      return { op, kind, ...parsed(changes[op], change) } as Change;
    case 'patch': {
      const { id, fields: set, remove } = parsed(changes.patch, change);
      const removed = Object.fromEntries(remove.map((field) => [field, undefined]));
      return { op, kind, id, fields: { ...set, ...removed } } as Change;
    }
    default:
      throw new Incompatible(
        `the ${recordFormat.what} holds a change that is not known here (${text(op)})`,
      );
  }
}

function readBody(data: Uint8Array): unknown {
  try {
    return unpack(data);
  } catch (error) {
    if (error instanceof CodecError) throw new LogEntryError('unreadable record', { cause: error });
    throw error;
  }
}

function parsed<Schema extends v.GenericSchema>(
  schema: Schema,
  value: unknown,
): v.InferOutput<Schema> {
  const read = v.safeParse(schema, value, { abortEarly: true });
  if (read.success) return read.output;
  const [issue] = read.issues;
  const why = `${v.getDotPath(issue) ?? ''}: ${issue.message}`;
  throw new LogEntryError(`malformed record: ${why.slice(0, limits.statusTextLengthMax)}`);
}

/** Formats a value for an error message, in at most 20 characters. */
const text = (value: unknown): string =>
  typeof value === 'string' || typeof value === 'number' ? `${value}`.slice(0, 20) : typeof value;
