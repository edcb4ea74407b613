import type { CleanupAsk } from '../../bus/image-bodies.ts';
import { errorText } from '../../domain/errors.ts';
import type { InspectedImage } from '../../domain/images/offer.ts';
import { hasStatus } from '../../engine/docker-errors.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import type { Report } from '../../lib/report.ts';
import { spaceOf } from '../disk-space.ts';
import { engineRootDir } from '../engine-root.ts';
import {
  createdAtOf,
  inspectImage,
  keyOf,
  type ListedImage,
  listImages,
  variantsOf,
} from './engine-image.ts';

type Engine = Pick<EngineClient, 'send' | 'json'>;

/** An image that was just built, tagged or loaded may be about to be deployed, ms. */
const graceMs = 600_000;

/** Removes unused images from a full disk, the oldest first. */
export class ImageCleanup {
  readonly #engine: Engine;
  readonly #report: Report;
  readonly #wallNow: () => number;
  /** When each image appeared; 0 for those of the first check. */
  #seenAt: ReadonlyMap<string, number> | undefined;

  constructor(engine: Engine, report: Report, wallNow = Date.now) {
    this.#engine = engine;
    this.#report = report;
    this.#wallNow = wallNow;
  }

  /** Resolves with the ID of the removed image, if any. After an error it removes nothing. */
  async removeOne({ cleanup: percent, keep }: CleanupAsk): Promise<readonly string[]> {
    try {
      const images = await this.#list();
      const { free, size } = await spaceOf(await engineRootDir(this.#engine));
      if (100 * (1 - free / size) < percent) return [];
      const used = await this.#used(keep.references);
      for (const { Id } of images.toSorted((a, b) => a.Created - b.Created)) {
        const image = used.has(Id) ? undefined : await inspectImage(this.#engine, Id);
        if (image && !(await this.#isKept(image, keep.keys)) && (await this.#remove(image)))
          return [Id];
      }
    } catch (error) {
      this.#report('image_cleanup_failed', { error: errorText(error) }, 'warn');
    }
    return [];
  }

  async #list(): Promise<readonly ListedImage[]> {
    const images = await listImages(this.#engine);
    const before = this.#seenAt;
    this.#seenAt = new Map(
      images.map(({ Id }) => [Id, before ? (before.get(Id) ?? this.#wallNow()) : 0]),
    );
    return images;
  }

  /** IDs of the images behind these references, and of those of all containers. */
  async #used(references: readonly string[]): Promise<ReadonlySet<string | undefined>> {
    const containers = (await this.#engine.send({
      path: '/containers/json',
      query: { all: 1 },
    })) as readonly { readonly ImageID: string }[];
    const used = new Set<string | undefined>(containers.map(({ ImageID }) => ImageID));
    for (const reference of references) used.add((await inspectImage(this.#engine, reference))?.Id);
    return used;
  }

  async #isKept(image: InspectedImage, keys: readonly string[]): Promise<boolean> {
    const taggedAt = Date.parse(image.Metadata?.LastTagTime ?? '') || 0;
    const newest = Math.max(createdAtOf(image), taggedAt, this.#seenAt?.get(image.Id) ?? 0);
    if (this.#wallNow() - newest < graceMs) return true;
    return (await variantsOf(this.#engine, image)).some((one) => keys.includes(keyOf(one)));
  }

  async #remove({ Id, RepoTags }: InspectedImage): Promise<boolean> {
    try {
      // `force` is for several tags; an untagged parent may be a pinned build, and gets its own check
      await this.#engine.send({
        method: 'DELETE',
        path: `/images/${Id}`,
        query: { force: 1, noprune: 1 },
      });
      this.#report('image_removed', { image: Id, names: RepoTags });
      return true;
    } catch (error) {
      if (hasStatus(error, 409) || hasStatus(error, 404)) return false;
      throw error;
    }
  }
}
