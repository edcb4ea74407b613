import type { StoredList } from '../../actors/agent/ports/agent.ts';
import { EngineError } from '../../actors/agent/ports/executor.ts';
import type { BuildsRequest, CleanupRequest, ImageList } from '../../bus/image-bodies.ts';
import { errorText } from '../../domain/common/errors.ts';
import {
  type BuildPeriod,
  isNameless,
  isOwnStep,
  orphanedSteps,
  stepsMax,
  stepsText,
  withoutRemoved,
} from '../../domain/orchestration/images/build-steps.ts';
import type { InspectedImage } from '../../domain/orchestration/images/offer.ts';
import { ImageOrigins } from '../../domain/orchestration/images/origins.ts';
import {
  currentRecord,
  type ImageRecord,
  ownReferences,
  referredToBy,
  tagsOf,
  withRecord,
} from '../../domain/orchestration/images/removable.ts';
import { buildReferences } from '../../domain/orchestration/images/stack-builds.ts';
import { stackOf } from '../../domain/spec/labels/stack.ts';
import { swarmLabels } from '../../engine/docker-config.ts';
import { sameData } from '../../domain/common/same-data.ts';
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
type UsageTest = (image: ListedImage) => Promise<boolean>;

/** How long a new image is exempt from automatic cleanup, because it may be about to be deployed. */
const graceMs = 600_000;

