/**
 * The part of JetStream's raft that natswarm uses: how a candidate requests votes, and when one request with an empty log makes
 * the survivors elect a new leader sooner. Pure; `accelerator.ts` sends and waits.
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

/** How long survivors may take to agree once one campaigns (their spread is 100 ms to 800 ms), and to begin. */
const agreeMs = 300;
const campaignMs = 1_000;
/** A disk that blocks its server for longer has stalled. */
const busyMs = 1_000;
/** A single peer cannot elect a leader, and a group of two has no majority without the other. */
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
 * Decides what to do about a group whose commits have stalled. A poke is a request with the highest term + 1: no peer can vote
 * for it, but survivors with the newer log campaign soon after. Another one follows when a campaign failed, or none began;
 * never while a leader responds, or a server may be storing a record or a vote.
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

/** Reports whether a poke has had its time: no campaign began within `campaignMs`, or one elected no leader within `agreeMs`. */
const isOver = ({ at, roseAt }: Poke, now: number): boolean =>
  roseAt === undefined ? now - at >= campaignMs : now - roseAt >= agreeMs;
