import { shortImageName } from '../../spec/image.ts';
import type { ImageRecord } from './removable.ts';

/** Returns an image's origin. Versions before 0.6 record none for a deploy's build, but its tag ends with the start of its ID. */
const originOf = ({ origin, name, id }: ImageRecord): ImageRecord['origin'] =>
  origin ?? (name.endsWith(id.replace('sha256:', '').slice(0, 12)) ? 'swarm' : undefined);

/**
 * Where a node's images come from, as far as natswarm has seen it. The containerd store cannot tell: it shows a digest for every image, and
 * BuildKit marks a local image as a registry's once another build uses it as its base.
 */
export class ImageOrigins {
  readonly #records: readonly ImageRecord[];

  constructor(records: readonly ImageRecord[]) {
    this.#records = records;
  }

  /** Reports whether a task has pulled the image that currently has this name. */
  wasPulled(id: string, name: string): boolean {
    return this.#has('registry', id, name);
  }

  /**
   * Reports whether a deploy has built the image, or another node has sent it.
   * @param name If given, natswarm must have created this tag. The image's other tags may be a registry's, if it was pushed.
   */
  isOfSwarm(id: string, name?: string): boolean {
    return this.#has('swarm', id, name);
  }

  #has(origin: ImageRecord['origin'], id: string, name: string | undefined): boolean {
    return this.#records.some(
      (one) =>
        one.id === id &&
        originOf(one) === origin &&
        (name === undefined || one.name === shortImageName(name)),
    );
  }
}
