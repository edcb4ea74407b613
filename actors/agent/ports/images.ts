import type { CleanupAsk, ImageList, ImageNamesReply } from '../../../bus/image-bodies.ts';
import type { ImageOffer, ImageSource, PinnedImage } from '../../../domain/images/offer.ts';

export interface ImageProgress {
  /** Names of the nodes that it comes from. */
  readonly from: readonly string[];
  readonly percent: number;
}

export interface LocatedImage {
  readonly id: string;
  readonly hasName: boolean;
}

export interface ImageExchange {
  /** The images of this node's engine that have names, or those of the references in `only` that it has. */
  list(only?: readonly string[]): Promise<ImageList['images']>;
  /** The names and IDs of those that other nodes can get from here. */
  names(): Promise<ImageNamesReply['names']>;
  /** The unused images that natswarm has pulled or fetched, with the space that only they take. */
  fetched(keep: CleanupAsk['keep']): Promise<ImageList['images']>;
  /** Removes the name of such an image, and the image if it has no other. Rejects if a container uses it. */
  remove(image: string, keep: CleanupAsk['keep']): Promise<void>;
  /** Resolves with the IDs of the removed images. */
  cleanUp?(ask: CleanupAsk): Promise<readonly string[]>;
  /** Whether the engine has this very image under the name. */
  has(image: string, key: string): Promise<boolean>;
  /** Finds one of the pinned images in the engine, even if another build has taken its name; undefined if it has none. */
  locate(image: string, pins: readonly PinnedImage[]): Promise<LocatedImage | undefined>;
  /**
   * What this node may give to others, for each platform: a pinned image, or else the one with this name.
   * @param isForFetch includes an image of unknown origin, whose fetch then says why it is not sent
   */
  offers(
    image: string,
    pins: readonly PinnedImage[],
    isForFetch?: boolean,
  ): Promise<readonly ImageOffer[]>;
  /**
   * Brings an image from other nodes into the engine. Rejects with an `EngineError`.
   * @param sources asks again which nodes have it; called from time to time
   * @param isForced whether it takes the name even from a newer image
   */
  fetch(
    image: string,
    sources: () => Promise<readonly ImageSource[]>,
    onProgress: (progress: ImageProgress) => void,
    scope: AbortSignal,
    isForced?: boolean,
  ): Promise<void>;
}

/** The interface for the node, which also maintains it. */
export interface NodeImages extends ImageExchange {
  /** Serves images to other nodes until the scope ends. */
  serve(scope: AbortSignal): Promise<void>;
  /** Calls `onChange` after each change of the engine's images, and when some may have been missed. Ends with the scope. */
  watch(onChange: () => void, scope: AbortSignal): Promise<void>;
  /** Removes the cached layers. */
  close(): Promise<void>;
}
