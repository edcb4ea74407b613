import { imageIdentity } from '../images/in-use.ts';
import { limits } from '../limits.ts';
import { setNewest } from '../maps.ts';
import type { Task } from '../model/objects.ts';
import { hasStarted, isStartFailure } from '../model/task-phase.ts';
import { dispatchLabels } from '../spec/job-template.ts';
import { type Filter, onNode } from './filter.ts';
import type { NodeSet } from './node-set.ts';
import type { PassDraft } from './pass.ts';

/** How long a template's jobs avoid a node. The time doubles whenever the next attempt there fails too, ms. */
const avoidedMs = { first: 300_000, max: 3_600_000 } as const;

interface Avoidance {
  readonly since: number;
  readonly forMs: number;
}

const templateOf = ({ serviceLabels }: Task): string | undefined =>
  serviceLabels[dispatchLabels.template];

/** Another image gets a new chance on every node. */
const keyOf = (task: Task): string =>
  `${templateOf(task)} ${imageIdentity(task.spec.ContainerSpec)}`;

/**
 * Remembers the nodes on which a template's jobs could not start. Each job is a service of its own, so the failures of services do not
 * show that, and such a node would always be the emptiest. A job's own exit code says nothing about its node.
 */
export class FailedStarts {
  /** By template and image, and then by node. */
  readonly #avoided = new Map<string, Map<string, Avoidance>>();

  /** @param task one that has just ended on a node */
  observe(task: Task): void {
    if (templateOf(task) === undefined) return;
    const { nodeId, meta, status } = task;
    const nodes = this.#avoided.get(keyOf(task)) ?? new Map<string, Avoidance>();
    const last = nodes.get(nodeId);
    if (hasStarted(task)) {
      if (last !== undefined && meta.createdAt > last.since) nodes.delete(nodeId);
      return;
    }
    if (!isStartFailure(status) || (last && meta.updatedAt < last.since + last.forMs)) return;
    const forMs = last ? Math.min(2 * last.forMs, avoidedMs.max) : avoidedMs.first;
    setNewest(nodes, nodeId, { since: meta.updatedAt, forMs }, limits.meshNodesMax);
    setNewest(this.#avoided, keyOf(task), nodes, limits.nodeFailingServicesKept);
  }

  /** Returns the IDs of the nodes that get this task only if no other node accepts it. */
  avoidedBy(task: Task, now: number): ReadonlySet<string> | undefined {
    const nodes = templateOf(task) === undefined ? undefined : this.#avoided.get(keyOf(task));
    const recent = [...(nodes ?? [])].filter(([, { since, forMs }]) => now < since + forMs);
    return recent.length > 0 ? new Set(recent.map(([id]) => id)) : undefined;
  }

  /**
   * Excludes those nodes while the template has a job on another one, whose place will become free. Otherwise, a broken node would fail
   * the whole queue while the others are full.
   */
  filtersFor(task: Task, nodes: NodeSet, { view, now }: PassDraft): readonly Filter[] {
    const avoided = this.avoidedBy(task, now);
    if (avoided === undefined) return [];
    const isSibling = (id: string): boolean =>
      view.service(id)?.dispatch?.template === templateOf(task);
    const hasOther = [...nodes.hosts()].some(
      ({ node, isReady, activeOf }) =>
        isReady && !avoided.has(node.id) && [...activeOf.keys()].some(isSibling),
    );
    return hasOther
      ? [onNode(({ id }) => !avoided.has(id), 'jobs recently failed to start on')]
      : [];
  }
}
