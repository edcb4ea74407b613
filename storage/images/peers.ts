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
  refusals: number;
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
const retry = { firstMs: 250, maxMs: 5_000 } as const;
/** The backoff after a node was busy. */
const busy = { firstMs: 250, maxMs: 4_000 } as const;
/** The interval at which an idle request loop checks for newly available pieces. */
const idleMs = 60;
/** The bounds of the limit on concurrent requests to one node. */
const requestsPerNode = { least: 2, most: 4 } as const;
/** The target duration of a request, to which `runBytes` is adapted. */
const runMs = { least: 3_000, most: 8_000 } as const;

/** Fetches each blob of an image in pieces from several nodes, including nodes that are still fetching the image themselves. */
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
      const known = this.#candidates.get(source.nodeId);
      if (this.#banned.has(source.nodeId)) continue;
      if (known !== undefined && isSameOffer(known.peer.source, source)) {
        known.peer.source = source;
        continue;
      }
      known?.peer.close();
      if (known === undefined && !this.#makeCapacity()) continue;
      this.#candidates.set(source.nodeId, {
        peer: new ImagePeer(source, tls(), memberOf),
        running: 0,
        failures: 0,
        refusals: 0,
        backoffUntil: 0,
        runBytes: limits.imagePieceBytes,
        pieces: new Map(),
      });
    }
  }

  /** Reports whether another source node can be added. At the limit, it drops a failed node to make space. */
  #makeCapacity(): boolean {
    if (this.#candidates.size < limits.imagePeersMax) return true;
    const failed = [...this.#candidates].find(([, { failures }]) => failures >= failuresMax);
    failed?.[1].peer.close();
    return failed !== undefined && this.#candidates.delete(failed[0]);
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
          this.#failed(candidate, error);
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
      const [only, ...others] = senders;
      if (others.length === 0 && only !== undefined) this.#ban(only);
      const next = this.#usable().find(({ peer }) => peer.source.isPart !== true);
      if (next === undefined) throw this.#failure();
      senders.clear();
      await this.#fetchAll(blob, senders, next.peer.source.nodeId, scope);
    }
  }

  close(): void {
    for (const { peer } of this.#candidates.values()) peer.close();
  }

  /**
   * Fetches the blob's missing pieces in several concurrent loops, and adds each node that has sent some to `senders`.
   * @param only the ID of the one node to fetch from, if any
   */
  async #fetchAll(
    blob: Blob,
    senders: Set<string>,
    only: string | undefined,
    scope: AbortSignal,
  ): Promise<void> {
    let { left } = blob;
    let progressAt = systemClock.now();
    const fetchLoop = async (): Promise<void> => {
      while (!blob.isWhole && !scope.aborted) {
        const next = this.#next(blob, only, scope);
        if (next !== undefined) {
          await this.#fetchRun(blob, next.holder, next.run, senders, scope);
          continue;
        }
        const now = systemClock.now();
        if (blob.left !== left) progressAt = now;
        ({ left } = blob);
        const hasUsableNode = this.#usable(only).length > 0;
        // The one chosen node has failed. Return with the blob incomplete, so that `fetch` starts over with another node.
        if (!hasUsableNode && only !== undefined) return;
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
      candidate.refusals = 0;
      const tookMs = systemClock.now() - beganAt;
      const isFull = run.count * blob.pieceBytes >= candidate.runBytes;
      if (isFull && tookMs < runMs.least)
        candidate.runBytes = Math.min(candidate.runBytes * 2, limits.imageChunkBytes);
      if (tookMs > runMs.most)
        candidate.runBytes = Math.max(candidate.runBytes / 2, limits.imagePieceBytes);
    } catch (error) {
      this.#failed(candidate, error);
    } finally {
      candidate.running -= 1;
      const bytes = blob.endRun(run);
      this.received += bytes;
      if (bytes > 0) senders.add(candidate.peer.source.nodeId);
      background(blob.hash(), this.#options.report, 'image_not_read');
    }
  }

  /** Chooses the next run of pieces and the node to request it from. Returns undefined if nothing can be requested now. */
  #next(blob: Blob, only: string | undefined, scope: AbortSignal) {
    const own = blob.pieces;
    if (!own.includes(pieceStates.missing)) return undefined;
    const now = systemClock.now();
    const candidates = this.#usable(only);
    const requestsEach = Math.floor(limits.imageFetchesMax / candidates.length);
    const runningMax = Math.min(
      requestsPerNode.most,
      Math.max(requestsPerNode.least, requestsEach),
    );
    const holders = candidates.map(
      (candidate): Sender => ({
        candidate,
        pieces: this.#piecesOf(candidate, blob, scope),
        isFree: candidate.backoffUntil <= now && candidate.running < runningMax,
        running: candidate.running,
        runMax: Math.floor(candidate.runBytes / blob.pieceBytes),
      }),
    );
    return choosePieces(own, holders, this.#share());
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
  #piecesOf({ peer, pieces }: Candidate, blob: Blob, scope: AbortSignal): string {
    const { digest } = blob;
    const known = pieces.get(digest) ?? { text: '', at: Number.NEGATIVE_INFINITY };
    const now = systemClock.now();
    // A report of only `1`s means that the node has the whole blob, so it needs no refresh.
    if (now - known.at < piecesPollMs || /^1+$/.test(known.text)) return known.text;
    pieces.set(digest, { ...known, at: now });
    const polled = peer.pieces(blob, scope).then((text) => {
      pieces.set(digest, { text, at: now });
    });
    background(
      polled.catch(() => undefined),
      this.#options.report,
      'image_not_sought',
    );
    return known.text;
  }

  /** Returns the candidates that have not failed too often. With `only`, just the node with that ID is considered. */
  #usable(only?: string): readonly Candidate[] {
    return [...this.#candidates.values()].filter(
      ({ failures, peer }) =>
        failures < failuresMax && (only === undefined || peer.source.nodeId === only),
    );
  }

  /**
   * Records a failed request, and starts the node's backoff. `Busy` does not count as a failure, `NotServed` makes the node unusable at
   * once, and any other error counts as one failure.
   */
  #failed(candidate: Candidate, error: unknown): void {
    const isBusy = error instanceof Busy;
    if (isBusy) candidate.refusals += 1;
    else {
      candidate.failures = error instanceof NotServed ? failuresMax : candidate.failures + 1;
      this.#lastError = `${candidate.peer.source.name}: ${errorText(error)}`;
    }
    const delayMs = isBusy
      ? backoffMs(busy, candidate.refusals, Math.random())
      : backoffMs(retry, candidate.failures, Math.random());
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
/** After this many consecutive failures, a node is skipped until the leader lists it with another offer. */
const failuresMax = 10;

const isSameOffer = (known: ImageSource, now: ImageSource): boolean =>
  known.ticket === now.ticket && known.port === now.port && known.addr === now.addr;