/**
 * Records the images that natswarm brings to this node, and removes them by the rule of `domain/orchestration/images/removable.ts`.
 * - A record notes an image that natswarm has pulled, fetched or built, and the tag that natswarm gave it. All else belongs to the user.
 * - A step is an untagged intermediate image that a build has left as an ancestor of the built image.
 * - `keep` lists the images that the cluster still needs: by name (`references`), and by content hash (`keys`) for pinned builds.
 */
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

  /**
   * Records that natswarm has brought an image to this node. It never throws, because the task can start without the record.
   * @param replacedId the image that had this name before
   * @param steps the IDs of the intermediate images of its build
   */
  record(
    image: string,
    id: string,
    replacedId: string | undefined,
    origin?: ImageRecord['origin'],
    steps: readonly string[] = [],
  ): void {
    // A record's name is the tag that natswarm has created, or '' for none. A pull by digest creates no tag.
    const name = image.includes('@') ? '' : shortImageName(image);
    const added = {
      name,
      id,
      at: new Date(this.#wallNow()).toISOString(),
      ...(origin && { origin }),
      ...(steps.length > 0 && { steps: stepsText(steps) }),
    };
    try {
      this.#records.write(withRecord(this.#records.read(), added, replacedId));
    } catch (error) {
      this.#report('image_not_recorded', { image, error }, 'warn');
    }
  }

  /** Returns the origins that this node has recorded. Never throws: without the records, all are unknown. */
  origins(): ImageOrigins {
    try {
      return new ImageOrigins(this.#records.read());
    } catch {
      return new ImageOrigins([]);
    }
  }

  /**
   * Prepares to record an image that natswarm is about to pull or tag. Resolves with a function that writes the record, to be called
   * after the pull or tag has succeeded. Neither this method nor that function rejects.
   * @param buildMs how long ago the image's build began
   */
  async trackPull(
    image: string,
    origin?: ImageRecord['origin'],
    buildMs = 0,
  ): Promise<() => Promise<void>> {
    const now = this.#wallNow();
    const before = inspectImage(this.#engine, image);
    await Promise.allSettled([before]);
    return async () => {
      try {
        const found = await inspectImage(this.#engine, image);
        if (found === undefined) return;
        const steps = await this.#stepsOf(found, { from: now - buildMs, to: now });
        this.record(image, found.Id, (await before)?.Id, origin, steps);
      } catch (error) {
        this.#report('image_not_recorded', { image, error }, 'warn');
      }
    };
  }

  /** Resolves with the IDs of the intermediate images that natswarm has built for an image, the nearest first. */
  async #stepsOf(image: InspectedImage, period: BuildPeriod): Promise<readonly string[]> {
    const records = this.#records.read();
    const steps: string[] = [];
    let parentId = image.Parent;
    while (parentId && steps.length < stepsMax) {
      const parent = await inspectImage(this.#engine, parentId);
      if (parent === undefined || !isOwnStep(records, parent, period)) break;
      steps.push(parentId);
      parentId = parent.Parent;
    }
    return steps;
  }

  /**
   * Drops removed tags from the records, so that a tag that is created again later counts as the user's tag. This method is called when
   * the engine's images change, and never rejects.
   */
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
   * Lists the removable image names, oldest image first, with the space that each removal frees. Only removing an image's last tag frees
   * space. Also updates the stored records, by dropping the images and tags that no longer exist.
   */
  async removable(keep: CleanupRequest['keep']): Promise<ImageList['images']> {
    const before = this.#records.read();
    if (before.length === 0) return [];
    const remaining = await this.#allImages();
    const records = before.flatMap((one) => currentRecord(one, remaining.get(one.id)));
    this.#replace(before, records);
    // this list omits intermediate images
    const images = await listImages(this.#engine, { 'shared-size': 'true' });
    const isUsed = await this.#usageTest(keep);
    const found: ImageList['images'][number][] = [];
    for (const image of images.toSorted((a, b) => a.Created - b.Created)) {
      const { Id: id, Created } = image;
      // natswarm may remove only the tags that it has created, or its own untagged image by ID. A user's tag keeps the image alive.
      const removableNames = ownReferences(records, image);
      if (removableNames.length === 0 || (await isUsed(image))) continue;
      const hasUserTag = tagsOf(image).some((tag) => !removableNames.includes(tag));
      const freed = hasUserTag ? 0 : await simulateRemoval(records, remaining, image, isUsed);
      for (const name of removableNames) {
        const bytes = name === removableNames.at(-1) ? freed : 0;
        found.push({ name, id, bytes, createdAt: Created * 1_000 });
      }
    }
    return found;
  }

  /**
   * Removes a name that `removable` has listed. If that was the image's last tag, the image and its build steps are removed too.
   * Rejects if the engine refuses.
   */
  async remove(name: string, keep: CleanupRequest['keep']): Promise<void> {
    const image = await inspectImage(this.#engine, name);
    if (image === undefined || !ownReferences(this.#records.read(), image).includes(name))
      throw new EngineError(`${name} was not pulled, fetched or built by natswarm`, false);
    await this.#removeName(name, image, keep);
  }

  /**
   * Removes a stack's unused builds if the request says so, and resolves with the names of those that are left. A build that only the
   * stack's own task containers use counts as left, because the agent is about to remove them.
   */
  async stackBuilds({
    buildsOf: stack,
    keep,
    removeOlderThanMs,
  }: BuildsRequest): Promise<readonly string[]> {
    const before = this.#wallNow() - (removeOlderThanMs ?? 0);
    const images = await listImages(this.#engine);
    const containers = await listContainers(this.#engine, { all: true });
    const foreign = containers.filter(
      ({ Labels }) => stackOf(Labels) !== stack || !Labels[swarmLabels.taskId],
    );
    const isUsed = await this.#usageTest(keep, foreign);
    const left: string[] = [];
    // The newest image goes first, because it may be built on an older one.
    for (const image of images.toSorted((a, b) => b.Created - a.Created)) {
      const names = buildReferences(this.#records.read(), image, stack, before);
      if (names.length === 0 || (await isUsed(image))) continue;
      const hasContainer = containers.some(({ ImageID }) => ImageID === image.Id);
      if (removeOlderThanMs === undefined || hasContainer) left.push(...names);
      else await this.#removeBuild(names, image.Id, keep);
    }
    return left;
  }

  /** Removes a build's names. The build stays if the engine refuses, for example because a user's image is built on it. */
  async #removeBuild(
    names: readonly string[],
    id: string,
    keep: CleanupRequest['keep'],
  ): Promise<void> {
    for (const name of names) {
      const image = await inspectImage(this.#engine, name);
      // Another deploy may have moved Compose's tag meanwhile.
      if (image?.Id === id) await this.#removeName(name, image, keep).catch(ignoreRefusal);
    }
  }

  async #removeName(
    name: string,
    image: InspectedImage,
    keep: CleanupRequest['keep'],
  ): Promise<void> {
    // `noprune` keeps the engine from deleting untagged parents, which may be the user's. `#removeSteps` removes natswarm's own.
    await removeImage(this.#engine, name, { noprune: 1 });
    // A reference by digest may keep the image alive after its last tag is gone. Such an image is removed by its ID.
    const afterUntagging = await inspectImage(this.#engine, image.Id);
    const isLeftOver = afterUntagging !== undefined && tagsOf(afterUntagging).length === 0;
    if (isLeftOver && name !== image.Id)
      await removeImage(this.#engine, image.Id, { noprune: 1 }).catch(ignoreRefusal);
    const survivor = isLeftOver ? await inspectImage(this.#engine, image.Id) : afterUntagging;
    this.#report('image_removed', { image: image.Id, names: name === image.Id ? [] : [name] });
    if (survivor === undefined) return this.#removeSteps(image, keep);
    this.#records.write(
      this.#records
        .read()
        .flatMap((one) => (one.id === image.Id ? currentRecord(one, survivor) : one)),
    );
  }

  /** Removes the unused build steps of a removed image, and updates the records. */
  async #removeSteps(image: InspectedImage, keep: CleanupRequest['keep']): Promise<void> {
    const records = this.#records.read();
    const removedIds = [image.Id];
    let parentId = image.Parent ?? '';
    try {
      if (parentId === '') return;
      const isUsed = await this.#usageTest(keep);
      for (const step of orphanedSteps(records, await this.#allImages(), parentId)) {
        if (await isUsed(step)) return;
        // a removal by ID would also remove a tag that was added meanwhile
        const current = await inspectImage(this.#engine, step.Id);
        if (current === undefined || !isNameless(current)) return;
        await removeImage(this.#engine, step.Id, { noprune: 1 });
        this.#report('image_removed', { image: step.Id, names: [] });
        removedIds.push(step.Id);
        parentId = step.ParentId ?? '';
      }
    } catch (error) {
      ignoreRefusal(error);
    } finally {
      this.#records.write(withoutRemoved(this.#records.read(), removedIds, parentId));
    }
  }

  /** Removes one image if disk usage has reached the cleanup threshold. Resolves with its ID, if any. After an error it removes nothing. */
  async removeOne({ cleanup: percent, keep }: CleanupRequest): Promise<readonly string[]> {
    try {
      const { free, size } = await spaceOf((await engineDirs(this.#engine)).images);
      if (100 * (1 - free / size) < percent) return [];
      for (const { name, id } of await this.removable(keep)) {
        if (this.#isNew(id)) continue;
        if (await this.remove(name, keep).then(() => true, ignoreRefusal)) return [id];
      }
    } catch (error) {
      this.#report('image_cleanup_failed', { error: errorText(error) }, 'warn');
    }
    return [];
  }

  /** Resolves with the engine's images by ID, including intermediate ones. */
  async #allImages(): Promise<Map<string, ListedImage>> {
    const listed = await listImages(this.#engine, { all: 'true' });
    return new Map(listed.map((image) => [image.Id, image]));
  }

  /** Resolves with a test of whether a container, a service or a release uses an image. `users` limits the containers that count. */
  async #usageTest(
    keep: CleanupRequest['keep'],
    users?: readonly { readonly ImageID: string }[],
  ): Promise<UsageTest> {
    const containers = users ?? (await listContainers(this.#engine, { all: true }));
    const ofContainers = new Set(containers.map(({ ImageID }) => ImageID));
    const isReferred = referredToBy(keep.references);
    return async (image) =>
      ofContainers.has(image.Id) || isReferred(image) || this.#isPinned(image.Id, keep.keys);
  }

  /** Writes the updated records, unless the stored ones have changed since `before` was read. */
  #replace(before: readonly ImageRecord[], current: readonly ImageRecord[]): void {
    // Otherwise the record of an image that has arrived meanwhile would be lost.
    if (!sameData(before, current) && sameData(before, this.#records.read()))
      this.#records.write(current);
  }

  #isNew(image: string): boolean {
    return this.#records
      .read()
      .some(({ id, at = '' }) => id === image && this.#wallNow() - Date.parse(at) < graceMs);
  }

  /** Reports whether an image is a pinned build. Content hashes (`keys`) are compared, because a newer build may have taken the name. */
  async #isPinned(id: string, keys: readonly string[]): Promise<boolean> {
    const image = keys.length === 0 ? undefined : await inspectImage(this.#engine, id);
    const variants = image === undefined ? [] : await variantsOf(this.#engine, image);
    return variants.some((one) => keys.includes(keyOf(one)));
  }
}

/** Applies the removal of an image and its build steps to `remaining`, and resolves with the bytes that it frees. */
async function simulateRemoval(
  records: readonly ImageRecord[],
  remaining: Map<string, ListedImage>,
  image: ListedImage,
  isUsed: UsageTest,
): Promise<number> {
  const { Id, Size, SharedSize = 0 } = image;
  // An image that another one was built on only loses its tags, so no space is freed.
  const isParent = [...remaining.values()].some(({ ParentId }) => ParentId === Id);
  if (isParent) {
    remaining.set(Id, { ...image, RepoTags: [], RepoDigests: [] });
    return 0;
  }
  remaining.delete(Id);
  let parentId = image.ParentId ?? '';
  if (parentId === '') return Size - Math.max(0, SharedSize);
  for (const step of orphanedSteps(records, remaining, parentId)) {
    if (await isUsed(step)) break;
    remaining.delete(step.Id);
    parentId = step.ParentId ?? '';
  }
  // An image's size includes its ancestors, so the nearest one that remains is subtracted.
  return Math.max(0, Size - (remaining.get(parentId)?.Size ?? 0));
}

/** Returns false if the engine refused a removal because the image is in use or gone, and rethrows any other error. */
function ignoreRefusal(error: unknown): false {
  if (hasStatus(error, 409) || hasStatus(error, 404)) return false;
  throw error;
}
