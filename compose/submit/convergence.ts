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
  let result = '';
  let [since, last, end] = [Date.now(), Date.now(), Date.now() + limitMs];
  await poll(async () => {
    const { all, isDraining } = await progress(api, goal);
    // as in a release, the time limit stands still while old tasks finish their requests
    if (isDraining) end += Date.now() - last;
    last = Date.now();
    narrator.show(all);
    const open = all.filter(([, { state }]) => state !== 'done');
    const failed = open.filter(([, { state }]) => state === 'failed');
    // A deploy fails with its first failed service. A rollback goes on until no other service is still converging.
    const hasFailed = failed.length > 0 && (!goal.isRollback || failed.length === open.length);
    const now = hasFailed ? 'failed' : open.length === 0 ? 'done' : 'waiting';
    if (now !== result) since = Date.now();
    result = now;
    const isStable = now !== 'waiting' && Date.now() - since >= stableMs;
    if (isStable && now === 'done') return true;
    if (isStable) throw new Error(await failureReport(api, 'failed', failed));
    if (last >= end && now !== 'done')
      throw new Error(await failureReport(api, `did not converge within ${narrator.waited}`, open));
    return undefined;
  });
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
