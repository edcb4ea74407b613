import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import { type FeedRequest, feedRequest, feedId } from './feed-bodies.ts';
import { countWithin, reader } from './wire.ts';

const flag = v.fallback(v.boolean(), false);

/** The idempotent request that opens a stream of a task's log. `options` is a `LogQuery`. */
const open = v.object({
  /** The request's type. */
  ask: v.literal('open'),
  stream: feedId,
  taskId: feedId,
  /** If the whole log has fewer bytes, the response has it and ends the stream. */
  wholeUpTo: v.exactOptional(countWithin(1, limits.logResponseBytesMax)),
  options: v.object({
    stdout: flag,
    stderr: flag,
    follow: flag,
    timestamps: flag,
    details: flag,
    since: v.pipe(v.string(), v.regex(/^(?:[+-]?\d{1,20}(?:\.\d{1,9})?)?$/)),
    tail: v.pipe(v.string(), v.regex(/^(?:all|\d{1,16})$/)),
  }),
});

/** Requests of a manager to a node's agent about the log of one of the node's tasks (docs/internals/bus.md, logs of tasks). */
export type LogRequest = FeedRequest | Readonly<v.InferOutput<typeof open>>;
export const logRequestFrom: (body: unknown) => LogRequest | undefined = reader(
  v.variant('ask', [open, feedRequest]),
);
