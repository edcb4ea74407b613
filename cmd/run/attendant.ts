import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../client/client.ts';
import { isTunnelLost } from '../../client/daemon-request.ts';
import { isUnavailable } from '../../client/wait.ts';
import { isLeaderless } from '../../domain/common/fault-reasons.ts';
import { limits } from '../../domain/common/limits.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { HttpError } from '../../lib/http-error.ts';

export type Progress = ResponseOf<'container.attend'>;

/** How often the progress is requested while the command waits for the next step, ms. */
export const promptMs = 100;

/** Keeps a run's lease by requesting its progress. It waits through times without a leader, during which the container keeps running. */
export class Attendant {
  readonly #client: Pick<Client, 'call'>;
  readonly #id: string;
  /** Set it once the client has attached. The next request then starts the container. */
  mayStart = false;

  constructor(client: Pick<Client, 'call'>, id: string) {
    this.#client = client;
    this.#id = id;
  }

  /** Attends the run until its progress passes the test, or it has a result. Rejects if the run was removed. */
  async until(
    isReached: (progress: Progress) => boolean,
    everyMs: number = limits.runAttendMs,
  ): Promise<Progress> {
    for (; ; await sleep(everyMs)) {
      const progress = await this.#attend();
      if (progress && (progress.Result || isReached(progress))) return progress;
    }
  }

  /** Attends the run for as long as this process lives. Rejects if the run was removed. */
  async forever(): Promise<never> {
    for (; ; await sleep(limits.runAttendMs)) await this.#attend();
  }

  async #attend(): Promise<Progress | undefined> {
    try {
      return await this.#client.call('container.attend', { id: this.#id, start: this.mayStart });
    } catch (error) {
      if (error instanceof HttpError && error.status === 404)
        throw new Error(
          'the run was removed, by a user or because this client was silent for too long',
          { cause: error },
        );
      const isTemporary = isUnavailable(error) || isLeaderless(error);
      if (!isTemporary || isTunnelLost(error)) throw error;
      return undefined;
    }
  }
}
