import { EngineError } from '../../actors/agent/ports/executor.ts';
import type { BusTls } from '../../bus/nats/dialer.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { ImageSource } from '../../domain/orchestration/images/offer.ts';
import {
  choosePieces,
  type Holder,
  type PieceRun,
  type PieceShare,
  pieceStates,
} from '../../domain/orchestration/images/pieces.ts';
import { limits } from '../../domain/common/limits.ts';
import { backoffMs } from '../../lib/async.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { background, type Report } from '../../lib/report.ts';
import type { Blob } from './blob.ts';
import type { MemberOf } from './member.ts';
import { Busy, ImagePeer, NotServed } from './peer.ts';

export interface ImagePeersOptions {
  /** Queries the leader for the nodes that have the image now. */
  readonly sources: () => Promise<readonly ImageSource[]>;
  /** This node's ID. */
  readonly nodeId: string;
  readonly tls: () => BusTls;
  readonly memberOf: MemberOf;
  readonly report: Report;
}

/** A node that offers the image. If its offer has `isPart`, it is still fetching the image itself. */
interface Candidate {
  readonly peer: ImagePeer;
  /** The number of requests to it that are in flight. */
  running: number;
  /** How many requests in a row have failed. */
  failures: number;
  /** How often in a row it was busy. */
  busyResponses: number;
  /** The clock time until which the node gets no requests, in ms. */
  backoffUntil: number;
  /** The size of a run, the consecutive pieces that one request fetches. It shrinks for a slow node, so that no piece waits long. */
  runBytes: number;
  /** The node's last report on each blob, with one character per piece (`1` if it has the piece), and when that was requested. */
  readonly pieces: Map<string, { text: string; at: number }>;
}

/** A candidate in the form that `choosePieces` takes (`Holder`): the pieces that it has of one blob, and its current load. */
interface Sender extends Holder {
  readonly candidate: Candidate;
}

/** The interval between two queries to the leader for source nodes. */
const searchEveryMs = 3_000;
/** The interval between two queries to a node for its pieces. */
const piecesPollMs = 500;
/** The transfer fails after this long without a new piece. */
const stalledMs = 60_000;
/** How long nodes may take to export a large image, ms. */
const exportMs = 900_000;
/** After this many consecutive failures, a node is skipped until the leader lists it with another offer. */
const failuresMax = 10;
const retry = { firstMs: 250, maxMs: 5_000 } as const;
/** The backoff after a node was busy. */
const busy = { firstMs: 250, maxMs: 4_000 } as const;
/** The interval at which an idle request loop checks for newly available pieces. */
const idleMs = 60;
/** The bounds of the limit on concurrent requests to one node. */
const requestsPerNode = { least: 2, most: 4 } as const;
/** The target duration of a request, to which `runBytes` is adapted. */
const runMs = { least: 3_000, most: 8_000 } as const;

/**
 * Fetches each blob of an image in pieces from several nodes, including nodes that are still fetching the image themselves.
 *
 * The leader lists the nodes that offer the image, which become *candidates*. Several request loops run for each blob. Each loop picks a
 * *run* of consecutive missing pieces and a candidate that has them, and downloads the run. A candidate can drop out in three ways:
 * - After a busy response or an error, it gets no requests during a backoff.
 * - After too many errors in a row, or a refusal to serve the image, it is not *usable* until it makes a new offer.
 * - If it was the only sender of a blob that does not match its digest, it is *banned* for the rest of the transfer.
 */
export class ImagePeers {
  readonly #options: ImagePeersOptions;
  readonly #candidates = new Map<string, Candidate>();
  /** Nodes that sent wrong bytes. */
  readonly #banned = new Set<string>();
  #lastError = 'all nodes that have it are busy';
  /** Bytes that have arrived. */
  received = 0;

  constructor(options: ImagePeersOptions) {
    this.#options = options;
  }

  /** Keeps the list of nodes up to date until the scope ends. */
  async follow(scope: AbortSignal): Promise<void> {
    for (; !scope.aborted; await pause(systemClock, searchEveryMs, scope)) await this.search();
  }

  /** Updates the candidates from the leader's list. A node with a new ticket or address starts afresh, without its earlier failures. */
  async search(): Promise<void> {
    const { sources, tls, memberOf } = this.#options;
    for (const source of await sources()) {
      const existing = this.#candidates.get(source.nodeId);
      if (this.#banned.has(source.nodeId)) continue;
      if (existing !== undefined && isSameOffer(existing.peer.source, source)) {
        existing.peer.source = source;
        continue;
      }
      existing?.peer.close();
      if (existing === undefined && !this.#makeCapacity()) continue;
      this.#candidates.set(source.nodeId, {
        peer: new ImagePeer(source, tls(), memberOf),
        running: 0,
        failures: 0,
        busyResponses: 0,
        backoffUntil: 0,
        runBytes: limits.imagePieceBytes,
        pieces: new Map(),
      });
    }
  }

