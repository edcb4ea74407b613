import { limits } from '../../../../domain/common/limits.ts';
import type { Clock } from '../../../../lib/clock.ts';

/** Shortest time between two declarations, ms: a single loss does not wait, many are gathered. */
const gatherMs = 100;

/** Declares silent nodes down in batches, because each declaration scans all nodes. */
export class NodeDownBatcher {
  readonly #clock: Clock;
  readonly #commit: (nodeIds: readonly string[]) => Promise<void>;
  #waiting: { readonly nodeId: string; readonly scope: AbortSignal }[] = [];
  #next: Promise<void> | undefined;
  #lastAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, commit: (nodeIds: readonly string[]) => Promise<void>) {
    this.#clock = clock;
    this.#commit = commit;
  }

  /**
   * Adds a node to the next batch. Resolves when the node is down in the store, and rejects as `commit` does.
   * @param scope ends when the node is heard again: a declaration that has not been proposed by then must not follow its hello
   */
  declare(nodeId: string, scope: AbortSignal): Promise<void> {
    this.#waiting.push({ nodeId, scope });
    this.#next ??= this.#declareNext();
    return this.#next;
  }

  async #declareNext(): Promise<void> {
    const waitMs = Math.max(0, this.#lastAt + gatherMs - this.#clock.now());
    await new Promise<void>((resolve) => this.#clock.setTimeout(resolve, waitMs));
    const nodeIds = this.#waiting.filter(({ scope }) => !scope.aborted).map(({ nodeId }) => nodeId);
    this.#waiting = [];
    this.#next = undefined;
    this.#lastAt = this.#clock.now();
    const commits: Promise<void>[] = [];
    for (let from = 0; from < nodeIds.length; from += limits.planChangesMax)
      commits.push(this.#commit(nodeIds.slice(from, from + limits.planChangesMax)));
    await Promise.all(commits);
  }
}
