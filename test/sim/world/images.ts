import { abortedError, EngineError } from '../../../actors/agent/ports/executor.ts';
import type {
  ImageExchange,
  ImageProgress,
  LocatedImage,
} from '../../../actors/agent/ports/images.ts';
import type {
  ImageOffer,
  ImageSource,
  PinnedImage,
} from '../../../domain/orchestration/images/offer.ts';
import type { Task } from '../../../domain/model/objects.ts';
import type { LocalImage } from '../../../domain/model/spec.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Random } from '../../../simulation/random.ts';

/** The name of an image that somebody builds on a node, and that no registry has. */
export const builtImage = 'steady:built';
export const isBuilt = (image: string): boolean => image.endsWith(':built');

interface Image {
  readonly key: string;
  readonly createdAt: number;
}
const platform = { architecture: 'x86_64', os: 'linux' } as const;
const idOf = ({ key }: Image): string => `sha256:${key}`;
/** Nodes give each other images piece by piece: from another one where the first is gone. */
const triesMax = 5;
const retryMs = 1_000;

export interface SimImagesPorts {
  readonly clock: Clock;
  readonly random: Random;
  /** The images of another host, while it can give them. */
  readonly of: (nodeId: string) => SimImages | undefined;
}

/** The built images that one host's engine has, by their names. They outlive the daemon. */
export class SimImages implements ImageExchange {
  readonly #ports: SimImagesPorts;
  readonly #images = new Map<string, Image>();
  /** By key, also those that have lost their name. */
  readonly #builds = new Map<string, Image>();
  /** The keys of the images that containers were made of, by task. */
  readonly used = new Map<string, string>();

  constructor(ports: SimImagesPorts) {
    this.#ports = ports;
  }

  /** A new image takes the name of the one before. */
  build(name: string): LocalImage {
    const key = Array.from({ length: 64 }, () => this.#ports.random.int(0, 15).toString(16));
    const image = { key: key.join(''), createdAt: Math.round(this.#ports.clock.now()) };
    this.#images.set(name, image);
    this.#builds.set(image.key, image);
    return { platform: 'linux/amd64', key: image.key, id: idOf(image) };
  }

  /** A container is made of the image with this ID, or else of the one that has the name now. */
  use({ id, spec }: Pick<Task, 'id' | 'spec'>, imageId?: string): void {
    const key = imageId?.slice('sha256:'.length) ?? this.keyOf(spec.ContainerSpec.Image);
    if (key !== undefined) this.used.set(id, key);
  }

  keyOf(name: string): string | undefined {
    return this.#images.get(name)?.key;
  }

  list(): Promise<readonly []> {
    return Promise.resolve([]);
  }
  names(): ReturnType<ImageExchange['names']> {
    return Promise.resolve([...this.#images].map(([name, image]) => ({ name, id: idOf(image) })));
  }
  fetched(): Promise<readonly []> {
    return Promise.resolve([]);
  }
  remove(): Promise<void> {
    return Promise.resolve();
  }

  has(name: string, key: string): Promise<boolean> {
    return Promise.resolve(this.keyOf(name) === key);
  }

  async locate(name: string, pins: readonly PinnedImage[]): Promise<LocatedImage | undefined> {
    const image = this.#pinned(pins);
    return image && { id: idOf(image), hasName: this.keyOf(name) === image.key };
  }

  async offers(name: string, pins: readonly PinnedImage[]): Promise<readonly ImageOffer[]> {
    const image = this.#pinned(pins) ?? this.#images.get(name);
    return image ? [{ ...image, id: idOf(image), platform, port: 1, ticket: image.key }] : [];
  }

  #pinned(pins: readonly PinnedImage[]): Image | undefined {
    return pins.flatMap(({ key }) => this.#builds.get(key) ?? [])[0];
  }

  async fetch(
    name: string,
    sources: () => Promise<readonly ImageSource[]>,
    onProgress: (progress: ImageProgress) => void,
    scope: AbortSignal,
  ): Promise<void> {
    for (let tries = 0; tries < triesMax; tries++) {
      for (const source of await sources()) {
        onProgress({ from: [source.name], percent: 50 });
        await this.#pause(this.#ports.random.pick([50, 500, 3_000]));
        if (scope.aborted) throw abortedError();
        const other = this.#ports.of(source.nodeId);
        const image = other && other.#builds.get(source.key);
        if (image === undefined) continue;
        this.#builds.set(image.key, image);
        this.#images.set(name, image);
        return;
      }
      await this.#pause(retryMs);
    }
    throw new EngineError(`no node gives ${name}`, false);
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#ports.clock.setTimeout(resolve, ms));
  }
}
