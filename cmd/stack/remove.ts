// `natswarm stack rm`. With `--volumes`, it lists what a dry run would delete, prompts, and then allows the deletion of exactly those copies.
import { type Client, operationsAt } from '../../client/client.ts';
import { isConfirmed } from '../../client/confirm.ts';
import { Interruption } from '../../client/interruption.ts';
import { progress, showStatus, withProgress } from '../../client/progress.ts';
import { poll, retry } from '../../client/wait.ts';
import { errorText } from '../../domain/common/errors.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { bytes, listed } from '../../domain/common/words.ts';
import type { RequestOf, ResponseOf } from '../../domain/interface/operations/mod.ts';
import { identitiesOf, isSettled } from '../../domain/interface/operations/stack.ts';
import { columns } from '../../lib/columns.ts';
import type { Summary } from '../../workflows/summary.ts';

export interface RemoveOptions {
  readonly host?: string;
  readonly volumes?: boolean;
  readonly force?: boolean;
  readonly timeout: number;
}

type Removal = ResponseOf<'stack.remove'>;
type Cleanup = ResponseOf<'stack.cleanup'>;
type Kept = Removal['Kept'][number];

const keepTexts: Readonly<Record<Kept['Reason'], string>> = {
  directory: 'it is a directory on a node',
  driver: 'it has a volume driver or driver options',
  external: 'it is external',
  shared: 'it is or was external, or mounted from outside the stack',
  adopted: 'the stack did not create it, or it has driver options',
  untracked:
    'the swarm has no record of who else has used it. If nobody needs it, run "docker volume rm" on its nodes',
  unclaimed:
    'no service of the stack has mounted it. If it was restored for this stack, run "docker volume rm" on the node that "natswarm volume ls" shows',
  unverified:
    'a node cannot identify its copy. Start or upgrade that node, and repeat this command',
  unlisted: 'its copies have changed since they were listed. Repeat this command',
  repository: 'it opens a backup repository. It no longer belongs to the stack',
  'in-use': 'it is in use',
};

const pendingTexts: Readonly<Record<Cleanup['Pending'][number]['State'], string>> = {
  down: 'is down, and cleans up when it returns',
  outdated: 'runs an earlier natswarm, and cleans up after its upgrade',
  tasks: 'is still stopping tasks',
  deleting: 'is still deleting',
};

const copyTexts: Readonly<Record<Cleanup['Copies'][number], string>> = {
  deleted: 'deleted',
  pending: 'not deleted yet',
  kept: 'kept, because it is used again',
  unknown: 'unknown, because the node did not respond',
};

/** Reports whether the object was meant to be removed, so that the command has not done all its work. */
const isFailure = ({ Reason }: Kept): boolean =>
  Reason === 'unverified' || Reason === 'unlisted' || Reason === 'in-use';

const keptLines = ({ Kept }: Removal): readonly string[] =>
  Kept.map(
    ({ Kind, Name, Reason, Error: why = keepTexts[Reason] }) => `Keeping ${Kind} ${Name}: ${why}`,
  );

const removedLines = ({ Removed }: Removal): readonly string[] =>
  Removed.map(({ Kind, Name }) => `Removed ${Kind} ${Name}`);

const pendingLines = ({ Pending }: Cleanup): readonly string[] =>
  Pending.map(
    ({ Hostname, State, Error: why }) =>
      `Node ${Hostname} ${pendingTexts[State]}${why && State === 'deleting' ? `: ${why}` : ''}`,
  );

const repositoryLines = ({ Repositories }: Removal): readonly string[] =>
  Repositories.map(
    ({ Volume, Location, Secret }) =>
      `The backups of ${Volume} remain in ${Location}${Secret && ` (secret ${Secret})`}`,
  );

const unsearchedLines = ({ Unsearched }: Removal): readonly string[] =>
  Unsearched.map(
    ({ Hostname }) =>
      `Node ${Hostname} could not be searched. Its builds and the listed copies are deleted later; repeat this command then to find other volumes.`,
  );

const textOf = (lines: readonly string[]): string => lines.map(printableLine).join('\n');

