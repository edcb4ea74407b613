import type { StoredList } from '../../actors/agent/ports/agent.ts';
import { EngineError } from '../../actors/agent/ports/executor.ts';
import type { CleanupAsk, ImageList } from '../../bus/image-bodies.ts';
import { errorText } from '../../domain/errors.ts';
import {
  currentRecord,
  type ImageRecord,
  ownReferences,
  referredToBy,
  tagsOf,
  withRecord,
} from '../../domain/images/removable.ts';
import { sameData } from '../../domain/same-data.ts';
import { shortImageName } from '../../domain/spec/image.ts';
import { hasStatus } from '../../engine/docker-errors.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { listContainers } from '../../engine/engine-containers.ts';
import { engineDirs } from '../../engine/engine-dirs.ts';
import type { Report } from '../../lib/report.ts';
import { spaceOf } from '../disk-space.ts';
import {
  inspectImage,
  keyOf,
  type ListedImage,
  listImages,
  removeImage,
  variantsOf,
} from '../../engine/engine-images.ts';

type Engine = Pick<EngineClient, 'send' | 'json'>;

/** An image that has just arrived may be about to be deployed, ms. */
const graceMs = 600_000;

/** Records the images that natswarm brings to this node, and removes them by the rule of `domain/images/removable.ts`. */
export class ImageCleanup {
  readonly #engine: Engine;
  readonly #records: StoredList<ImageRecord>;
  readonly #report: Report;
  readonly #wallNow: () => number;

  constructor(
    engine: Engine,
    records: StoredList<ImageRecord>,
    report: Report,
    wallNow = Date.now,
  ) {
    this.#engine = engine;
    this.#records = records;
    this.#report = report;
    this.#wallNow = wallNow;
  }

  /** Never throws: the task can start without the record. */
  record(image: string, id: string, replacedId: string | undefined, isPulled = false): void {
    const name = image.includes('@') ? '' : shortImageName(image);
    const added = {
      name,
      id,
      at: new Date(this.#wallNow()).toISOString(),
      ...(isPulled && { origin: 'registry' as const }),
    };
    try {
      this.#records.write(withRecord(this.#records.read(), added, replacedId));
    } catch (error) {
      this.#report('image_not_recorded', { image, error }, 'warn');
    }
  }

  /** Whether a task has pulled the image that has this name now. Never throws: without the records, it counts as local. */
  wasPulled(image: string, id: string): boolean {
    const name = shortImageName(image);
    try {
      return this.#records
        .read()
        .some((one) => one.origin === 'registry' && one.id === id && one.name === name);
    } catch {
      return false;
    }
  }