  /** Reports whether another source node can be added. At the limit, it drops a failed node to make space. */
  #makeCapacity(): boolean {
    if (this.#candidates.size < limits.imagePeersMax) return true;
    for (const [nodeId, { failures, peer }] of this.#candidates) {
      if (failures < failuresMax) continue;
      peer.close();
      this.#candidates.delete(nodeId);
      return true;
    }
    return false;
  }

  /** The names of the nodes that are sending, or of the first source if none is. */
  get names(): readonly string[] {
    const all = [...this.#candidates.values()];
    const sending = all.filter(({ running }) => running > 0);
    return (sending.length > 0 ? sending : all.slice(0, 1)).map(({ peer }) => peer.source.name);
  }

  /**
   * Tries a request on each node until one succeeds, and retries busy nodes, which may still be exporting the image. Rejects with an
   * `EngineError` if none succeeds.
   */
  async first<T>(request: (peer: ImagePeer) => Promise<T>, scope: AbortSignal): Promise<T> {
    const end = systemClock.now() + exportMs;
    while (!scope.aborted && systemClock.now() < end && this.#usable().length > 0) {
      for (const candidate of this.#usable()) {
        try {
          return await request(candidate.peer);
        } catch (error) {
          this.#recordFailure(candidate, error);
        }
      }
      await pause(systemClock, busy.firstMs, scope);
    }
    throw this.#failure();
  }

  /** Fetches a blob's missing pieces. Resolves when the blob matches its digest, and rejects with an `EngineError`. */
  async fetch(blob: Blob, scope: AbortSignal): Promise<void> {
    const senders = new Set<string>();
    await this.#fetchAll(blob, senders, undefined, scope);
    while (!(await blob.verify())) {
      // Some node has sent wrong bytes. From now on, a single node sends the whole blob, so that the culprit can be identified.
      blob.empty();
      const [firstSender] = senders;
      if (senders.size === 1 && firstSender !== undefined) this.#ban(firstSender);
      const completeSource = this.#usable().find(({ peer }) => peer.source.isPart !== true);
      if (completeSource === undefined) throw this.#failure();
      senders.clear();
      await this.#fetchAll(blob, senders, completeSource.peer.source.nodeId, scope);
    }
  }

  close(): void {
    for (const { peer } of this.#candidates.values()) peer.close();
  }

  /**
   * Fetches the blob's missing pieces in several concurrent loops, and adds each node that has sent some to `senders`.
   * @param onlyNodeId the ID of the one node to fetch from, if any
   */
  async #fetchAll(
    blob: Blob,
    senders: Set<string>,
    onlyNodeId: string | undefined,
    scope: AbortSignal,
  ): Promise<void> {
    let piecesLeft = blob.left;
    let progressAt = systemClock.now();
    const fetchLoop = async (): Promise<void> => {
      while (!blob.isWhole && !scope.aborted) {
        const choice = this.#chooseRun(blob, onlyNodeId, scope);
        if (choice !== undefined) {
          await this.#fetchRun(blob, choice.holder, choice.run, senders, scope);
          continue;
        }
        const now = systemClock.now();
        if (blob.left !== piecesLeft) progressAt = now;
        piecesLeft = blob.left;
        const hasUsableNode = this.#usable(onlyNodeId).length > 0;
        // The one chosen node has failed. Return with the blob incomplete, so that `fetch` starts over with another node.
        if (!hasUsableNode && onlyNodeId !== undefined) return;
        // Even if all candidates have failed, wait until the transfer counts as stalled: a node that restarts is offered again.
        if (this.#candidates.size === 0 || now - progressAt > stalledMs) throw this.#failure();
        await pause(systemClock, idleMs, scope);
      }
    };
    await Promise.all(Array.from({ length: limits.imageFetchesMax }, fetchLoop));
    if (scope.aborted) throw this.#failure();
  }

  async #fetchRun(
    blob: Blob,
    { candidate }: Sender,
    run: PieceRun,
    senders: Set<string>,
    scope: AbortSignal,
  ): Promise<void> {
    const beganAt = systemClock.now();
    blob.beginRun(run);
    candidate.running += 1;
    try {
      await candidate.peer.fetch(blob, run, scope);
      candidate.failures = 0;
      candidate.busyResponses = 0;
      adaptRunSize(candidate, run.count * blob.pieceBytes, systemClock.now() - beganAt);
    } catch (error) {
      this.#recordFailure(candidate, error);
    } finally {
      candidate.running -= 1;
      const bytes = blob.endRun(run);
      this.received += bytes;
      if (bytes > 0) senders.add(candidate.peer.source.nodeId);
      background(blob.hash(), this.#options.report, 'image_not_read');
    }
  }

  /** Chooses the next run of pieces and the node to request it from. Returns undefined if nothing can be requested now. */
  #chooseRun(blob: Blob, onlyNodeId: string | undefined, scope: AbortSignal) {
    const localPieces = blob.pieces;
    if (!localPieces.includes(pieceStates.missing)) return undefined;
    const now = systemClock.now();
    const candidates = this.#usable(onlyNodeId);
    const requestsEach = Math.floor(limits.imageFetchesMax / candidates.length);
    const runningMax = Math.min(
      requestsPerNode.most,
      Math.max(requestsPerNode.least, requestsEach),
    );
    const holders = candidates.map(
      (candidate): Sender => ({
        candidate,
        pieces: this.#pollPieces(candidate, blob, scope),
        isFree: candidate.backoffUntil <= now && candidate.running < runningMax,
        running: candidate.running,
        runMax: Math.floor(candidate.runBytes / blob.pieceBytes),
      }),
    );
    return choosePieces(localPieces, holders, this.#share());
  }

  /**
   * Returns this node's position among the nodes that are fetching the image. Each position prefers different pieces, so that the nodes
   * can then exchange pieces with each other.
   */
  #share(): PieceShare {
    const { nodeId } = this.#options;
    const partial = this.#usable().filter(({ peer }) => peer.source.isPart === true);
    const all = [nodeId, ...partial.map(({ peer }) => peer.source.nodeId)].toSorted();
    return { index: all.indexOf(nodeId), of: all.length, random: Math.random() };
  }

  /** Returns the node's last report of its pieces, and refreshes it in the background. */
  #pollPieces({ peer, pieces }: Candidate, blob: Blob, scope: AbortSignal): string {
    const { digest } = blob;
    const lastReport = pieces.get(digest) ?? { text: '', at: Number.NEGATIVE_INFINITY };
    const now = systemClock.now();
    // A report of only `1`s means that the node has the whole blob, so it needs no refresh.
    if (now - lastReport.at < piecesPollMs || /^1+$/.test(lastReport.text)) return lastReport.text;
    pieces.set(digest, { ...lastReport, at: now });
    const polled = peer.pieces(blob, scope).then((text) => {
      pieces.set(digest, { text, at: now });
    });
    background(
      polled.catch(() => undefined),
      this.#options.report,
      'image_not_sought',
    );
    return lastReport.text;
  }

