import {
  type ImageList,
  imageListFrom,
  type PushState,
  pushStateFrom,
  removedImagesFrom,
} from '../../../bus/image-bodies.ts';
import type { Bus } from '../../../bus/ports.ts';
import { subjects } from '../../../bus/subjects.ts';
import { wireFaultFrom } from '../../../bus/wire-fault.ts';
import { errorText, Fault } from '../../../domain/common/errors.ts';
import { imagesInUse, imagesToKeep } from '../../../domain/orchestration/images/in-use.ts';
import {
  onlyPinned,
  type PinnedImage,
  sourcesOfBestImage,
} from '../../../domain/orchestration/images/offer.ts';
import { limits } from '../../../domain/common/limits.ts';
import { plainFields } from '../../../domain/common/same-data.ts';
import type { View } from '../../../domain/store/view.ts';
import type { SearchResult } from './image-search.ts';
import { mapInBatches } from './trees.ts';

type Requests = Pick<Bus, 'request'>;

/** The images of one node, or an `error` if they are unknown. */
export interface ImagesOfNode extends ImageList {
  readonly nodeId: string;
  readonly error?: string;
}
export interface PushOfNode extends PushState {
  readonly nodeId: string;
  /** The build that is pushed. Callers pass it to the next `pushImage` call, so that the push continues with the same build. */
  readonly pin?: PinnedImage;
  /** Whether the failure may be temporary, because a node did not respond. */
  readonly isTemporary?: boolean;
}

const requestLimitMs = 5_000;
/** Timeout for finding unused images, for which a node may inspect each of its images, ms. */
const findLimitMs = 20_000;
/** Timeout for removing images, which takes a while for large ones, ms. */
const removeLimitMs = 60_000;

/** Lists the images of these nodes, in the order of the nodes. Never rejects. */
export const imagesOf = (
  bus: Requests,
  nodeIds: readonly string[],
  only?: readonly string[],
): Promise<readonly ImagesOfNode[]> =>
  listsOf(bus, nodeIds, { list: limits.imagesListedMax, ...(only && { only }) });

const listsOf = (
  bus: Requests,
  nodeIds: readonly string[],
  request: object,
  limitMs = requestLimitMs,
): Promise<readonly ImagesOfNode[]> =>
  mapInBatches(nodeIds, async (nodeId) => {
    const none = { nodeId, images: [], left: 0 };
    const response = await sendImageRequest(bus, nodeId, request, limitMs);
    if ('error' in response) return { ...none, error: response.error };
    const list = imageListFrom(response.body);
    return list === undefined
      ? { ...none, error: 'the node sent an invalid response' }
      : { nodeId, images: list.images, left: list.left };
  });

/**
 * Removes the unused images that natswarm has pulled or fetched on these nodes. Resolves with the removed images. A dry run resolves with
 * the images that would be removed. Never rejects.
 */
export async function pruneImages(
  bus: Requests,
  view: Pick<View, 'list'>,
  nodeIds: readonly string[],
  isDry: boolean,
): Promise<readonly ImagesOfNode[]> {
  const request = { fetched: limits.imagesListedMax, keep: imagesToKeep(view) };
  const found = await listsOf(bus, nodeIds, request, findLimitMs);
  // a service may have been created meanwhile
  const used = imagesInUse(view);
  return Promise.all(
    found.map(async ({ nodeId, images, ...rest }): Promise<ImagesOfNode> => {
      const unused = images.filter(({ name }) => !used.has(name));
      if (isDry || unused.length === 0) return { nodeId, ...rest, images: unused };
      const remove = unused.map(({ name }) => name);
      const response = await sendImageRequest(
        bus,
        nodeId,
        { remove, keep: imagesToKeep(view) },
        removeLimitMs,
      );
      if ('error' in response) return { nodeId, images: [], left: 0, error: response.error };
      const removed = removedImagesFrom(response.body);
      if (removed !== undefined)
        return { nodeId, ...rest, images: unused.filter(({ name }) => removed.includes(name)) };
      return { nodeId, images: [], left: 0, error: 'the node sent an invalid response' };
    }),
  );
}

/**
 * Has these nodes fetch an image from the nodes that have it, and returns their progress. Callers repeat the call until no node is
 * fetching. Throws a `Fault` in these cases:
 * - No build is chosen yet, and a node did not respond to the search. That node may have a newer build.
 * - A build is chosen, but no responding node has all of it.
 * - No node has the image.
 */
export async function pushImage(
  bus: Requests,
  view: Pick<View, 'node'>,
  image: string,
  { sources: offered, silent }: SearchResult,
  nodeIds: readonly string[],
  pins: readonly PinnedImage[] = [],
): Promise<readonly PushOfNode[]> {
  // `pins` are the builds that an earlier call has chosen. A source with `isPart` is itself still fetching the image.
  const found = onlyPinned(offered, pins);
  if (pins.length === 0 && silent.length > 0)
    throw new Fault(
      'Unavailable',
      `node ${silent[0]} did not respond, and may have a newer ${image}`,
    );
  if (pins.length > 0 && found.every(({ isPart }) => isPart === true))
    throw new Fault('Unavailable', `the node that sends ${image} did not respond`);
  if (found.length === 0)
    throw new Fault(
      'NotFound',
      `no locally built or loaded image "${image}" was found on any node; nodes pull registry images directly`,
    );
  return mapInBatches(nodeIds, async (nodeId): Promise<PushOfNode> => {
    const none = { nodeId, state: 'failed', percent: 0, from: [] } as const;
    const platform = view.node(nodeId)?.description?.platform;
    const fitting = sourcesOfBestImage(found, platform);
    const [first] = fitting;
    if (first === undefined) return { ...none, error: 'the image is for other platforms' };
    const pin = { id: first.id, key: first.key };
    // The node already has the complete image.
    if (fitting.some((source) => source.nodeId === nodeId && source.isPart !== true))
      return { ...none, pin, state: 'here', percent: 100 };
    const sources = fitting
      .filter((source) => source.nodeId !== nodeId)
      .slice(0, limits.imageSourcesMax);
    const response = await sendImageRequest(bus, nodeId, { push: image, sources });
    if ('error' in response) return { ...none, pin, error: response.error, isTemporary: true };
    const state = pushStateFrom(response.body);
    return state === undefined
      ? { ...none, error: 'the node sent an invalid response' }
      : { nodeId, pin, ...state };
  });
}

/** Sends an image request to a node. Resolves with the response's body, or with the error's text. */
async function sendImageRequest(
  bus: Requests,
  nodeId: string,
  request: object,
  limitMs = requestLimitMs,
): Promise<{ readonly body: unknown } | { readonly error: string }> {
  try {
    const response = await bus.request(subjects.node(nodeId, 'image'), request, limitMs);
    const fault = wireFaultFrom(plainFields(response)?.['error']);
    if (fault !== undefined) return { error: fault.message };
    return typeof response === 'string' ? { error: response } : { body: response };
  } catch (error) {
    return { error: `the node is not responding: ${errorText(error)}` };
  }
}
