import { sourcesReplyFrom } from '../../../bus/image-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import { errorText } from '../../../domain/errors.ts';
import type { ImageSource } from '../../../domain/images/offer.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { abortedError, EngineError } from '../ports/executor.ts';
import type { TaskHook } from '../ports/hooks.ts';
import type { ImageExchange, ImageProgress } from '../ports/images.ts';
import type { RequestPorts } from '../uplink.ts';

interface ImagesHookPorts extends RequestPorts {
  readonly note: (taskId: string, message: string) => void;
}

/** Timeout of a request to the leader, which asks all nodes, ms. */
const answerMs = 10_000;
/** Each message is a record in the log of the state: shortest time between two, ms. */
const noteEveryMs = 2_000;

/** Gets images that no registry gives from other nodes of the cluster. */
export class ImagesHook implements TaskHook {
  readonly #ports: ImagesHookPorts;
  readonly #images: ImageExchange;

  constructor(ports: ImagesHookPorts, images: ImageExchange) {
    this.#ports = ports;
    this.#images = images;
  }

  image(task: Task, scope: AbortSignal): Promise<string | undefined> {
    return this.#fetch(task, () => this.#sourcesFor(task.id), false, scope);
  }

  /** Without a node that has the image that is meant, the engine's own one is used. */
  async imageMeant(task: Task, scope: AbortSignal): Promise<void> {
    const { Image: image, LocalImages: meant = [] } = task.spec.ContainerSpec;
    for (const { key } of meant) if (await this.#images.has(image, key)) return;
    if (meant.length === 0) return;
    const isMeant = ({ key }: ImageSource): boolean => meant.some((one) => one.key === key);
    const sources = async () => (await this.#sourcesFor(task.id)).filter(isMeant);
    const failure = await this.#fetch(task, sources, true, scope);
    if (failure)
      throw new EngineError(
        `this node has another ${image} than the service means: ${failure}`,
        false,
      );
  }

  async #fetch(
    task: Task,
    sources: () => Promise<readonly ImageSource[]>,
    isNewer: boolean,
    scope: AbortSignal,
  ): Promise<string | undefined> {
    const { clock, note } = this.#ports;
    const { Image: image } = task.spec.ContainerSpec;
    // only registries know images by digest
    if (image.includes('@')) return '';
    if ((await sources()).length === 0) return '';
    let notedAt = Number.NEGATIVE_INFINITY;
    const onProgress = ({ from, percent }: ImageProgress): void => {
      const now = clock.now();
      if (scope.aborted || now - notedAt < noteEveryMs) return;
      notedAt = now;
      note(task.id, `fetching ${image} from ${from.join(', ')}, ${percent} %`);
    };
    try {
      await this.#images.fetch(image, sources, onProgress, scope, isNewer);
      return undefined;
    } catch (error) {
      if (scope.aborted) throw abortedError();
      return errorText(error);
    }
  }

  /** Resolves with an empty list without a leader, or if it runs an older version. */
  async #sourcesFor(taskId: string): Promise<readonly ImageSource[]> {
    const { bus, nodeId } = this.#ports;
    const answer = await bus
      .request(subjects.agent(nodeId, 'image'), { taskId }, answerMs)
      .catch(() => undefined);
    const reply = sourcesReplyFrom(answer);
    return reply?.ok === true ? reply.sources : [];
  }
}
