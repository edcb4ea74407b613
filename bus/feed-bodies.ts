import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import { printableText } from '../domain/common/printable.ts';
import { bytesWithin, countWithin, reader } from './wire.ts';
import { refusalBody, type WireFault } from './wire-fault.ts';

/* A feed is a byte stream, such as a task's log, that a manager pulls from a node over the bus. */

/** An ID of a stream or a task. */
export const feedId = v.pipe(v.string(), v.regex(/^[a-z0-9]{1,64}$/i));

export const feedSeq = countWithin(1, Number.MAX_SAFE_INTEGER);

/**
 * Managers read a stream of a node by pulling, one response at a time, so a slow reader delays only itself.
 * The wire field `ask` is the request's type.
 */
export const feedRequest = v.variant('ask', [
  /** Requests the bytes after response `seq` - 1. A retry gets the same bytes. If there are none, the node waits up to `holdMs`. */
  v.object({
    ask: v.literal('next'),
    stream: feedId,
    seq: feedSeq,
    bytes: countWithin(1, limits.logResponseBytesMax),
    holdMs: countWithin(0, limits.logHoldMsMax),
  }),
  /** `keep` is a keep-alive from a reader that has fallen behind. */
  v.object({ ask: v.picklist(['keep', 'close']), stream: feedId }),
]);
export type FeedRequest = Readonly<v.InferOutput<typeof feedRequest>>;

const feedResponse = v.union([
  v.object({
    ok: v.literal(true),
    /** The node's wall clock, ms. */
    at: countWithin(0, Number.MAX_SAFE_INTEGER),
    /** The stream's next bytes. For a log, these are always whole frames. */
    frames: bytesWithin(limits.logResponseBytesMax + limits.logFrameBytesMax),
    /** True in the stream's last response. */
    end: v.boolean(),
  }),
  /** `NotFound` means that the node has no such stream, and `Unavailable` that its engine is unreachable. */
  v.pipe(
    refusalBody,
    v.transform(({ ok, error }): { readonly ok: false; readonly error: WireFault } => {
      const message = printableText(error.message.slice(0, limits.statusTextLengthMax));
      return { ok, error: { ...error, message, origin: 'manager' } };
    }),
  ),
]);
export type FeedResponse = Readonly<v.InferOutput<typeof feedResponse>>;
/** Parses an agent's response, which is untrusted. Returns undefined if it is malformed. */
export const feedResponseFrom = reader(feedResponse);
