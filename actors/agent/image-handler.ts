import {
  type CleanupRequest,
  imageRequestFrom,
  type ImageList,
  type ImageNamesReply,
  type PushState,
} from '../../bus/image-bodies.ts';
import type { BusMessage } from '../../bus/ports.ts';
import { respond } from '../../bus/wire-fault.ts';
import { errorText, Fault } from '../../domain/common/errors.ts';
import type { ImageSource } from '../../domain/orchestration/images/offer.ts';
import { limits } from '../../domain/common/limits.ts';
import type { ImageExchange, ImageProgress } from './ports/images.ts';

/** An incoming image transfer that a manager has requested, as for `natswarm image push`. */
interface Push {
  /** The source nodes from the manager's latest request. */
  sources: readonly ImageSource[];
  state: PushState;
}

const initialPushState: PushState = { state: 'fetching', percent: 0, from: [] };

/** Returns the first `count` images, and in `left` the number of those that were left out. */
const firstOf = (images: ImageList['images'], count: number): ImageList => ({
  images: images.slice(0, count),
  left: Math.max(0, images.length - count),
});

/**
 * Handles managers' requests about this node's images: it lists, locates and removes them, and offers them to other nodes. A "push" is a
 * request to fetch an image from other nodes, which the manager repeats until the transfer has ended.
 */
export class ImageHandler {
  readonly #images: ImageExchange;
  readonly #scope: AbortSignal;
  /** Incoming transfers by image name. Each is kept until a manager has received its result. */
  readonly #pushes = new Map<string, Push>();
  readonly #notify: () => boolean;
  /** Whether a manager has requested the image names since the last change notice. */
  #areNamesKnown = false;

  /** `notify` informs managers that the image names have changed, and returns false if the bus is disconnected. */
  constructor(images: ImageExchange, scope: AbortSignal, notify = (): boolean => true) {
    this.#images = images;
    this.#scope = scope;
    this.#notify = notify;
  }

  /** Notifies managers if they have cached the image names. Called when the engine's images have changed, and after each reconnect. */
  changed(): void {
    if (this.#areNamesKnown && this.#notify()) this.#areNamesKnown = false;
  }

  /** Handles one request and replies with the result or the error. Never rejects. */
  handle({ body, reply }: Pick<BusMessage, 'body' | 'reply'>): Promise<void> {
    return respond(reply, () => this.#dispatch(body));
  }

  async #dispatch(body: unknown): Promise<object> {
    const request = imageRequestFrom(body);
    if (request === undefined) throw new Fault('InvalidArgument', 'not a request about images');
    // A field's presence gives the request's kind. The values of `list`, `names` and `fetched` are the maximum numbers of results.
    if ('push' in request) return { push: await this.#push(request.push, request.sources) };
    // `pins` are the image IDs that a service has recorded for its local builds.
    if ('locate' in request)
      return { hasBuild: (await this.#images.locate(request.locate, request.pins)) !== undefined };
    if ('list' in request) return firstOf(await this.#images.list(request.only), request.list);
    if ('names' in request) return this.#names(request.names);
    // `fetched` lists the unused images that natswarm has downloaded.
    if ('fetched' in request)
      return firstOf(await this.#images.fetched(request.keep), request.fetched);
    if ('cleanup' in request) return { removed: (await this.#images.cleanUp?.(request)) ?? [] };
    if ('buildsOf' in request) return { names: (await this.#images.stackBuilds?.(request)) ?? [] };
    if ('remove' in request) return { removed: await this.#remove(request.remove, request.keep) };
    // The remaining kind asks what this node can serve of an image: one offer for each platform.
    const [offer, ...more] = await this.#images.offers(
      request.image,
      request.pins ?? [],
      request.isForFetch,
    );
    return offer === undefined ? {} : { offer, more };
  }

  async #names(count: number): Promise<ImageNamesReply> {
    // The flag is set before the engine call, because a change during the call also needs a notice.
    this.#areNamesKnown = true;
    const names = await this.#images.names();
    return { names: names.slice(0, count), left: Math.max(0, names.length - count) };
  }

  /** Removes images, except those that containers use, and returns the removed ones. */
  async #remove(
    images: readonly string[],
    keep: CleanupRequest['keep'],
  ): Promise<readonly string[]> {
    const removed: string[] = [];
    for (const image of images)
      await this.#images.remove(image, keep).then(
        () => removed.push(image),
        () => undefined,
      );
    return removed;
  }

  /** At the limit of transfers, forgets the oldest transfer that has ended. Throws if all transfers are still running. */
  #evictFinishedPush(): void {
    if (this.#pushes.size < limits.imagePushesMax) return;
    for (const [image, { state: progress }] of this.#pushes) {
      if (progress.state === 'fetching') continue;
      this.#pushes.delete(image);
      return;
    }
    throw new Fault(
      'ResourceExhausted',
      'the node has reached its limit of concurrent image transfers',
    );
  }

  /** Starts fetching an image from other nodes, or returns the transfer's state. The manager polls until the image has arrived. */
  async #push(image: string, sources: readonly ImageSource[]): Promise<PushState> {
    const [source] = sources;
    if (source === undefined) throw new Fault('NotFound', `no node can serve ${image}`);
    const existing = this.#pushes.get(image);
    if (existing !== undefined) {
      const { state } = existing.state;
      // A transfer that has ended is forgotten, so a failure is reported once, and the next request starts over.
      if (state !== 'fetching') this.#pushes.delete(image);
      const isSameBuild = existing.sources[0]?.key === source.key;
      // A success (`here`) is checked against the engine below, because the image may have been removed since.
      if (isSameBuild && state !== 'here') {
        existing.sources = sources;
        return existing.state;
      }
    }
    if (await this.#images.has(image, source.key))
      return { ...initialPushState, state: 'here', percent: 100 };
    this.#evictFinishedPush();
    const push: Push = { sources, state: initialPushState };
    this.#pushes.set(image, push);
    this.#transfer(image, push);
    return push.state;
  }

  /** Fetches the image in the background, and keeps `push.state` up to date. */
  #transfer(image: string, push: Push): void {
    const latestSources = async (): Promise<Push['sources']> => push.sources;
    const onProgress = (progress: ImageProgress): void => {
      push.state = { ...initialPushState, ...progress };
    };
    // The fetched image gets this name even if the name belongs to a newer image on this node.
    const isForced = true;
    this.#images.fetch(image, latestSources, onProgress, this.#scope, isForced).then(
      () => {
        push.state = { ...push.state, state: 'here', percent: 100 };
      },
      (error: unknown) => {
        push.state = { ...push.state, state: 'failed', error: errorText(error) };
      },
    );
  }
}
