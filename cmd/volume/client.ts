import { setTimeout as wait } from 'node:timers/promises';
import type { VolumeVerb } from '../../api/routes/local-volume.ts';
import { bytes } from '../../dashboard/model/words.ts';
import { errorText } from '../../domain/errors.ts';
import {
  hasTransferEnded,
  type LocalVolume,
  type LocalVolumeCopy,
} from '../../domain/model/api-volume.ts';
import { askJson } from '../client/ask-daemon.ts';
import type { DaemonHost } from '../client/host.ts';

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

export const volumePath = (name: string): string => `/natswarm/volumes/${encodeURIComponent(name)}`;

export class VolumeClient {
  readonly host: DaemonHost;
  #said = '';

  constructor(host: DaemonHost) {
    this.host = host;
  }

  get<T>(path: string): Promise<T> {
    return askJson(this.host, { method: 'GET', path });
  }

  list(): Promise<readonly LocalVolume[]> {
    return this.get('/natswarm/volumes');
  }

  async send(verb: VolumeVerb, name: string, body: object): Promise<string> {
    return (
      await askJson<{ ID: string }>(this.host, {
        method: 'POST',
        path: `${volumePath(name)}/${verb}`,
        body,
      })
    ).ID;
  }

  progress(line: string): void {
    if (line !== this.#said) process.stderr.write(`${(this.#said = line)}\n`);
  }

  /** Requests the path until `decide` has a result. */
  async poll<T, Result>(path: string, decide: (answer: T) => Result | undefined): Promise<Result> {
    for (let heardAt = Date.now(); ; await wait(pollMs)) {
      const [answer] = await Promise.allSettled([this.get<T>(path)]);
      if (answer.status === 'fulfilled') {
        heardAt = Date.now();
        const result = decide(answer.value);
        if (result !== undefined) return result;
      } else if (Date.now() - heardAt < outageMs)
        this.progress(`waiting: ${errorText(answer.reason)}`);
      else
        throw new Error(
          `the result is unknown; see "natswarm volume ls": ${errorText(answer.reason)}`,
        );
    }
  }

  /** Shows the progress of a transfer until it has succeeded. */
  follow(name: string, transferId: string): Promise<LocalVolume> {
    const interrupted = (): never => {
      this.progress(`\nThe transfer continues. Stop it with "natswarm volume cancel ${name}".`);
      process.exit(130);
    };
    process.once('SIGINT', interrupted);
    return this.poll(volumePath(name), (volume: LocalVolume) => {
      if (hasTransferEnded(volume, transferId)) return volume;
      const { Step = 'copy', CopiedBytes = 0, TotalBytes } = volume.Transfer ?? {};
      const amount =
        Step === 'copy' && CopiedBytes > 0
          ? ` ${bytes(CopiedBytes)}${TotalBytes ? ` of ${bytes(TotalBytes)}` : ''}`
          : '';
      this.progress(`${name}: ${stepTexts[Step]}${amount}`);
      return undefined;
    }).finally(() => process.off('SIGINT', interrupted));
  }
}

export const liveCopies = ({ Copies }: LocalVolume): readonly LocalVolumeCopy[] =>
  Copies.filter(({ State }) => State === 'live');
