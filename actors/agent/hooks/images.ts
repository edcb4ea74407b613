import { sourcesReplyFrom } from '../../../bus/image-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import { errorText } from '../../../domain/common/errors.ts';
import {
  type ImageSource,
  onlyPinned,
  type PinnedImage,
  platformName,
} from '../../../domain/orchestration/images/offer.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { dispatchLabels } from '../../../domain/spec/job-template.ts';
import { backoffMs } from '../../../lib/async.ts';
import { pause } from '../../../lib/clock.ts';
import { abortedError, EngineError } from '../ports/executor.ts';
import { fetchErrorText, fetchFailure, type FetchResult } from '../ports/fetch-result.ts';
import type { PullingHost, TaskHook } from '../ports/hooks.ts';
import type { ImageExchange, ImageProgress, LocatedImage } from '../ports/images.ts';
import type { WaitingPorts } from '../uplink.ts';

/** Timeout of a request to the leader, which queries all nodes, ms. */
const requestTimeoutMs = 10_000;
/** Minimum interval between progress reports, ms. Each one becomes a record in the state log. */
const noteEveryMs = 2_000;
const retry = { firstMs: 500, maxMs: 5_000 } as const;
/** Maximum number of searches for an image that is not pinned. Searches without a leader do not count. */
const searchesMax = 4;

/** Fetches images that no registry serves from other nodes. A "pin" is the image ID that a service has recorded for a local build. */
export class ImagesHook implements TaskHook {
  readonly #ports: WaitingPorts;
  readonly #images: ImageExchange;

  constructor(ports: WaitingPorts, images: ImageExchange) {
    this.#ports = ports;
    this.#images = images;
  }

  /** Fetches the task's image by name from other nodes. Called when no registry has served it. */
  async image(task: Task, scope: AbortSignal): Promise<FetchResult> {
    // only registries know images by digest
    if (task.spec.ContainerSpec.Image.includes('@')) return 'not-found';
    const wait = this.#waiter(task, scope);
    for (let tries = 1; ; tries += Number(this.#ports.hasSession())) {
      const { sources, error } = await this.#search(task, []);
      if (sources.length > 0) return this.#fetch(task, sources, scope);
      if (error === undefined) return 'not-found';
      if (tries === searchesMax) return { error: `other nodes could not be searched: ${error}` };
      await wait(error);
    }
  }

  /**
   * Gets the task's pinned build. Resolves with undefined if the image should be looked up by name instead, as when the service has no
   * pin for this node's platform. Otherwise each attempt goes through these steps:
   * - If this engine has the build, it is the result.
   * - If the leader cannot be queried for nodes that have the build, the attempt is repeated after a pause.
   * - If the build can be fetched from other nodes, it is the result.
   * - If the registry serves the image, the result is undefined.
   * - If a node has the build but the transfer has failed, the task fails. If no node has the build, the attempt is repeated after a pause.
   */
  async pinnedImage(
    task: Task,
    { node, pull }: PullingHost,
    scope: AbortSignal,
  ): Promise<LocatedImage | undefined> {
    const { Image: image, LocalImages: allPins = [] } = task.spec.ContainerSpec;
    const ownPlatform = platformName({
      os: node.Platform.OS,
      architecture: node.Platform.Architecture,
    });
    const pins = allPins.filter(({ platform }) => platform === ownPlatform);
    if (pins[0] === undefined) return undefined;
    const remedy =
      task.serviceLabels[dispatchLabels.template] === undefined
        ? '"docker service update --force" pins the newest'
        : 'see "natswarm doctor"';
    // The slice is Docker's short image ID: 12 digits after `sha256:`.
    const buildMissingMessage = `no node has the pinned build ${pins[0].id.slice(7, 19)} (${remedy})`;
    const wait = this.#waiter(task, scope);
    for (;;) {
      const located = await this.#images.locate(image, pins);
      if (located !== undefined) return located;
      const { sources, error } = await this.#search(task, pins);
      if (error !== undefined) {
        await wait(error);
        continue;
      }
      const isBuildMissing = sources.length === 0;
      const transfer = isBuildMissing
        ? { error: buildMissingMessage }
        : await this.#fetch(task, sources, scope);
      const fetched = transfer === 'fetched' ? await this.#images.locate(image, pins) : undefined;
      if (fetched !== undefined) return fetched;
      // Nodes do not serve images that came from a registry, so the registry may still have this one.
      const pulled = await pull();
      if (pulled === 'fetched') return undefined;
      const failure =
        transfer === 'fetched' ? 'a node sent another image' : fetchErrorText(transfer);
      const reason = `${failure}; the registry: ${fetchErrorText(pulled)}`;
      // after a failed transfer the task may do better on another node
      if (!isBuildMissing) throw new EngineError(`cannot get ${image}: ${reason}`, false);
      await wait(reason, 'build-missing');
    }
  }

  /** Returns a function that pauses before the next attempt. The function shows each new reason for waiting in the task's status. */
  #waiter(
    task: Task,
    scope: AbortSignal,
  ): (reason: string, code?: 'build-missing') => Promise<void> {
    const { clock, note } = this.#ports;
    let shown = '';
    let tries = 0;
    return async (reason, code) => {
      if (reason !== shown)
        note(task.id, `waiting for ${task.spec.ContainerSpec.Image}: ${reason}`, code);
      shown = reason;
      await pause(clock, backoffMs(retry, tries++), scope);
      if (scope.aborted) throw abortedError();
    };
  }

  /** Fetches the task's image from other nodes. */
  async #fetch(
    task: Task,
    initialSources: readonly ImageSource[],
    scope: AbortSignal,
  ): Promise<FetchResult> {
    const { clock, note } = this.#ports;
    const { Image: image } = task.spec.ContainerSpec;
    let latestSources = initialSources;
    // The transfer refreshes its source nodes periodically. A new source must have the same build as one of `initialSources`.
    const sources = async (): Promise<readonly ImageSource[]> => {
      const found = await this.#search(task, initialSources);
      if (found.sources.length > 0) latestSources = found.sources;
      return latestSources;
    };
    let notedAt = Number.NEGATIVE_INFINITY;
    const onProgress = ({ from, percent }: ImageProgress): void => {
      const now = clock.now();
      if (scope.aborted || now - notedAt < noteEveryMs) return;
      notedAt = now;
      // no node sends yet while the source prepares its archive
      const senders = from.length > 0 ? ` from ${from.join(', ')}` : '';
      note(task.id, `fetching ${image}${senders}, ${percent} %`);
    };
    try {
      await this.#images.fetch(image, sources, onProgress, scope);
      return 'fetched';
    } catch (error) {
      if (scope.aborted) throw abortedError();
      return fetchFailure(errorText(error));
    }
  }

  /** Queries the leader for nodes that have the task's image, limited to `pins` if there are any. `error` is set if the query failed. */
  async #search(
    task: Task,
    pins: readonly PinnedImage[],
  ): Promise<{ readonly sources: readonly ImageSource[]; readonly error?: string }> {
    const { bus, nodeId } = this.#ports;
    const reply = await bus
      .request(subjects.agent(nodeId, 'image'), { taskId: task.id }, requestTimeoutMs)
      .then(sourcesReplyFrom, () => undefined);
    if (reply?.ok !== true)
      return { sources: [], error: reply?.error.message ?? 'no manager responded' };
    return { sources: onlyPinned(reply.sources, pins) };
  }
}
