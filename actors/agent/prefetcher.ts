import { type PrefetchRequest, prefetchRequestFrom } from '../../bus/image-bodies.ts';
import type { BusMessage } from '../../bus/ports.ts';
import { respond } from '../../bus/wire-fault.ts';
import { errorText, Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { FetchReport } from '../../domain/model/release.ts';
import { type Clock, pause } from '../../lib/clock.ts';
import { untilDone } from '../../lib/scopes.ts';
import type { Executor, ImagePull } from './ports/executor.ts';
import { fetchFailure, type FetchResult } from './ports/fetch-result.ts';
import type { ImageExchange, ImageProgress } from './ports/images.ts';
import { isRetryable } from './task-status.ts';

interface PrefetcherPorts {
  readonly executor: Pick<Executor, 'imagePull'>;
  readonly images?: Pick<ImageExchange, 'locate' | 'fetch'> | undefined;
  readonly clock: Clock;
  readonly scope: AbortSignal;
}

interface Transfer {
  readonly pull: ImagePull;
  /** The leader's latest request, and its time. */
  request: PrefetchRequest;
  requestedAt: number;
  percent: number;
  result?: FetchReport;
  ended?: Promise<void>;
}

/** A response waits this long for the result, ms. */
const holdMs = 1_000;
/** A transfer is cancelled when no leader has polled it for this long, ms. */
const abandonedMs = 60_000;

/** Fetches an image of a stack release before the node has a task with it. The leader polls until there is a result. */
export class Prefetcher {
  readonly #ports: PrefetcherPorts;
  readonly #transfers = new Map<string, Transfer>();

  constructor(ports: PrefetcherPorts) {
    this.#ports = ports;
  }

  /** Handles one prefetch request and replies with the transfer's state. Never rejects. */
  handle({ body, reply }: Pick<BusMessage, 'body' | 'reply'>): Promise<void> {
    return respond(reply, async () => ({ fetch: await this.#poll(body) }));
  }

  /** Starts the requested transfer unless it is known, waits up to `holdMs` for its end, and returns its result or its progress. */
  async #poll(body: unknown): Promise<FetchReport> {
    const { clock, scope } = this.#ports;
    const request = prefetchRequestFrom(body);
    if (request === undefined)
      throw new Fault('InvalidArgument', 'not a request to fetch an image');
    const key = JSON.stringify([
      request.releaseId,
      request.prefetch,
      request.pins,
      request.credentials,
    ]);
    const transfer = this.#transfers.get(key) ?? this.#begin(key, request);
    // The node has too many transfers, so this one begins with a later request.
    if (transfer === undefined) return { state: 'fetching' };
    transfer.request = request;
    transfer.requestedAt = clock.now();
    await untilDone(scope, (own) =>
      Promise.race([Promise.resolve(transfer.ended), pause(clock, holdMs, own)]),
    );
    const { result, pull, percent } = transfer;
    return result ?? { state: 'fetching', bytes: pull.bytes(), percent };
  }

  /** Starts a transfer. At the limit of transfers, a finished transfer is forgotten. Returns undefined if all are still running. */
  #begin(key: string, request: PrefetchRequest): Transfer | undefined {
    const { executor, clock } = this.#ports;
    if (this.#transfers.size >= limits.imagePushesMax) {
      const finishedKey = this.#oldestFinishedKey();
      if (finishedKey === undefined) return undefined;
      this.#transfers.delete(finishedKey);
    }
    const pull = executor.imagePull(
      request.prefetch,
      // An empty string stands for a pull without credentials.
      request.credentials.map((one) => one || undefined),
    );
    const transfer: Transfer = { pull, request, requestedAt: clock.now(), percent: 0 };
    this.#transfers.set(key, transfer);
    transfer.ended = this.#run(transfer);
    return transfer;
  }

  #oldestFinishedKey(): string | undefined {
    for (const [key, { result }] of this.#transfers) if (result !== undefined) return key;
    return undefined;
  }

  /** Runs a transfer and stores its result, which is `unknown` if the leader has stopped polling or the engine is unavailable. */
  async #run(transfer: Transfer): Promise<void> {
    const { clock, scope } = this.#ports;
    const waitUntilAbandoned = async (own: AbortSignal): Promise<FetchReport> => {
      while (!own.aborted && clock.now() - transfer.requestedAt < abandonedMs)
        await pause(clock, abandonedMs, own);
      return { state: 'unknown' };
    };
    transfer.result = await untilDone(scope, (own) =>
      Promise.race([this.#getImage(transfer, own), waitUntilAbandoned(own)]),
    ).catch(() => ({ state: 'unknown' }));
  }

  /** Gets the image from the same sources as a task would. Rejects if the engine is unavailable. */
  async #getImage(transfer: Transfer, scope: AbortSignal): Promise<FetchReport> {
    const { pull } = transfer;
    const { prefetch: image, pins } = transfer.request;
    if (await pull.refresh(scope)) return { state: 'here' };
    // `pins` are the image IDs that the service has recorded for a local build. For these, other nodes are tried before the registry.
    const isPinned = pins.length > 0;
    const lookup = isPinned ? this.#ports.images?.locate(image, pins) : pull.isPresent(scope);
    if (await lookup) return { state: 'here' };
    const fromRegistry = (): Promise<FetchResult> => pull.fetch(scope);
    const fromPeers = (): Promise<FetchResult> => this.#fromPeers(transfer, scope);
    const fetchers = isPinned ? [fromPeers, fromRegistry] : [fromRegistry, fromPeers];
    const errors: string[] = [];
    for (const fetchImage of fetchers) {
      const result = await fetchImage();
      if (result === 'fetched') return { state: 'here' };
      if (result !== 'not-found') errors.push(result.error);
    }
    return { state: 'failed', error: errors.join('; ') || 'no such image' };
  }

  /** Fetches the image from other nodes. Resolves with `not-found` if no node offers it. */
  async #fromPeers(transfer: Transfer, scope: AbortSignal): Promise<FetchResult> {
    const { images } = this.#ports;
    const { prefetch: image, sources: initialSources } = transfer.request;
    if (images === undefined || initialSources.length === 0) return 'not-found';
    const sources = async (): Promise<PrefetchRequest['sources']> =>
      transfer.request.sources.length > 0 ? transfer.request.sources : initialSources;
    const onProgress = ({ percent }: ImageProgress): void => {
      transfer.percent = percent;
    };
    try {
      await images.fetch(image, sources, onProgress, scope);
      return 'fetched';
    } catch (error) {
      if (isRetryable(error)) throw error;
      return fetchFailure(errorText(error));
    }
  }
}
