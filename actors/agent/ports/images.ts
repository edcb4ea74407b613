import type {
  BuildsRequest,
  CleanupRequest,
  ImageList,
  ImageNamesReply,
} from '../../../bus/image-bodies.ts';
import type {
  ImageOffer,
  ImageSource,
  PinnedImage,
} from '../../../domain/orchestration/images/offer.ts';

export interface ImageProgress {
  /** Names of the nodes that are sending the image. */
  readonly from: readonly string[];
  readonly percent: number;
}

export interface LocatedImage {
  readonly id: string;
  /** Whether the requested name refers to this image. A newer build may have taken it. */
  readonly hasName: boolean;
}

/** This node's images, and their transfer between nodes. A "pin" is the image ID that a service has recorded for a local build. */
export interface ImageExchange {
  /** Lists the engine's named images, or with `only`, the images that it has for those references. */
  list(only?: readonly string[]): Promise<ImageList['images']>;
  /** Lists the names and IDs of the images that other nodes can fetch from this one. */
  names(): Promise<ImageNamesReply['names']>;
  /** Lists the unused images that natswarm has pulled or fetched, each with the disk space that only it takes. */
  fetched(keep: CleanupRequest['keep']): Promise<ImageList['images']>;
  /** Untags an image that natswarm has pulled or fetched, and removes it if it has no other name. Rejects if a container uses it. */
  remove(image: string, keep: CleanupRequest['keep']): Promise<void>;
  /** Runs the image cleanup that the leader requests, and resolves with the IDs of the removed images. */
  cleanUp?(request: CleanupRequest): Promise<readonly string[]>;
  /** Removes a stack's unused builds if the request says so, and resolves with the names of those that are left. */
  stackBuilds?(request: BuildsRequest): Promise<readonly string[]>;
  /** Reports whether the name `image` refers to exactly the image `key` in the engine. */
  has(image: string, key: string): Promise<boolean>;
  /** Finds one of the pinned images in the engine, even if another build has taken its name; undefined if it has none. */
  locate(image: string, pins: readonly PinnedImage[]): Promise<LocatedImage | undefined>;
  /**
   * Returns the images that this node may serve to others, one for each platform: a pinned image, or else the one with this name.
   * @param isForFetch whether to include an image of unknown origin, whose fetch then reports why it is not sent
   */
  offers(
    image: string,
    pins: readonly PinnedImage[],
    isForFetch?: boolean,
  ): Promise<readonly ImageOffer[]>;
  /**
   * Fetches an image from other nodes into the engine. Rejects with an `EngineError`.
   * @param sources returns the nodes that currently have the image; called periodically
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

/** Adds the lifecycle methods that only the node itself calls. */
export interface NodeImages extends ImageExchange {
  /** Serves images to other nodes until the scope ends. */
  serve(scope: AbortSignal): Promise<void>;
  /** Calls `onChange` after each change of the engine's images, and when some may have been missed. Ends with the scope. */
  watch(onChange: () => void, scope: AbortSignal): Promise<void>;
  /** Removes the cached layers. */
  close(): Promise<void>;
}
