import type Docker from 'dockerode';
import { abortedError, EngineError, type ImagePull } from '../actors/agent/ports/executor.ts';
import { fetchFailure, type FetchResult } from '../actors/agent/ports/fetch-result.ts';
import { limits } from '../domain/common/limits.ts';
import { setNewest } from '../domain/common/maps.ts';
import { registryOf } from '../domain/spec/image.ts';
import { within } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { linesOf } from '../lib/lines.ts';
import { background, type Report } from '../lib/report.ts';
import { isImageId, isPinned } from './docker-config.ts';
import { engineError, EngineReply } from './docker-errors.ts';
import { withLoginAdvice } from './registry.ts';

/** The settings of `Images`. */
export interface ImageOptions {
  /** Pull only missing images (DOCKER_SERVICE_PREFER_OFFLINE_IMAGE of Docker's daemon). */
  readonly isOffline: boolean;
  /** Time for which a silent registry is not contacted about images that the engine has, ms. */
  readonly registryRetryMs: number;
  /** Called before a pull. The function that it resolves with is called after the pull has succeeded. Neither call rejects. */
  readonly trackPull?: ((image: string) => Promise<() => Promise<void>>) | undefined;
  readonly report: Report;
  readonly clock: Clock;
}

/** The result of a pull. `failure` is undefined after a success. */
interface Outcome {
  readonly at: number;
  readonly failure: EngineError | undefined;
}

/** A pull in progress, which several callers may share. */
interface PendingPull {
  readonly registry: string;
  readonly outcome: Promise<Outcome>;
  /** Aborted when the last caller has left. */
  readonly abandonment: AbortController;
  /** Cancels the attempt unless the registry has responded or the image is missing here. */
  readonly cancelIfPresent: () => void;
  /** Downloaded bytes, by layer. */
  readonly layers: Map<string, number>;
  /** The number of callers that wait for the pull. */
  waiters: number;
}

interface PullLine {
  readonly error?: string;
  readonly id?: string;
  readonly progressDetail?: { readonly current?: number };
}

type Credentials = readonly (string | undefined)[];

interface Attempt {
  readonly failure?: EngineError;
  /** Set if the registry did not respond in time, so that other tasks should not wait for it now. */
  readonly isSilent?: boolean;
}

/**
 * Pulls images for all tasks. It makes one attempt at a time for each reference and set of credentials, and caches the result for
 * `pullRememberedMs`, so that neither thirty replicas nor a crash loop make thirty attempts. A registry is called "silent" if it did not
 * respond in time. Tasks then start with the image that the engine already has.
 */
export class Images {
  readonly #docker: Docker;
  readonly #options: ImageOptions;
  readonly #pendingPulls = new Map<string, PendingPull>();
  /** Oldest first; at most `pullsRememberedMax`. */
  readonly #outcomes = new Map<string, Outcome>();
  /** Silent registries, and since when; at most `registriesRememberedMax`. */
  readonly #silentSince = new Map<string, number>();

  constructor(docker: Docker, options: ImageOptions) {
    this.#docker = docker;
    this.#options = options;
  }

