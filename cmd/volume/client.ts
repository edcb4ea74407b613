import { setTimeout as wait } from 'node:timers/promises';
import type { Call, HttpOperation, RequestOf, ResponseOf } from '../../domain/operations/mod.ts';
import { bytes } from '../../dashboard/model/words.ts';
import { errorText } from '../../domain/errors.ts';
import {
  hasTransferEnded,
  type LocalVolume,
  type LocalVolumeCopy,
} from '../../domain/operations/local-volume.ts';
import { volumeMeant } from '../../domain/volumes/directories.ts';
import { HttpError } from '../../lib/http-error.ts';
import { askJson, operationsOf } from '../../client/ask-daemon.ts';
import type { DaemonHost } from '../../client/host.ts';

/** How long a command waits for a leader or a daemon that restarts, ms. */
const outageMs = 60_000;
const pollMs = 200;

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

export class VolumeClient {
  readonly host: DaemonHost;
  readonly call: Call<HttpOperation>;
  #said = '';

  constructor(host: DaemonHost) {
    this.host = host;
    const call = operationsOf(host);
    // the path of a directory cannot be a part of a route
    this.call = (name, request) =>
      call(
        name,
        name.startsWith('volume.') && 'id' in request
          ? { ...request, id: volumeMeant(String(request.id)) }
          : request,
      );
  }

  get<T>(path: string): Promise<T> {
    return askJson(this.host, { method: 'GET', path });
  }

  list(): Promise<readonly LocalVolume[]> {
    return this.call('volume.list', {});
  }

  volume(id: string): Promise<LocalVolume> {
    return this.call('volume.get', { id });
  }

  /** Resolves with the ID in the response. */
  async send<Name extends Change>(name: Name, request: RequestOf<Name>): Promise<string> {
    return this.accepted((await this.call(name, request)) as Accepted);
  }

  accepted({ ID, Warnings = [] }: Accepted): string {
    for (const warning of Warnings) this.warn(warning);
    return ID;
  }

  warn(text: string): void {
    this.progress(`Warning: ${text}`);
  }

  progress(line: string): void {
    if (line !== this.#said) process.stderr.write(`${(this.#said = line)}\n`);
  }

  /** Reads until `decide` has a result. */
  async poll<T, Result>(
    read: () => Promise<T>,
    decide: (answer: T) => Result | undefined,
  ): Promise<Result> {
    for (let heardAt = Date.now(); ; await wait(pollMs)) {
      const [answer] = await Promise.allSettled([read()]);
      if (answer.status === 'fulfilled') {
        heardAt = Date.now();
        const result = decide(answer.value);
        if (result !== undefined) return result;
      } else if (answer.reason instanceof HttpError && answer.reason.status === 404)
        throw new Error(`it was removed meanwhile: ${errorText(answer.reason)}`);
      else if (Date.now() - heardAt < outageMs)
        this.progress(`waiting: ${errorText(answer.reason)}`);
      else
        throw new Error(
          `the result is unknown; see "natswarm volume ls": ${errorText(answer.reason)}`,
        );
    }
  }

  /** Says on Ctrl+C that the operation continues without this command. */
  interruptible<T>(operation: string, name: string, work: () => Promise<T>): Promise<T> {
    const interrupted = (): never => {
      this.progress(`\nThe ${operation} continues. Stop it with "natswarm volume cancel ${name}".`);
      process.exit(130);
    };
    process.once('SIGINT', interrupted);
    return work().finally(() => process.off('SIGINT', interrupted));
  }

  /** Shows the progress of a transfer until it has succeeded. */
  follow(name: string, transferId: string): Promise<LocalVolume> {
    const decide = (volume: LocalVolume): LocalVolume | undefined => {
      if (hasTransferEnded(volume, transferId)) {
        if (volume.LastTransfer?.Warning) this.warn(volume.LastTransfer.Warning);
        return volume;
      }
      const { Step = 'copy', CopiedBytes = 0, TotalBytes } = volume.Transfer ?? {};
      const amount =
        Step === 'copy' && CopiedBytes > 0
          ? ` ${bytes(CopiedBytes)}${TotalBytes ? ` of ${bytes(TotalBytes)}` : ''}`
          : '';
      this.progress(`${name}: ${stepTexts[Step]}${amount}`);
      return undefined;
    };
    return this.interruptible('transfer', name, () => this.poll(() => this.volume(name), decide));
  }
}

export const liveCopies = ({ Copies }: LocalVolume): readonly LocalVolumeCopy[] =>
  Copies.filter(({ State }) => State === 'live');

export const isLeftover = ({ State }: LocalVolumeCopy): boolean =>
  State !== 'live' && State !== 'missing';

export const sizeOfCopy = ({ Size }: LocalVolumeCopy): string =>
  Size === undefined ? '?' : bytes(Size);
