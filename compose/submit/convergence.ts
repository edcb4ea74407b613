import { poll } from '../../client/wait.ts';
import type { ApiService } from '../../domain/model/docker-api.ts';
import type { StackApi } from '../stack-api.ts';
import { userMessage } from '../../client/user-message.ts';
import { failureReport, type NamedProgress } from './failure.ts';
import { Narrator } from './narrator.ts';

/** How long a result must last before it counts, ms. As in the docker CLI: an update may begin late, or a task may exit soon. */
const stableMs = 5_000;

interface Goal {
  /** A completed rollback is the wanted result, and all replaced tasks must have stopped. */
  readonly isRollback?: boolean;
  /** The ID of the only service to wait for. By default, all services of the stack are awaited. */
  readonly service?: string;
  readonly ignored?: readonly ApiService[];
}

/** Waits until all of the stack's services have converged. Rejects if one fails, or has not converged after `limitMs`. */
export async function waitForConvergence(
  api: StackApi,
  limitMs: number,
  printLine: (line: string) => void,
  goal: Goal,
): Promise<void> {
  const narrator = new Narrator(printLine);
  let previousResult = '';
  let resultSince = Date.now();
  let lastPollAt = Date.now();
  let deadline = Date.now() + limitMs;
  await poll(async () => {
    const { all, isDraining } = await progress(api, goal);
    // The time in which old tasks finish their requests (draining) does not count towards the limit.
    if (isDraining) deadline += Date.now() - lastPollAt;
    lastPollAt = Date.now();
    narrator.show(all);
    const unfinished = all.filter(([, { state }]) => state !== 'done');
    const failed = unfinished.filter(([, { state }]) => state === 'failed');
    const currentResult = resultOf(unfinished, failed, goal);
    if (currentResult !== previousResult) resultSince = Date.now();
    previousResult = currentResult;
    const isStable = currentResult !== 'waiting' && Date.now() - resultSince >= stableMs;
    if (isStable && currentResult === 'done') return true;
    if (isStable) throw new Error(await failureReport(api, 'failed', failed));
    if (lastPollAt >= deadline && currentResult !== 'done')
      throw new Error(
        await failureReport(api, `did not converge within ${narrator.waited}`, unfinished),
      );
    return undefined;
  });
}

/** Returns the stack's overall result at one poll. The failed services are a subset of the unfinished ones. */
function resultOf(
  unfinished: readonly NamedProgress[],
  failed: readonly NamedProgress[],
  { isRollback }: Goal,
): 'done' | 'waiting' | 'failed' {
  if (unfinished.length === 0) return 'done';
  if (failed.length === 0) return 'waiting';
  // A deploy fails with its first failed service. A rollback goes on until no other service is still converging.
  const areOthersConverging = failed.length < unfinished.length;
  return isRollback && areOthersConverging ? 'waiting' : 'failed';
}

/** Returns each service's progress. If no manager responds, it reports the swarm as waiting, because the stack has not failed. */
async function progress(
  api: StackApi,
  { isRollback = false, service, ignored = [] }: Goal,
): Promise<{ readonly all: readonly NamedProgress[]; readonly isDraining: boolean }> {
  try {
    const request = { stack: api.stack, service, isRollback };
    const { Services, StoppingNodes = [] } = await api.call('service.health', request);
    const awaited = Services.filter(({ ID }) => !ignored.some((one) => one.ID === ID));
    return {
      all: [
        ...awaited.map(
          ({ Name, Progress }): NamedProgress => [
            Name,
            { state: Progress.State, text: Progress.Text },
          ],
        ),
        ...StoppingNodes.map(
          (name): NamedProgress => [name, { state: 'waiting', text: 'stopping tasks' }],
        ),
      ],
      isDraining: Services.some(({ IsDraining }) => IsDraining),
    };
  } catch (error) {
    return {
      all: [['the swarm', { state: 'waiting', text: userMessage(error) }]],
      isDraining: false,
    };
  }
}
