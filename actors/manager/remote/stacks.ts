// Managers' requests to nodes about the volumes and builds of one stack, for `natswarm stack rm --volumes`.

import { type BuildsRequest, buildsFrom, type StackBuilds } from '../../../bus/image-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import { compact } from '../../../domain/common/compact.ts';
import { Fault } from '../../../domain/common/errors.ts';
import type { CopyReport } from '../../../domain/volumes/removal/stack-volumes.ts';
import { requestStorage, type StorageBus } from './storage.ts';

/** A node may have to inspect each of its images, or to remove a large one, ms. */
const buildsTimeoutMs = { list: 20_000, remove: 60_000 } as const;
/** A node with thousands of volumes needs a while to list them, ms. */
const volumesTimeoutMs = 10_000;

/** The requests about a stack that a manager can send to one node. Each rejects if the node refuses or does not respond. */
export class StackNode {
  readonly #bus: StorageBus;
  readonly #nodeId: string;

  constructor(bus: StorageBus, nodeId: string) {
    this.#bus = bus;
    this.#nodeId = nodeId;
  }

  /** Resolves with the creators of the node's volumes, by the volumes' names. */
  async creators(): Promise<ReadonlyMap<string, string>> {
    const request = { ask: 'creators' } as const;
    const reply = await requestStorage(this.#bus, this.#nodeId, request, volumesTimeoutMs);
    return new Map(reply.creators);
  }

  /** Resolves with a report on each of these Docker volumes, in their order. */
  async inspect(names: readonly string[]): Promise<readonly CopyReport[]> {
    if (names.length === 0) return [];
    const nodeId = this.#nodeId;
    const request = { ask: 'measure', volumes: [...names] } as const;
    const { sizes, contents } = await requestStorage(this.#bus, nodeId, request, volumesTimeoutMs);
    return names.map((name, i) => {
      const { dataId, creator } = contents?.[i] ?? {};
      return compact({ nodeId, name, size: sizes[i] ?? 'unknown', dataId, creator });
    });
  }

  /** Lists or removes a stack's builds. */
  async builds(request: BuildsRequest): Promise<StackBuilds> {
    const subject = subjects.node(this.#nodeId, 'image');
    const timeoutMs = buildsTimeoutMs[request.removeOlderThanMs === undefined ? 'list' : 'remove'];
    const reply = buildsFrom(await this.#bus.request(subject, request, timeoutMs));
    if (reply === undefined) throw new Fault('Unavailable', 'the node could not list its builds');
    return reply;
  }
}