  /** Called before natswarm pulls or tags an image. Resolves with the function to call after its success. Neither rejects. */
  async trackPull(image: string, isPulled = false): Promise<() => Promise<void>> {
    const inspect = (): Promise<string | undefined> =>
      inspectImage(this.#engine, image).then((found) => found?.Id);
    const before = inspect();
    await Promise.allSettled([before]);
    return () =>
      Promise.all([inspect(), before]).then(
        ([id, replacedId]) =>
          id === undefined ? undefined : this.record(image, id, replacedId, isPulled),
        (error: unknown) => this.#report('image_not_recorded', { image, error }, 'warn'),
      );
  }

  /** Called when the engine's images change: a tag that was removed is the user's if it returns. Never rejects. */
  async forgetRemovedTags(): Promise<void> {
    try {
      const before = this.#records.read();
      if (before.length === 0) return;
      const tags = new Set((await listImages(this.#engine)).flatMap(tagsOf));
      this.#replace(
        before,
        before.map((one) => (tags.has(one.name) ? one : { ...one, name: '' })),
      );
    } catch {
      // the next change or prune tries again
    }
  }

  /**
   * What may be removed, the oldest first, with the space that its removal frees: only an image's last tag frees any.
   * @param keep absent from managers of earlier versions, which filter by tag and so get only tags
   */
  async removable(keep?: CleanupAsk['keep']): Promise<ImageList['images']> {
    const images = await this.#recordedImages();
    if (images.length === 0) return [];
    const containers = await listContainers(this.#engine, { all: true });
    const isUsed = referredToBy(keep?.references ?? []);
    const ofContainers = new Set(containers.map(({ ImageID }) => ImageID));
    const records = this.#records.read();
    const found: ImageList['images'][number][] = [];
    for (const image of images.toSorted((a, b) => a.Created - b.Created)) {
      const { Id: id, Size, SharedSize = 0, Created } = image;
      if (ofContainers.has(id) || isUsed(image)) continue;
      if (await this.#isPinned(id, keep?.keys ?? [])) continue;
      const own = ownReferences(records, image);
      const hasUserTag = tagsOf(image).some((tag) => !own.includes(tag));
      for (const name of own) {
        const bytes = !hasUserTag && name === own.at(-1) ? Size - Math.max(0, SharedSize) : 0;
        if (keep !== undefined || name !== id)
          found.push({ name, id, bytes, createdAt: Created * 1_000 });
      }
    }
    return found;
  }

  /** Removes a name that `removable` has listed, and the image with its last tag. Rejects if the engine refuses. */
  async remove(name: string): Promise<void> {
    const image = await inspectImage(this.#engine, name);
    if (image === undefined || !ownReferences(this.#records.read(), image).includes(name))
      throw new EngineError(`${name} was not pulled, fetched or built by natswarm`, false);
    await removeImage(this.#engine, name, { noprune: 1 });
    // a reference by digest may be left
    const rest = await inspectImage(this.#engine, image.Id);
    const isLeftOver = rest !== undefined && tagsOf(rest).length === 0;
    if (isLeftOver && name !== image.Id)
      await removeImage(this.#engine, image.Id, { noprune: 1 }).catch(ignoreRefusal);
    const left = isLeftOver ? await inspectImage(this.#engine, image.Id) : rest;
    this.#records.write(
      this.#records.read().flatMap((one) => (one.id === image.Id ? currentRecord(one, left) : one)),
    );
    this.#report('image_removed', { image: image.Id, names: name === image.Id ? [] : [name] });
  }

  /** Automatic cleanup. Resolves with the ID of the removed image, if any. After an error it removes nothing. */
  async removeOne({ cleanup: percent, keep }: CleanupAsk): Promise<readonly string[]> {
    try {
      const { free, size } = await spaceOf((await engineDirs(this.#engine)).images);
      if (100 * (1 - free / size) < percent) return [];
      for (const { name, id } of await this.removable(keep)) {
        if (this.#isNew(id)) continue;
        if (await this.remove(name).then(() => true, ignoreRefusal)) return [id];
      }
    } catch (error) {
      this.#report('image_cleanup_failed', { error: errorText(error) }, 'warn');
    }
    return [];
  }

  /** Also drops what is no longer true from the records. */
  async #recordedImages(): Promise<readonly ListedImage[]> {
    const before = this.#records.read();
    if (before.length === 0) return [];
    const listed = await listImages(this.#engine, { 'shared-size': 'true' });
    const byId = new Map(listed.map((image) => [image.Id, image]));
    const current = before.flatMap((one) => currentRecord(one, byId.get(one.id)));
    this.#replace(before, current);
    return listed.filter((image) => current.some(({ id }) => id === image.Id));
  }

  #replace(before: readonly ImageRecord[], current: readonly ImageRecord[]): void {
    // the engine's list may not have an image that was recorded meanwhile
    if (!sameData(before, current) && sameData(before, this.#records.read()))
      this.#records.write(current);
  }

  #isNew(image: string): boolean {
    return this.#records
      .read()
      .some(({ id, at = '' }) => id === image && this.#wallNow() - Date.parse(at) < graceMs);
  }

  /** A pinned build may have lost its name. */
  async #isPinned(id: string, keys: readonly string[]): Promise<boolean> {
    const image = keys.length === 0 ? undefined : await inspectImage(this.#engine, id);
    const variants = image === undefined ? [] : await variantsOf(this.#engine, image);
    return variants.some((one) => keys.includes(keyOf(one)));
  }
}

/** The image is in use, or gone. */
function ignoreRefusal(error: unknown): false {
  if (hasStatus(error, 409) || hasStatus(error, 404)) return false;
  throw error;
}
