import { offerFrom } from '../../../bus/image-bodies.ts';
import type { Bus } from '../../../bus/ports.ts';
import { subjects } from '../../../bus/subjects.ts';
import { imagesLevel, levelOf } from '../../../domain/format/levels.ts';
import type { ImageSource } from '../../../domain/images/offer.ts';
import { limits } from '../../../domain/limits.ts';
import type { Node } from '../../../domain/model/objects.ts';
import type { View } from '../../../domain/store/view.ts';
import type { Clock } from '../../../lib/clock.ts';
import { askNodes, type Patience } from './ask-nodes.ts';

export interface ImageSearchPorts {
  readonly bus: Pick<Bus, 'request'>;
  readonly clock: Clock;
}

/** The nodes that can give images to others. */
export const nodesWithImages = (view: Pick<View, 'list'>): readonly Node[] =>
  [...view.list('node')].filter(
    ({ status, description }) => status.state === 'ready' && levelOf(description) >= imagesLevel,
  );

/** Asks these nodes for an image. Resolves with those that can give it, as far as they answered in time (`askNodes`). Never rejects. */
export function findImage(
  { bus, clock }: ImageSearchPorts,
  nodes: readonly Node[],
  image: string,
  patience: Patience = {},
): Promise<readonly ImageSource[]> {
  const sourceAt = async (node: Node): Promise<ImageSource | undefined> => {
    const answer = await bus
      .request(subjects.node(node.id, 'image'), { image }, limits.imageSearchMs / 2)
      .catch(() => undefined);
    const offer = offerFrom(answer);
    const name = node.description?.hostname ?? node.id;
    return offer && { ...offer, nodeId: node.id, name, addr: node.status.addr };
  };
  return askNodes(clock, nodes, sourceAt, patience);
}

interface Search {
  readonly beganAt: number;
  readonly sources: Promise<readonly ImageSource[]>;
}

/** Searches of all nodes for one image within a short time are one. */
export class ImageSearch {
  readonly #ports: ImageSearchPorts;
  /** By image, oldest first. */
  readonly #searches = new Map<string, Search>();

  constructor(ports: ImageSearchPorts) {
    this.#ports = ports;
  }

  find(view: Pick<View, 'list'>, image: string): Promise<readonly ImageSource[]> {
    const beganAt = this.#ports.clock.now();
    const known = this.#searches.get(image);
    if (known !== undefined && beganAt - known.beganAt < limits.imageSourcesKnownMs)
      return known.sources;
    const sources = findImage(this.#ports, nodesWithImages(view), image);
    this.#searches.delete(image);
    this.#searches.set(image, { beganAt, sources });
    const [oldest] = this.#searches.keys();
    if (this.#searches.size > limits.imagesSoughtMax && oldest !== undefined)
      this.#searches.delete(oldest);
    return sources;
  }
}
