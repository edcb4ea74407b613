import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import { type FeedRequest, feedRequest, feedId, feedSeq } from './feed-bodies.ts';
import { volumeArchive, type VolumeArchive } from './storage-bodies.ts';
import { bytesWithin, countWithin, reader } from './wire.ts';

/** A port of a task that runs on the node. */
const taskPort = v.object({ taskId: feedId, port: countWithin(1, 65_535) });
export type TaskPort = Readonly<v.InferOutput<typeof taskPort>>;

export type TunnelTarget = TaskPort | VolumeArchive;

/** The idempotent request that opens a tunnel to a task's port, to a volume or, without `to`, to the node's engine. */
const open = v.object({
  /** The request's type. */
  ask: v.literal('open'),
  stream: feedId,
  to: v.exactOptional(v.union([taskPort, volumeArchive])),
});

/** Bytes for the tunnel's target, written once for each `seq`. The node responds when it can accept more. */
const write = v.object({
  ask: v.literal('write'),
  stream: feedId,
  seq: feedSeq,
  data: bytesWithin(limits.logResponseBytesMax),
  end: v.boolean(),
});
export type TunnelWrite = Readonly<v.InferOutput<typeof write>>;

/** Requests of a manager to a node's agent about a connection that the agent makes for it (docs/internals/bus.md, containers of tasks). */
export type TunnelStreamRequest = FeedRequest | TunnelWrite | Readonly<v.InferOutput<typeof open>>;
export const tunnelStreamRequestFrom: (body: unknown) => TunnelStreamRequest | undefined = reader(
  v.variant('ask', [open, write, feedRequest]),
);