  /** Returns the candidates that have not failed too often. With `onlyNodeId`, just the node with that ID is considered. */
  #usable(onlyNodeId?: string): readonly Candidate[] {
    return [...this.#candidates.values()].filter(
      ({ failures, peer }) =>
        failures < failuresMax && (onlyNodeId === undefined || peer.source.nodeId === onlyNodeId),
    );
  }

  /**
   * Records a failed request, and starts the node's backoff. `Busy` does not count as a failure, `NotServed` makes the node unusable at
   * once, and any other error counts as one failure.
   */
  #recordFailure(candidate: Candidate, error: unknown): void {
    if (error instanceof Busy) {
      candidate.busyResponses += 1;
      const delayMs = backoffMs(busy, candidate.busyResponses, Math.random());
      candidate.backoffUntil = systemClock.now() + delayMs;
      return;
    }
    candidate.failures = error instanceof NotServed ? failuresMax : candidate.failures + 1;
    this.#lastError = `${candidate.peer.source.name}: ${errorText(error)}`;
    const delayMs = backoffMs(retry, candidate.failures, Math.random());
    candidate.backoffUntil = systemClock.now() + delayMs;
  }

  #ban(nodeId: string): void {
    const { name } = this.#candidates.get(nodeId)?.peer.source ?? { name: nodeId };
    this.#lastError = `${name} sent data that does not match the image`;
    this.#options.report(
      'image_source_refused',
      { member: nodeId, error: this.#lastError },
      'warn',
    );
    this.#banned.add(nodeId);
    this.#candidates.get(nodeId)?.peer.close();
    this.#candidates.delete(nodeId);
  }

  #failure(): EngineError {
    return new EngineError(`no node of the cluster could send it: ${this.#lastError}`, false);
  }
}

/** Doubles a node's run size after a fast request of the full size, and halves it after a slow request. */
function adaptRunSize(candidate: Candidate, requestedBytes: number, tookMs: number): void {
  const wasFullSize = requestedBytes >= candidate.runBytes;
  if (wasFullSize && tookMs < runMs.least)
    candidate.runBytes = Math.min(candidate.runBytes * 2, limits.imageChunkBytes);
  if (tookMs > runMs.most)
    candidate.runBytes = Math.max(candidate.runBytes / 2, limits.imagePieceBytes);
}

const isSameOffer = (a: ImageSource, b: ImageSource): boolean =>
  a.ticket === b.ticket && a.port === b.port && a.addr === b.addr;
