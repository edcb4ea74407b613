import { sourcesRequestFrom } from '../../../../bus/image-bodies.ts';
import type { BusMessage } from '../../../../bus/ports.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { respond } from '../../../../bus/wire-fault.ts';
import { assignmentOf } from '../../../../domain/orchestration/sessions/assignments.ts';
import { Fault } from '../../../../domain/common/errors.ts';
import { sourcesOfBestImage } from '../../../../domain/orchestration/images/offer.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { isTerminal } from '../../../../domain/common/task-state.ts';
import { ImageSearch } from '../../remote/image-search.ts';
import type { TermPorts } from '../ports.ts';

/** Responds to a node with the other nodes that can serve the image of one of its tasks. A node learns nothing about other images. */
export class ImageSources {
  readonly #replica: Pick<TermPorts['replica'], 'store'>;
  readonly #search: ImageSearch;

  constructor({ bus, clock, replica }: Pick<TermPorts, 'bus' | 'clock' | 'replica'>) {
    this.#replica = replica;
    this.#search = new ImageSearch({ bus, clock });
  }

  handle({ subject, body, reply }: BusMessage): Promise<void> {
    return respond(reply, async () => {
      const { store } = this.#replica;
      const nodeId = subjects.agentOf(subject);
      const taskId = sourcesRequestFrom(body);
      if (taskId === undefined) throw new Fault('InvalidArgument', 'malformed question');
      const task = assignmentOf(store, nodeId, taskId);
      if (task === undefined || isTerminal(task.status.state))
        throw new Fault('NotFound', `task ${taskId} not found`);
      const { Image, LocalImages } = task.spec.ContainerSpec;
      const { sources: found, silent } = await this.#search.find(store, Image, LocalImages);
      const platform = store.node(nodeId)?.description?.platform;
      const others = found.filter((source) => source.nodeId !== nodeId);
      const sources = sourcesOfBestImage(others, platform, LocalImages).slice(
        0,
        limits.imageSourcesMax,
      );
      if (sources.length === 0 && silent.length > 0)
        throw new Fault('Unavailable', `node ${silent[0]} did not respond`);
      return { sources };
    });
  }
}
