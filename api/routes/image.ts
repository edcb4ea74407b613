import type { ImagesOfNode } from '../../actors/manager/remote/images.ts';
import { pinsFrom } from '../../bus/image-bodies.ts';
import type { View } from '../../domain/store/view.ts';
import { readJson } from '../http/body.ts';
import { type Deps, okList, type RouteReply, type Routes } from '../call.ts';
import { HttpError } from '../http/errors.ts';
import { tooOld } from '../older-node.ts';
import { getNode } from '../resolve.ts';

interface Asked {
  readonly Image?: string;
  /** IDs or hostnames; an empty list means all nodes. */
  readonly Nodes?: readonly string[];
  /** The `Pin`s of the previous response. */
  readonly Pins?: unknown;
  /** Only lists what would be removed. */
  readonly DryRun?: boolean;
}

/** Images of the nodes' engines (docs/images.md); natswarm's own, not Docker's. */
export const imageRoutes = ({ swarm }: Deps): Routes => ({
  'GET /natswarm/images': async () => {
    const view = await swarm.read();
    return listed(view, await swarm.images(readyNodes(view)));
  },
  'POST /natswarm/images/prune': async ({ req }) => {
    const { Nodes = [], DryRun = false } = (await readJson(req)) as Asked;
    const view = await swarm.read();
    return listed(view, await swarm.pruneImages(nodesOf(view, Nodes), DryRun === true));
  },
  'POST /natswarm/images/push': async ({ req }) => {
    const { Image, Nodes = [], Pins = [] } = (await readJson(req)) as Asked;
    if (typeof Image !== 'string' || Image === '')
      throw new HttpError(400, '"Image" must be the name of an image');
    const pins = pinsFrom(Pins);
    if (pins === undefined)
      throw new HttpError(400, '"Pins" must be a list of the pins of a response');
    const view = await swarm.read();
    return okList(
      await swarm.pushImage(Image, nodesOf(view, Nodes), pins),
      ({ nodeId, error, ...push }) => ({
        ...namesOf(view, nodeId),
        State: push.state,
        Percent: push.percent,
        From: push.from,
        Pin: push.pin,
        Temporary: tooOld(view, nodeId, 'images') === undefined ? push.isTemporary : undefined,
        ...(error !== undefined && { Error: tooOld(view, nodeId, 'images') ?? error }),
      }),
    );
  },
});

const listed = (view: View, found: readonly ImagesOfNode[]): RouteReply =>
  okList(found, ({ nodeId, images, left, error }) => ({
    ...namesOf(view, nodeId),
    Images: images.map(({ name, id, bytes, createdAt }) => ({
      Name: name,
      ID: id,
      Size: bytes,
      Created: Math.floor(createdAt / 1_000),
    })),
    More: left,
    ...(error !== undefined && { Error: tooOld(view, nodeId, 'images') ?? error }),
  }));

function nodesOf(view: View, given: unknown): readonly string[] {
  if (!Array.isArray(given) || !given.every((node) => typeof node === 'string'))
    throw new HttpError(400, '"Nodes" must be a list of IDs or hostnames');
  return given.length > 0 ? given.map((node) => getNode(view, node).id) : readyNodes(view);
}

const readyNodes = (view: View): readonly string[] =>
  [...view.list('node')].filter(({ status }) => status.state === 'ready').map(({ id }) => id);

const namesOf = (view: View, nodeId: string): object => ({
  NodeID: nodeId,
  Hostname: view.node(nodeId)?.description?.hostname ?? '',
});
