import { shortImageName } from '../spec/image.ts';
import type { ImageRecord } from './removable.ts';

/**
 * Where a node's images come from, as far as natswarm has seen it. The containerd store cannot tell: it shows a digest for every image, and
 * BuildKit marks a local image as a registry's once another build uses it as its base.
 */
export class ImageOrigins {
  readonly #records: readonly ImageRecord[];

  constructor(records: readonly ImageRecord[]) {
    this.#records = records;
  }

  /** Whether a task has pulled the image that has this name now. */
  wasPulled(id: string, name: string): boolean {
    return this.#has('registry', id, name);
  }

  /**
   * Whether a deploy has built the image, or another node has sent it.
   * @param name requires that natswarm gave it this tag. Its other tags may be a registry's, if it was pushed
   */
  isOfSwarm(id: string, name?: string): boolean {
    return this.#has('swarm', id, name);
  }

  #has(origin: ImageRecord['origin'], id: string, name: string | undefined): boolean {
    return this.#records.some(
      (one) =>
        one.id === id &&
        one.origin === origin &&
        (name === undefined || one.name === shortImageName(name)),
    );
  }
}
