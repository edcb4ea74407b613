import type Docker from 'dockerode';
import { limits } from '../domain/common/limits.ts';
import { setNewest } from '../domain/common/maps.ts';
import { isPinned } from './docker-config.ts';
import { cleanTarget } from './volume-takeover.ts';

/** Reads the `VOLUME`s of images, which nearly every task needs. Only results for digests and IDs stay cached, because a tag may move. */
export class ImageVolumes {
  readonly #docker: Docker;
  /** Oldest first; at most `pullsRememberedMax`. */
  readonly #paths = new Map<string, Promise<readonly string[]>>();

  constructor(docker: Docker) {
    this.#docker = docker;
  }

  /** Resolves with the paths of the image's `VOLUME`s. Rejects if the engine lacks the image. */
  pathsOf(image: string): Promise<readonly string[]> {
    const known = this.#paths.get(image);
    if (known) return known;
    const paths = this.#inspect(image);
    setNewest(this.#paths, image, paths, limits.pullsRememberedMax);
    const forget = (): boolean => this.#paths.delete(image);
    paths.then(() => isPinned(image) || forget(), forget);
    return paths;
  }

  async #inspect(image: string): Promise<readonly string[]> {
    const { Config } = await this.#docker.getImage(image).inspect();
    return Object.keys(Config?.Volumes ?? {}).map(cleanTarget);
  }
}