/** Returns the table of everything that the removal deletes, or no lines if there is nothing. */
function planLines({ Removed, Copies, Builds, Releases }: Removal): readonly string[] {
  const rows = [
    ...Removed.map(({ Kind, Name }) => [Kind, Name]),
    ...Copies.map(({ Name, Hostname, Size }) => [
      'volume',
      Name,
      Hostname,
      Size === undefined ? '?' : bytes(Size),
    ]),
    ...Builds.map(({ Name, Hostname }) => ['image', Name, Hostname]),
    ...(Releases > 0 ? [['releases', `all ${Releases}`]] : []),
  ];
  return rows.length === 0 ? [] : columns([['KIND', 'NAME', 'NODE', 'SIZE'], ...rows]);
}

export async function removeStack(id: string, options: RemoveOptions): Promise<Summary> {
  const call = operationsAt(options.host);
  const nothingFound = `Nothing found in stack ${id}.`;
  if (!options.volumes) {
    const removal = await call('stack.remove', { id });
    const text = textOf([...removedLines(removal), ...keptLines(removal)]) || nothingFound;
    return { text, isComplete: !removal.Kept.some(isFailure) };
  }

  const search = call('stack.remove', { id, volumes: true, dryRun: true });
  const plan = await withProgress('searching the nodes', search);
  const table = planLines(plan);
  if (table.length === 0 && plan.Unsearched.length === 0) {
    const text = textOf([
      ...keptLines(plan),
      plan.Kept.length > 0 ? 'Nothing to delete.' : nothingFound,
    ]);
    return { text, isComplete: !plan.Kept.some(isFailure) };
  }
  progress(textOf([...table, ...keptLines(plan), ...unsearchedLines(plan)]));
  const consequence = `This removes stack ${id}, and deletes the listed data for good.`;
  if (!options.force && !(await isConfirmed(consequence, 'delete this stack and its data')))
    return { text: 'Nothing was removed.', isComplete: true };

  const removal = await call('stack.remove', { id, volumes: true, copies: identitiesOf(plan) });
  // These lines are printed before the wait, so that an interruption does not hide where the backups are.
  const known = new Set(keptLines(plan));
  const newlyKept = keptLines(removal).filter((line) => !known.has(line));
  const lines = [...removedLines(removal), ...newlyKept, ...repositoryLines(removal)];
  if (lines.length > 0) process.stdout.write(`${textOf(lines)}\n`);
  const cleanup = await followCleanup(call, { id, copies: identitiesOf(removal) }, options.timeout);
  return outcomeOf(id, removal, cleanup);
}

/** Waits until all nodes that can delete now have done so, or until the timeout. Resolves with the state of the copies at that time. */
async function followCleanup(
  call: Client['call'],
  request: RequestOf<'stack.cleanup'>,
  timeoutMs: number,
): Promise<Cleanup> {
  const { id } = request;
  const advice = `The nodes continue to delete. "natswarm stack rm ${shellWord(id)} --volumes" lists what is left.`;
  const interruption = new Interruption(advice);
  const end = performance.now() + timeoutMs;
  const read = (body: RequestOf<'stack.cleanup'>): Promise<Cleanup> =>
    retry(() => call('stack.cleanup', body), { limitMs: end - performance.now() });
  const hasEnded = async (): Promise<true | undefined> => {
    const cleanup = await read({ id });
    if (isSettled(cleanup) || performance.now() >= end) return true;
    showStatus(textOf(pendingLines(cleanup)));
    return undefined;
  };
  try {
    await withProgress('waiting for the nodes', poll(hasEnded));
    return await read(request);
  } catch (error) {
    throw new Error(`the result is unknown: ${errorText(error)}. ${advice}`, { cause: error });
  } finally {
    interruption.close();
  }
}

function outcomeOf(id: string, removal: Removal, cleanup: Cleanup): Summary {
  const copyLines = removal.Copies.map(
    ({ Name, Hostname }, i) =>
      `Volume ${Name} on ${Hostname}: ${copyTexts[cleanup.Copies[i] ?? 'unknown']}`,
  );
  const isComplete =
    isSettled(cleanup) &&
    !removal.Kept.some(isFailure) &&
    cleanup.Copies.every((state) => state === 'deleted' || state === 'pending');
  const isFinished = isComplete && cleanup.Pending.length === 0;
  const kept = removal.Kept.flatMap(({ Kind, Name }) => (Kind === 'volume' ? Name : []));
  const withData = kept.length === 0 ? ' with its data.' : `. Kept: ${listed(kept, kept.length)}.`;
  const last = isFinished ? [`Stack ${id} was removed${withData}`] : pendingLines(cleanup);
  return { text: textOf([...copyLines, ...last]) || `Stack ${id} was removed.`, isComplete };
}
