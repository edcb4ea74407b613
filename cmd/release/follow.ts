// Follows a release, which is one deploy or rollback of a stack, and prints its progress. `natswarm deploy`, `natswarm plan` and
// `natswarm release` also share the helpers here for output, retries and the size limit of a release.
import { isTunnelLost } from '../../client/daemon-request.ts';
import { userMessage } from '../../client/user-message.ts';
import { isUnavailable, retry } from '../../client/wait.ts';
import { failureReport, type NamedProgress } from '../../compose/submit/failure.ts';
import { Narrator } from '../../compose/submit/narrator.ts';
import type { StackApi } from '../../compose/stack-api.ts';
import { shortenImageWarnings } from '../../compose/submit/stack-deploy.ts';
import { hasReason } from '../../domain/common/fault-reasons.ts';
import { limits } from '../../domain/common/limits.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { counted, listed } from '../../domain/common/words.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { HttpError } from '../../lib/http-error.ts';
import { followRelease, type ReleaseCall, type ReleaseView } from '../../sdk/release.ts';
import { aftermathOf } from './aftermath.ts';

export const printLine = (line: string): boolean =>
  process.stdout.write(`${printableLine(line)}\n`);
export const warn = (line: string): boolean => process.stderr.write(`${line}\n`);

/** Prints the docker CLI's and the daemon's warnings. It omits warnings about Traefik labels, which the deploy prints separately. */
export function showWarnings(cliOutput: string, warnings: readonly string[] = []): void {
  const all = cliOutput + warnings.map((line) => `${line}\n`).join('');
  process.stderr.write(
    shortenImageWarnings(all).replaceAll(/^.*the proxy ignores traefik.*\n/gm, ''),
  );
}

/** Reports whether a request is too large to be stored as a release, which is a single transaction of the swarm's state. */
export const exceedsRelease = (request: object): boolean =>
  Buffer.byteLength(JSON.stringify(request)) > limits.transactionBytesMax;

/** Reports whether the daemon has rejected a request as too large. `exceedsRelease` is the check before sending. */
export const isTooLarge = (error: unknown): boolean =>
  (error instanceof HttpError && error.status === 413) || hasReason(error, 'too-large');

/** Returns a `call` that retries for up to `limitMs` while no manager responds, because an outage is not a failure of the release. */
export function retryingCall(
  { call, stack }: Pick<StackApi, 'call' | 'stack'>,
  limitMs: number,
): StackApi['call'] {
  return (name, request) => {
    const narrator = new Narrator(printLine);
    return retry(() => call(name, request), {
      limitMs,
      isRetryable: isUnavailable,
      onRetry: (error) => {
        if (isTunnelLost(error))
          throw new Error(
            `the SSH connection was lost. A release that has begun continues; "natswarm release ls ${shellWord(stack)}" shows its outcome`,
          );
        const [text = ''] = userMessage(error).split('\n');
        narrator.show([['the swarm', { state: 'waiting', text }]]);
      },
    });
  };
}

/** Returns a function that shows what a submission waits for in the stack's queue. `advice` ends each line. */
export function queueNarrator(
  stack: string,
  advice = '',
): (place: ResponseOf<'release.wait'>) => void {
  const narrator = new Narrator(printLine);
  return ({ Ahead, Release, Author }) => {
    const running = Release === undefined ? [] : [`release ${Release} by ${Author}`];
    const queued = Ahead > 0 ? [counted(Ahead, 'earlier deploy')] : [];
    const text = `waiting for ${listed([...running, ...queued])}${advice}`;
    narrator.show([[stack, { state: 'waiting', text }]]);
  };
}

/** Returns the report of a release's failure. `advice` returns its last line for a service that has failed. */
export function reportOf(
  api: StackApi,
  { What, Services }: NonNullable<ReleaseView['Failure']>,
  advice?: (service: string) => string,
): Promise<string> {
  const named = Services.map(
    ({ Name, Text: text }): NamedProgress => [Name, { state: 'failed', text }],
  );
  return failureReport(api, What, named, advice);
}

export const progressOf = ({ Progress }: ReleaseView): readonly NamedProgress[] =>
  Progress.map(({ Name, State: state, Text: text }) => [Name, { state, text }]);

export const outcomeText = (stack: string, { Number: number, Outcome }: ReleaseView): string =>
  `release ${number} was ${Outcome}; see "natswarm release ls ${shellWord(stack)}"`;

/**
 * Prints the progress of a release until it ends. Resolves if the release succeeds, and otherwise rejects:
 * - with the failure report, if the release has failed and no rollback follows;
 * - after showing the rollback's steps, if the release was rolled back fully (`rolled-back`) or partly (`failed` with `Undone`);
 * - with a short notice, if the release was replaced or cancelled.
 */
export async function untilEnded(api: StackApi, call: ReleaseCall, id: string): Promise<void> {
  const narrator = new Narrator(printLine);
  let report = '';
  let rollbackStepsShown = 0;
  for await (const release of followRelease(call, id)) {
    const { Outcome, Failure, Undone, Waiting } = release;
    // The aftermath is the stack's current state, and the command that restores it.
    const errorWithAftermath = async (summary: string): Promise<Error> =>
      new Error([summary, ...(await aftermathOf(api, release))].join('\n'));
    // The failure is reported once. If a rollback follows, `Undone` lists its steps and errors, and the loop goes on to show them.
    if (Failure && report === '') {
      report = await reportOf(api, Failure);
      if (Outcome === 'failed' && !Undone) throw await errorWithAftermath(report);
      warn(`natswarm: ${report}`);
    }
    for (const step of Undone?.Steps.slice(rollbackStepsShown) ?? []) printLine(step);
    rollbackStepsShown = Undone?.Steps.length ?? 0;
    narrator.show(progressOf(release));
    if (Waiting) narrator.show([[api.stack, { state: 'waiting', text: Waiting }]]);
    if (Outcome === 'rolled-back') throw await errorWithAftermath(`${api.stack} was rolled back`);
    if (Outcome === 'failed')
      throw await errorWithAftermath(
        [`${api.stack} was only partly rolled back:`, ...(Undone?.Errors ?? [])].join('\n  '),
      );
    if (Outcome === 'replaced' || Outcome === 'cancelled')
      throw new Error(outcomeText(api.stack, release));
  }
}
