/**
 * Speeds up JetStream's raft election after a leader is lost. natswarm poses as a candidate with an empty log, and sends the surviving
 * servers a vote request with a higher term, called a "poke". The poke cannot win, but it makes the survivors start an election sooner.
 * This file has the wire format and the decision when to poke, as pure functions. `accelerator.ts` sends the requests and waits.
 */

export interface VoteResponse {
  readonly term: bigint;
  readonly peer: string;
}

/** The last poke: a vote request with a higher term, which cannot win but makes the surviving servers start an election at once. */
export interface Poke {
  readonly term: bigint;
  /** ms on the clock's scale. */
  readonly at: number;
  /** When a survivor with a higher term began to campaign. */
  readonly roseAt?: number;
}

/** The result of one poll of a raft group's servers. */
export interface GroupSample {
  readonly responses: readonly (VoteResponse | undefined)[];
  /** A server reports itself as the leader of the group. */
  readonly isLed: boolean;
  /** Since when a server has responded to only some requests. It is alive but waits for its disk, and it may be the leader. */
  readonly busySince?: number | undefined;
  /** ms on the clock's scale. */
  readonly now: number;
}

export type ElectionStep =
  | { readonly kind: 'poke'; readonly term: bigint }
  | { readonly kind: 'wait'; readonly reason: WaitReason; readonly last: Poke | undefined };
/** Why no poke is sent: an unreadable response, a leader exists, a server is busy, too few respond, or the last poke is still at work. */
export type WaitReason = 'unknown form' | 'led' | 'busy' | 'too few answers' | 'poked';

/** An unused name. The candidate's log is empty, so no peer may vote for it. */
const candidate = 'natswarm';
const requestBytes = 32;
const responseBytes = 17;
/** Flags of a response: the vote was granted, and the peer's log is empty. */
const grantedFlag = 1;
const knownFlags = 3;
/** Terms grow by one with each election; larger ones are corrupt. */
const termMax = 2n ** 48n;

/** How long the survivors may take to elect a leader once one of them campaigns. Their random delays range from 100 ms to 800 ms. */
const agreeMs = 300;
/** How long after a poke the survivors may take to begin a campaign. */
const campaignMs = 1_000;
/** A disk that blocks its server for longer has stalled. */
const busyMs = 1_000;
/** The fewest responding peers for a poke. A single survivor cannot elect a leader, even in a group of two servers. */
const responsesMin = 2;

/**
 * Encodes a vote request from a candidate with an empty log: term, last term and last index as little-endian u64, and the candidate.
 * A request with term 0 changes nothing, and only makes each peer respond with its own term.
 */
export function encodeVoteRequest(term: bigint): Uint8Array {
  const request = Buffer.alloc(requestBytes);
  request.writeBigUInt64LE(term, 0);
  request.write(candidate, 24, 'latin1');
  return request;
}

/** Decodes a response to a vote request. Returns undefined for an unknown format or a granted vote, as neither allows a conclusion. */
export function decodeVoteResponse(data: Uint8Array): VoteResponse | undefined {
  if (data.length !== responseBytes) return undefined;
  const response = Buffer.from(data);
  const term = response.readBigUInt64LE(0);
  const peer = response.toString('latin1', 8, 16);
  const flags = response.readUInt8(16);
  const isKnown = flags <= knownFlags && (flags & grantedFlag) === 0;
  return isKnown && term < termMax && /^[0-9A-Za-z]{8}$/.test(peer) ? { term, peer } : undefined;
}

/**
 * Decides whether to poke a raft group whose commits have stalled. It waits instead, for the first of these reasons that applies:
 * - `unknown form`: a response could not be decoded.
 * - `led`: a server reports that it is the leader.
 * - `busy`: a server may be storing a record or a vote. This reason expires after `busyMs`.
 * - `too few answers`: too few peers respond to elect a leader.
 * - `poked`: the `last` poke may still lead to an election (see `isOver`).
 *
 * Otherwise it pokes with the highest term + 1. No peer can vote for the poke, but survivors with the newer log campaign soon after.
 */
export function nextStep(
  { responses, isLed, busySince, now }: GroupSample,
  last: Poke | undefined,
): ElectionStep {
  const terms = responses.map((response) => response?.term);
  if (terms.includes(undefined)) return { kind: 'wait', reason: 'unknown form', last };
  if (isLed) return { kind: 'wait', reason: 'led', last };
  if (busySince !== undefined && now - busySince < busyMs)
    return { kind: 'wait', reason: 'busy', last };
  const peers = new Set(responses.map((response) => response?.peer));
  if (peers.size < responsesMin) return { kind: 'wait', reason: 'too few answers', last };
  const highest = terms.reduce<bigint>((max, term = 0n) => (term > max ? term : max), 0n);
  const poke = last === undefined ? undefined : withRise(last, highest, now);
  if (poke !== undefined && !isOver(poke, now))
    return { kind: 'wait', reason: 'poked', last: poke };
  return { kind: 'poke', term: highest + 1n };
}

/** Records when a term above the poke's was first seen, which means that a survivor has begun to campaign. */
function withRise(poke: Poke, highest: bigint, now: number): Poke {
  return poke.roseAt === undefined && highest > poke.term ? { ...poke, roseAt: now } : poke;
}

/** Reports whether a poke has failed: no campaign began within `campaignMs`, or the campaign elected no leader within `agreeMs`. */
const isOver = ({ at, roseAt }: Poke, now: number): boolean =>
  roseAt === undefined ? now - at >= campaignMs : now - roseAt >= agreeMs;