  /**
   * Pulls a tag in case the registry has a newer image. A failure is not an error here, because creating the container reports a missing
   * image. If the engine has the image, a silent registry delays the first caller by `pullResponseMs`. Later callers skip that registry
   * for `registryRetryMs`. Resolves with true if the pull succeeded, and for a digest or image ID, which is never refreshed.
   */
  async refresh(image: string, auth: string | undefined, scope: AbortSignal): Promise<boolean> {
    if (isPinned(image)) return true;
    const cached = this.#cachedOutcome(image, auth);
    if (cached !== undefined) return cached.failure === undefined;
    if (this.#options.isOffline || this.#isSilent(registryOf(image))) return false;
    return (await this.#joinOrBeginPull(image, auth, scope)).failure === undefined;
  }

  /** Pulls a missing image. Resolves with `not-found` for an image ID, which cannot be pulled. Rejects if the engine is unavailable. */
  async fetch(image: string, auth: string | undefined, scope: AbortSignal): Promise<FetchResult> {
    if (isImageId(image)) return 'not-found';
    const cached = this.#cachedOutcome(image, auth)?.failure;
    const failure = cached ?? (await this.#joinOrBeginPull(image, auth, scope)).failure;
    if (failure?.retryable === true) throw failure;
    return failure === undefined ? 'fetched' : fetchFailure(failure.message);
  }

  /** Returns a pull for a release. It discards cached results, because the user may just have pushed the image. */
  freshPull(image: string, credentials: Credentials): ImagePull {
    const keys = credentials.map((auth) => keyOf(image, auth));
    for (const key of keys) this.#outcomes.delete(key);
    return {
      refresh: async (scope) => !isPinned(image) && refreshWithAny(this, image, credentials, scope),
      isPresent: (scope) => this.#isPresent(image, scope),
      fetch: (scope) => fetchWithAny(this, image, credentials, scope),
      bytes: () =>
        keys
          .flatMap((key) => [...(this.#pendingPulls.get(key)?.layers.values() ?? [])])
          .reduce((sum, bytes) => sum + bytes, 0),
    };
  }

  #cachedOutcome(image: string, auth: string | undefined): Outcome | undefined {
    const outcome = this.#outcomes.get(keyOf(image, auth));
    const isFresh = outcome && this.#options.clock.now() - outcome.at < limits.pullRememberedMs;
    return isFresh === true ? outcome : undefined;
  }

  #isSilent(registry: string): boolean {
    const since = this.#silentSince.get(registry);
    const { clock, registryRetryMs } = this.#options;
    return since !== undefined && clock.now() - since < registryRetryMs;
  }

  /** Joins the current attempt or begins one. The attempt is cancelled when all callers have left. */
  async #joinOrBeginPull(
    image: string,
    auth: string | undefined,
    scope: AbortSignal,
  ): Promise<Outcome> {
    const key = keyOf(image, auth);
    const pendingPull = this.#pendingPulls.get(key) ?? this.#begin(key, image, auth);
    pendingPull.waiters += 1;
    try {
      return await within(scope, pendingPull.outcome, abortedError);
    } finally {
      pendingPull.waiters -= 1;
      if (pendingPull.waiters === 0) pendingPull.abandonment.abort();
    }
  }

  #begin(key: string, image: string, auth: string | undefined): PendingPull {
    // `abandonment` fires when all callers have left. `cancellation` ends the engine call, for that reason or for a silent registry.
    const abandonment = new AbortController();
    const cancellation = new AbortController();
    const registry = registryOf(image);
    const layers = new Map<string, number>();
    // A newer pull may have taken this one's key already.
    const unregister = (): void => {
      if (this.#pendingPulls.get(key) === pendingPull) this.#pendingPulls.delete(key);
    };
    const attempt = this.#attempt(image, auth, abandonment.signal, cancellation, layers);
    const outcome = attempt.then(({ failure, isSilent }) => {
      const ended = { at: this.#options.clock.now(), failure };
      unregister();
      // A retryable failure says nothing about the registry, so it is not cached: the engine was unavailable, or all callers have left.
      if (failure?.retryable === true) return ended;
      setNewest(this.#outcomes, key, ended, limits.pullsRememberedMax);
      if (failure !== undefined)
        this.#options.report('image_not_pulled', { image, error: failure.message });
      this.#recordResponsiveness(registry, isSilent === true);
      return ended;
    });
    const cancelIfPresent = (): void => {
      this.#ifPresent(image, cancellation.signal, () => cancellation.abort());
    };
    const pendingPull: PendingPull = {
      registry,
      outcome,
      abandonment,
      cancelIfPresent,
      layers,
      waiters: 0,
    };
    // A later caller must not join an abandoned pull.
    abandonment.signal.addEventListener('abort', unregister);
    this.#pendingPulls.set(key, pendingPull);
    return pendingPull;
  }

  /** Records whether a registry responded. If it was silent, other pulls from it are cancelled where the engine already has their image. */
  #recordResponsiveness(registry: string, isSilent: boolean): void {
    if (!isSilent) {
      this.#silentSince.delete(registry);
      return;
    }
    const { clock, registryRetryMs, report } = this.#options;
    if (!this.#isSilent(registry))
      report('registry_silent', { registry, retryMs: registryRetryMs });
    setNewest(this.#silentSince, registry, clock.now(), limits.registriesRememberedMax);
    for (const pendingPull of this.#pendingPulls.values())
      if (pendingPull.registry === registry) pendingPull.cancelIfPresent();
  }

  /** Pulls the image once, and resolves with any failure instead of rejecting. */
  async #attempt(
    image: string,
    auth: string | undefined,
    abandoned: AbortSignal,
    cancellation: AbortController,
    layers: PendingPull['layers'],
  ): Promise<Attempt> {
    const { clock } = this.#options;
    const giveUp = (): void => cancellation.abort();
    abandoned.addEventListener('abort', giveUp);
    const recordPull = await this.#options.trackPull?.(image);
    const begunAt = clock.now();
    // If the registry does not respond in time and the engine already has the image, the task starts with that image.
    const timer = clock.setTimeout(
      () => this.#ifPresent(image, cancellation.signal, giveUp),
      limits.pullResponseMs,
    );
    try {
      const credentials = auth === undefined ? undefined : { base64: auth };
      const pull = { fromImage: image, abortSignal: cancellation.signal };
      const stream = await this.#docker.createImage(credentials, pull);
      for await (const line of linesOf(stream)) {
        clock.clearTimeout(timer); // the registry has responded: the pull may take any time now
        const { error, id = '', progressDetail } = JSON.parse(line) as PullLine;
        // The count starts again when a layer is extracted.
        layers.set(id, Math.max(layers.get(id) ?? 0, progressDetail?.current ?? 0));
        if (error !== undefined) return { failure: new EngineError(error, false) };
      }
      await recordPull?.();
      return {};
    } catch (error) {
      const wasCancelledForSilence = cancellation.signal.aborted && !abandoned.aborted;
      if (wasCancelledForSilence)
        return {
          failure: new EngineError('the registry did not respond in time', false),
          isSilent: true,
        };
      const failure = engineError(error, abandoned);
      const tookMs = clock.now() - begunAt;
      // A slow 5xx response means that the engine's own request timed out. A registry's refusal, such as "denied", is not a 5xx.
      const isSilent =
        failure instanceof EngineReply && failure.status >= 500 && tookMs >= limits.pullQuickMs;
      return { failure, isSilent };
    } finally {
      clock.clearTimeout(timer);
      abandoned.removeEventListener('abort', giveUp);
    }
  }

  #ifPresent(image: string, scope: AbortSignal, then: () => void): void {
    const checked = this.#isPresent(image, scope).then((isHere) => isHere && then());
    background(checked, this.#options.report, 'image_not_looked_for');
  }

  async #isPresent(image: string, scope: AbortSignal): Promise<boolean> {
    try {
      const options: object = { abortSignal: scope }; // which the types do not have here
      await this.#docker.getImage(encodeURIComponent(image)).inspect(options);
      return true;
    } catch {
      // the pull reports the error, if there is one
      return false;
    }
  }
}

const keyOf = (image: string, auth: string | undefined): string => `${image} ${auth ?? ''}`;

/** Calls `Images.refresh` with each credential in turn. Resolves with true as soon as one call succeeds. */
export async function refreshWithAny(
  images: Pick<Images, 'refresh'>,
  image: string,
  credentials: Credentials,
  scope: AbortSignal,
): Promise<boolean> {
  for (const auth of credentials) if (await images.refresh(image, auth, scope)) return true;
  return false;
}

/** Tries each credential until a pull succeeds. If none does, it resolves with the first failure. */
export async function fetchWithAny(
  images: Pick<Images, 'fetch'>,
  image: string,
  credentials: Credentials,
  scope: AbortSignal,
): Promise<FetchResult> {
  let first: FetchResult | undefined;
  for (const auth of credentials) {
    const result = await images.fetch(image, auth, scope);
    if (result === 'fetched') return result;
    first ??= result === 'not-found' ? result : { error: withLoginAdvice(image, result.error) };
  }
  return first ?? 'fetched';
}
