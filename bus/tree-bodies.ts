import * as v from 'valibot';
import { limits } from '../domain/limits.ts';
import { count, cutLine, cutList, readAs, reader } from './wire.ts';

const text = cutLine(limits.treeTextLengthMax);

/** One actor of a node, as `natswarm tree` shows it. */
const treeRow = v.object({
  address: text,
  /** The address above; '' stands for the daemon's own supervisor. */
  supervisor: text,
  state: text,
  /** The state of the actor's object, in the object's own terms. */
  phase: v.exactOptional(text),
  /** How long this incarnation runs, or how long ago the last one failed, ms. */
  forMs: count,
  restarts: count,
  /** '' for none. */
  lastError: text,
  /** The length of the actor's own queue; absent without one. */
  mailbox: v.exactOptional(count),
});
export type TreeRow = Readonly<v.InferOutput<typeof treeRow>>;

/** The actors of a node; `left`: how many more there are than rows. An agent may send anything. */
const treeAnswer = v.object({
  rows: cutList(treeRow, limits.treeRowsMax),
  left: count,
  /** The node's wall clock, ms. */
  at: v.exactOptional(count),
});
export type TreeAnswer = Readonly<v.InferOutput<typeof treeAnswer>>;
export const treeAnswerFrom = reader(treeAnswer);

const refusal = v.object({ ok: v.literal(false), error: v.object({ message: text }) });
/** Why the node sends no tree; undefined for a body of another form. */
export const refusalFrom = (body: unknown): string | undefined =>
  readAs(refusal, body)?.error.message;

const treeAsk = v.object({ rows: v.pipe(count, v.maxValue(limits.treeRowsMax)) });
/** How many rows a manager requests; undefined for a body of another form. */
export const treeAskFrom = (body: unknown): number | undefined => readAs(treeAsk, body)?.rows;
