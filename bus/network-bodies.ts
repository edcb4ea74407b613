import { deflateRawSync, inflateRawSync } from 'node:zlib';
import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import type { Task } from '../domain/model/objects.ts';
import type { TableRow } from '../domain/model/network-rows.ts';
import type { AttachRequest } from '../domain/orchestration/network/attachable.ts';
import { bucketsOfTable } from '../domain/orchestration/network/table-digest.ts';
import { pack, unpack } from './codec.ts';
import { type LeaderTerm, leaderTerm } from './protocol.ts';
import { bytesWithin, count, cutList, listOf, listWithin, name, reader } from './wire.ts';
import { refusalBody } from './wire-fault.ts';

/*
 * Messages about network tables. The leader replicates each overlay network's table to the nodes on that network. Rows are hashed
 * into buckets, so that a node can request only the buckets that differ. The leader sends all of a node's updates on one subject, so that
 * they arrive in order. A table's version, `index`, is the number of a record in the state log. "Packed" means encoded by `packRows`.
 * Each `…From` function made by `reader` parses a message body, and returns undefined if the body does not match the schema.
 */

const id = name(limits.descriptionNameMax);

const tableVersion = v.object({ networkId: v.string(), index: count });
/** The state of a table: which record of the log it shows, and the digest of its rows. */
const tableState = v.object({ ...tableVersion.entries, digest: count });
export type TableState = Readonly<v.InferOutput<typeof tableState>>;

const packed = bytesWithin(Number.POSITIVE_INFINITY);
/** What the leader sends about a node's networks. */
const networkUpdate = v.variant('about', [
  /** The networks that the node is on, and no others. */
  v.object({
    ...leaderTerm.entries,
    about: v.literal('tables'),
    tables: v.pipe(v.array(tableState), v.readonly()),
  }),
  /** The changes to one table since record `since`, as a packed `{put, remove}`. */
  v.object({
    ...leaderTerm.entries,
    ...tableState.entries,
    about: v.literal('change'),
    since: count,
    change: packed,
  }),
  /** The complete, packed rows of some buckets of one table. `more` means that further buckets differ. */
  v.object({
    ...leaderTerm.entries,
    ...tableVersion.entries,
    about: v.literal('rows'),
    buckets: listOf<number>(),
    rows: packed,
    more: v.boolean(),
  }),
]);
export type NetworkUpdate = Readonly<v.InferOutput<typeof networkUpdate>>;
export const networkUpdateFrom = reader(networkUpdate);
type WithoutTerm<T> = T extends LeaderTerm ? Omit<T, keyof LeaderTerm> : never;
export type TableUpdate = WithoutTerm<NetworkUpdate>;

/**
 * A node's request to the leader. `{}` requests the list of the node's networks. `networkId` with the `digests` of the node's buckets
 * requests the buckets that differ. `networkId` with empty `digests` requests the whole table.
 */
const tablesRequest = v.object({
  networkId: v.exactOptional(id),
  digests: v.exactOptional(listWithin(count, bucketsOfTable)),
});
export type TablesRequest = Readonly<v.InferOutput<typeof tablesRequest>>;
export const tablesRequestFrom = reader(tablesRequest);

/** A node's confirmation that it has applied a network's table at version `index`. */
const tableApplied = v.object({ networkId: id, index: count });
export type TableApplied = Readonly<v.InferOutput<typeof tableApplied>>;
export const tableAppliedFrom = reader(tableApplied);

/** A node's notice that a task starts or stops serving traffic. The leader acknowledges it when all nodes know. */
const serveRequest = v.object({ taskId: id, serving: v.boolean() });
export type ServeRequest = Readonly<v.InferOutput<typeof serveRequest>>;
export const serveRequestFrom = reader(serveRequest);

/** A node's request to attach a standalone container to attachable networks. The response has the task that represents the container. */
const attachRequest: v.GenericSchema<unknown, AttachRequest> = v.object({
  networks: v.pipe(cutList(id, limits.attachedNetworksMax), v.minLength(1)),
  names: cutList(id, limits.attachedNamesMax),
  addresses: v.exactOptional(cutList(id, limits.attachedNetworksMax)),
});
export const attachRequestFrom = reader(attachRequest);

const attachReply = v.union([
  v.object({
    ok: v.literal(true),
    task: v.custom<Task>((task) => typeof task === 'object' && task !== null),
  }),
  refusalBody,
]);
export const attachReplyFrom = reader(attachReply);

/** Encodes and compresses rows, which are very repetitive. They are packed once, however many nodes receive them. */
export const packRows = (value: unknown): Uint8Array => deflateRawSync(pack(value), { level: 1 });

const unpackRows = (data: Uint8Array): unknown =>
  unpack(inflateRawSync(data, { maxOutputLength: limits.tableBytesMax }));

const rowChange = v.object({ put: listOf<TableRow>(), remove: listOf<string>() });
export type RowsChange = Readonly<v.InferOutput<typeof rowChange>>;

/** Unpacks a table change. Like `rowsFrom`, it throws if the data is malformed. */
export const changeFrom = (data: Uint8Array): RowsChange => v.parse(rowChange, unpackRows(data));
export const rowsFrom = (data: Uint8Array): readonly TableRow[] =>
  v.parse(listOf<TableRow>(), unpackRows(data));
