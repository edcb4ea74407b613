import type { Client } from '../../client/client.ts';
import { showStatus, showWarning } from '../../client/progress.ts';
import { type RetryOptions, poll, retry } from '../../client/wait.ts';
import type { RequestOf, ResponseOf } from '../../domain/interface/operations/mod.ts';
import { bytes } from '../../dashboard/model/words.ts';
import { errorText } from '../../domain/common/errors.ts';
import {
  hasTransferEnded,
  type LocalVolume,
  type LocalVolumeCopy,
} from '../../domain/interface/operations/local-volume.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { isNotFound } from '../../lib/http-error.ts';

/** How long a command waits for a leader or a daemon that restarts, ms. */
const outageMs = 60_000;

const stepTexts = {
  inspect: 'measuring',
  prepare: 'checking the target',
  copy: 'copying',
  stop: 'stopping its services',
  finish: 'finishing',
} as const;

type Change =
  `volume.${'move' | 'restore' | 'cancel' | 'adopt' | 'release' | 'prune' | 'backup' | 'verify'}`;
export type Accepted = ResponseOf<Change>;

/** Shows the warnings of a response, and returns its ID. */
export function accepted({ ID, Warnings = [] }: Accepted): string {
  for (const warning of Warnings) showWarning(warning);
  return ID;
}

export const changeVolume = async <Name extends Change>(
  client: Client,
  name: Name,
  request: RequestOf<Name>,
): Promise<string> => accepted((await client.call(name, request)) as Accepted);

/** Polls `read` until `decide` returns a result. The operation continues without this command, so an outage leaves its result unknown. */
export function pollUntilResult<T, Result>(
  read: () => Promise<T>,
  decide: (response: T) => Result | undefined,
): Promise<Result> {
  const explain = (error: unknown): never => {
    const what = isNotFound(error)
      ? 'it was removed meanwhile'
      : 'the result is unknown; see "natswarm volume ls"';
    throw new Error(`${what}: ${errorText(error)}`);
  };
  const retryOptions: RetryOptions = {
    limitMs: outageMs,
    isRetryable: (error) => !isNotFound(error),
    onRetry: (error) => showStatus(`waiting: ${errorText(error)}`),
  };
  return poll(async () => decide(await retry(read, retryOptions).catch(explain)), 200);
}

/** Runs `work`. On Ctrl+C, it prints that the operation continues in the background, and exits. */
export function interruptible<T>(
  operation: string,
  name: string,
  work: () => Promise<T>,
): Promise<T> {
  const interrupted = (): never => {
    showStatus(
      `\nThe ${operation} continues. Stop it with "natswarm volume cancel ${shellWord(name)}".`,
    );
    process.exit(130);
  };
  process.once('SIGINT', interrupted);
  return work().finally(() => process.off('SIGINT', interrupted));
}

/** Shows the progress of a transfer until it has succeeded. */
export function followTransfer(
  client: Client,
  name: string,
  transferId: string,
): Promise<LocalVolume> {
  const decide = (volume: LocalVolume): LocalVolume | undefined => {
    if (hasTransferEnded(volume, transferId)) {
      if (volume.LastTransfer?.Warning) showWarning(volume.LastTransfer.Warning);
      return volume;
    }
    const { Step = 'copy', CopiedBytes = 0, TotalBytes, Waiting } = volume.Transfer ?? {};
    const amount =
      Step === 'copy' && CopiedBytes > 0
        ? ` ${bytes(CopiedBytes)}${TotalBytes ? ` of ${bytes(TotalBytes)}` : ''}`
        : '';
    showStatus(`${name}: ${Waiting ? `waiting, because ${Waiting}` : stepTexts[Step]}${amount}`);
    return undefined;
  };
  return interruptible('transfer', name, () =>
    pollUntilResult(() => client.call('volume.get', { id: name }), decide),
  );
}

/** Returns the copies that hold the volume's current data, as opposed to leftovers such as the source of a completed move. */
export const liveCopies = ({ Copies }: LocalVolume): readonly LocalVolumeCopy[] =>
  Copies.filter(({ State }) => State === 'live');

export const isLeftover = ({ State }: LocalVolumeCopy): boolean =>
  State !== 'live' && State !== 'missing';

export const sizeOfCopy = ({ Size }: LocalVolumeCopy): string =>
  Size === undefined ? '?' : bytes(Size);
