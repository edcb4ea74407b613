import { userMessage } from '../../client/user-message.ts';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { httpRoutesOf } from '../../domain/spec/labels/http.ts';
import { renewContents } from './contents.ts';
import { waitForConvergence } from './convergence.ts';
import type { Fields } from '../translate/supported-fields.ts';
import { partsOf, prunedServices, routeTakers } from './parts.ts';
import { rollBack, type StackSnapshot, snapshotStack, suspend } from './rollback.ts';
import type { StackApi } from '../stack-api.ts';

/** The time limit for rolling back a failed deploy, ms. */
const rollbackTimeoutMs = 600_000;

export interface ApplyOptions {
  readonly prune?: boolean;
  readonly detach?: boolean;
  readonly timeout: number;
  readonly rollbackOnFailure?: boolean;
}

interface ApplyContext extends ApplyOptions {
  readonly send: (part: Fields) => Promise<void>;
  /** Checks the running stack from outside. Resolves with lines for the user; a rejection fails the deploy. */
  readonly verify: () => Promise<readonly string[]>;
  /** Removes the files with the contents of secrets. */
  readonly removeFiles: () => void;
  /** Sets the message to print on Ctrl+C. `hold` also defers the interruption until the next step. */
  readonly interruption: Readonly<Record<'hold' | 'enter', (message: string) => void>>;
  readonly printLine: (line: string) => void;
  readonly warn: (line: string) => void;
}

/**
 * Deploys a stack step by step from the client. This is the fallback for a stack that is too large for a release, which the leader would
 * apply. It renews secrets and configs, prunes services, sends the stack in parts, and unless detached waits until the stack runs.
 * Resolves with the result of `verify`. On a failure it rejects, after a rollback if `--rollback-on-failure` is set.
 */
export async function applyStack(
  api: StackApi,
  content: Fields,
  options: ApplyContext,
): Promise<readonly string[]> {
  const { send, removeFiles, interruption, detach, rollbackOnFailure, printLine, warn } = options;
  const { stack } = api;
  // The snapshot exists only with `--rollback-on-failure`, so its presence stands for that flag below.
  const snapshot = rollbackOnFailure === true ? await snapshotStack(api) : undefined;
  const pruned = options.prune === true ? await prunedServices(api, content) : [];
  // The parts order the writes: jobs that run before updates come first, and then services that take over another service's route.
  const parts = partsOf(content, await routeTakers(api, content));
  let lines: readonly string[];
  try {
    interruption.hold(`Interrupted; stack ${stack} may be partially deployed.`);
    const secrets = await renewContents(api, content, snapshot !== undefined, warn);
    // While a rollback is possible, a pruned service is only stopped. It is removed at the end, once the deploy has succeeded.
    const prune = (service: ApiService): Promise<void> =>
      snapshot === undefined ? remove(api, service, options) : suspend(api, service);
    // Services with routes are pruned last, so that a route always has a service. Those with ports go first, to free the ports.
    const isPrunedLast = ({ Spec }: ApiService): boolean =>
      httpRoutesOf(Spec.Labels) !== undefined && !Spec.EndpointSpec?.Ports?.length;
    for (const service of pruned.filter((one) => !isPrunedLast(one))) await prune(service);
    for (const part of parts) await send({ ...part, secrets });
    for (const service of pruned.filter(isPrunedLast)) await prune(service);
    // secrets must not stay on the disk while the command waits
    removeFiles();
    interruption.enter(
      `The deploy continues in the background${snapshot === undefined ? '' : ' and will not be rolled back'}. Run "docker stack ps ${shellWord(stack)}" to check progress.`,
    );
    if (detach === true) return [];
    await waitForConvergence(api, options.timeout, printLine, { ignored: pruned });
    lines = await options.verify();
  } catch (error) {
    if (snapshot === undefined) throw error;
    warn(`natswarm: ${userMessage(error)}`);
    interruption.enter(`Interrupted; stack ${stack} may be partially rolled back.`);
    throw new Error(await undo(api, snapshot, options), { cause: error });
  }
  if (snapshot !== undefined) for (const service of pruned) await remove(api, service, options);
  return lines;
}

async function remove(
  api: StackApi,
  { ID, Spec }: ApiService,
  { printLine, warn }: ApplyContext,
): Promise<void> {
  printLine(`Removing service ${Spec.Name}`);
  const reply = await api.sendRequest<{ readonly Warnings?: readonly string[] }>(
    'DELETE',
    `/services/${ID}`,
  );
  for (const line of reply.Warnings ?? []) warn(`Warning: ${line}`);
}

/** Rolls the stack back, waits until the failed deploy's tasks have stopped, and resolves with a description of the outcome. */
async function undo(
  api: StackApi,
  snapshot: StackSnapshot,
  { printLine }: ApplyContext,
): Promise<string> {
  const failures = await rollBack(api, snapshot, printLine);
  await waitForConvergence(api, rollbackTimeoutMs, printLine, { isRollback: true });
  return failures.length === 0
    ? `${api.stack} was rolled back`
    : [`${api.stack} was only partly rolled back:`, ...failures].join('\n  ');
}
