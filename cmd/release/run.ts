import { findHost } from '../../client/daemon-request.ts';
import { operationsAt } from '../../client/client.ts';
import { StackApi } from '../../compose/stack-api.ts';
import { duration, releaseNote } from '../../dashboard/model/words.ts';
import type { RequestOf, ResponseOf } from '../../domain/interface/operations/mod.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { shellWord } from '../../domain/common/shell.ts';
import type { StackHistory } from '../../sdk/release.ts';
import { columns, section } from '../../lib/columns.ts';
import { Interruption } from '../../client/interruption.ts';
import { requireServiceHealth } from '../../client/service-health.ts';
import { isConfirmed } from '../../client/confirm.ts';
import { siteLines } from '../proxy/domains.ts';
import { submitter } from './author.ts';
import { untilApplied } from './fetch.ts';
import { retryingCall, printLine, untilEnded, warn } from './follow.ts';

export interface ReleaseOptions {
  readonly host?: string;
  readonly format?: string;
  readonly dryRun?: boolean;
  readonly ignoreImages?: boolean;
  readonly force?: boolean;
  readonly detach?: boolean;
  readonly timeout: number;
}

const changeLines = (changes: ResponseOf<'release.diff'>): readonly string[] =>
  changes.flatMap(({ Mark, Text, Details }) => [
    `${Mark} ${Text}`,
    ...Details.map((detail) => `    ${detail}`),
  ]);

function historyLines(
  { ID, Current, Drift, Releases }: StackHistory,
  waits: readonly string[],
): readonly string[] {
  const rows = Releases.map((release) => [
    ID,
    `${release.Number}${release.Number === Current ? ' *' : ''}`,
    `${duration(Math.max(0, Date.now() - Date.parse(release.CreatedAt)))} ago`,
    release.Author || '-',
    release.Commit ?? '-',
    release.Outcome,
    releaseNote(release),
  ]);
  return [
    ...columns([['STACK', 'RELEASE', 'CREATED', 'AUTHOR', 'COMMIT', 'OUTCOME', 'NOTE'], ...rows]),
    ...section(`Release ${Releases[0]?.Number} is waiting for:`, waits),
    ...section(
      `Drift from release ${Current}; see "natswarm release diff ${shellWord(ID)}":`,
      Drift.map(({ Mark, Text }) => `${Mark} ${Text}`),
    ),
  ];
}

/** Returns a line for each service that the stack's newest release still waits for, if that release is running or has failed. */
async function waitsOf(
  { Releases: [newest] }: StackHistory,
  { host }: ReleaseOptions,
): Promise<readonly string[]> {
  if (newest === undefined || !['running', 'failed'].includes(newest.Outcome)) return [];
  const { Progress } = await operationsAt(host)('release.get', { id: newest.ID });
  return Progress.flatMap(({ Name, State, Text }) =>
    State === 'waiting' ? `${Name}: ${Text}` : [],
  );
}

/** Runs `natswarm release ls`: returns the release history of one stack, or of all stacks. */
export async function list(stack: string | undefined, options: ReleaseOptions): Promise<string> {
  const found = await operationsAt(options.host)('release.list', { stack });
  if (stack !== undefined && found.length === 0)
    throw new Error(`stack ${stack} has no releases; "natswarm deploy" records them`);
  if (options.format === 'json') return JSON.stringify(found);
  const texts = [];
  for (const history of found) {
    const lines = historyLines(history, await waitsOf(history, options));
    texts.push(lines.map(printableLine).join('\n'));
  }
  return texts.join('\n\n') || 'No stack has releases; "natswarm deploy" records them.';
}

export async function diff(
  request: RequestOf<'release.diff'>,
  { host, format }: ReleaseOptions,
): Promise<string> {
  const changes = await operationsAt(host)('release.diff', request);
  if (format === 'json') return JSON.stringify(changes);
  return changeLines(changes).map(printableLine).join('\n') || 'No differences.';
}

/**
 * Runs `natswarm release rollback`: previews the changes, prompts on a terminal, and submits the rollback as a release.
 * @param to The number of the release to restore. If it is undefined, the leader chooses. The preview's `Restores` is the chosen number.
 */
export async function rollback(
  stack: string,
  to: number | undefined,
  { host, dryRun, ignoreImages, force, detach, timeout }: ReleaseOptions,
): Promise<string> {
  const api = new StackApi(await findHost(host), stack);
  if (!dryRun && !detach) await requireServiceHealth(api.call, stack);
  const plan = await api.call('release.rollback', { id: stack, to, ignoreImages, dryRun: true });
  showPreview(stack, plan);
  if (dryRun) return 'Nothing was changed.';
  const shouldConfirm = !force && process.stdin.isTTY;
  if (shouldConfirm && !(await isConfirmed('Volumes keep their present data.', 'roll back')))
    return 'Nothing was changed.';
  const progressHint = `Run "natswarm release ls ${shellWord(stack)}" to check progress.`;
  const interruption = new Interruption(`Interrupted. ${progressHint}`);
  const call = retryingCall(api, timeout);
  const request = {
    id: stack,
    // Request the previewed release by number, so that exactly that release is restored. If the preview shows no changes, the user's
    // argument is passed on instead, because naming a release would also reset the services' replica counts.
    to: plan.Changes.length > 0 ? plan.Restores : to,
    ignoreImages,
    detach,
    timeoutMs: Math.ceil(timeout),
  };
  const { ID = '', Number: number } = await call('release.rollback', {
    ...request,
    ...submitter(),
  });
  interruption.enter(`The rollback continues in the background. ${progressHint}`);
  await untilApplied(api, call, ID, detach);
  if (detach) return `Release ${number} has begun. ${progressHint}`;
  await untilEnded(api, call, ID);
  const restored = number === plan.Restores ? '' : `, which restores ${plan.Restores}`;
  const done = `Stack ${stack} is running release ${number}${restored}.`;
  return [done, ...(await siteLines(api))].join('\n');
}

function showPreview(
  stack: string,
  { Restores, Changes, Warnings }: ResponseOf<'release.rollback'>,
): void {
  printLine(`Roll ${stack} back to release ${Restores}:`);
  if (Changes.length === 0) printLine('No service changes.');
  for (const line of changeLines(Changes)) printLine(line);
  for (const line of Warnings ?? []) warn(`Warning: ${printableLine(line)}`);
}
