import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import { count, cutLine, cutList, readAs, reader } from './wire.ts';

const text = cutLine(limits.treeTextLengthMax);

/** One actor of a node, as `natswarm tree` shows it. */
const treeRow = v.object({
  address: text,
  /** The address of the actor's supervisor; '' stands for the daemon's own supervisor. */
  supervisor: text,
  state: text,
  /** The state of the actor's object, in the object's own terms. */
  phase: v.exactOptional(text),
  /** How long this instance of the actor has been running, or how long ago the last one failed. */
  forMs: count,
  restarts: count,
  /** The actor's last error, or '' if it has had none. */
  lastError: text,
  /** The length of the actor's own queue; absent without one. */
  mailbox: v.exactOptional(count),
});
export type TreeRow = Readonly<v.InferOutput<typeof treeRow>>;

/** A node's actors, as its untrusted agent reports them. `left` counts the actors that did not fit into `rows`. */
const treeResponse = v.object({
  rows: cutList(treeRow, limits.treeRowsMax),
  left: count,
  /** The node's wall clock, ms. */
  at: v.exactOptional(count),
});
export type TreeResponse = Readonly<v.InferOutput<typeof treeResponse>>;
export const treeResponseFrom = reader(treeResponse);

const refusal = v.object({ ok: v.literal(false), error: v.object({ message: text }) });
/** Returns why a node refused to send its tree, or undefined if the body is not a refusal. */
export const refusalFrom = (body: unknown): string | undefined =>
  readAs(refusal, body)?.error.message;

const treeRequest = v.object({ rows: v.pipe(count, v.maxValue(limits.treeRowsMax)) });
/** Returns how many rows a manager requests, or undefined if the body is malformed. */
export const treeRequestFrom = (body: unknown): number | undefined =>
  readAs(treeRequest, body)?.rows;
