// The CLI's only check of a swarm's version. Older daemons would silently ignore fields, and omit others from their responses.

import { isLeaderless } from '../domain/common/fault-reasons.ts';
import { floorLevel } from '../domain/store/format/levels.ts';
import { outdatedManagersText } from '../domain/common/version.ts';
import { within } from '../lib/async.ts';
import { timeoutSignal } from '../lib/clock.ts';
import { HttpError, isNotFound } from '../lib/http-error.ts';

/** How long a completed read waits for the check, which itself may wait for a leader, ms. */
const readDelayMsMax = 1_000;

/** The daemon is too old for this CLI, or is not natswarm. The status is 412, so that no command retries the request. */
export class UnsupportedDaemon extends HttpError {
  constructor(message: string) {
    super(412, message);
  }
}

/** Rejects requests to a swarm whose feature level is below `floorLevel`, the oldest one that this release works with. */
export class VersionCheck {
  readonly #readLevel: () => Promise<number>;
  /** The pending or successful check. A failure is not cached, so that a dashboard recovers after an upgrade. */
  #outcome: Promise<void> | undefined;

  constructor(readLevel: () => Promise<number>) {
    this.#readLevel = readLevel;
  }

  /** Sends a read in parallel with the check, to save a round trip. If the check is slow or inconclusive, the read's result is used. */
  async read<T>(send: () => Promise<T>): Promise<T> {
    const check = this.#check();
    const response = send();
    await response.catch(() => undefined);
    await within(timeoutSignal(readDelayMsMax), check).catch((error: unknown) => {
      if (error instanceof UnsupportedDaemon) throw error;
    });
    return response;
  }

  /** Sends a change only after the check. */
  async change<T>(send: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    await (signal ? within(signal, this.#check()) : this.#check()).catch((error: unknown) => {
      // A node that is not a manager has no feature level, and rejects changes to a swarm by itself.
      const isNoManager =
        error instanceof HttpError && error.status === 503 && !isLeaderless(error);
      if (!isNoManager) throw error;
    });
    return send();
  }

  #check(): Promise<void> {
    if (this.#outcome !== undefined) return this.#outcome;
    this.#outcome = this.#readLevel().then(
      (level) => {
        if (level < floorLevel) throw new UnsupportedDaemon(outdatedManagersText);
      },
      (error: Error) => {
        throw isNotFound(error) ? new UnsupportedDaemon(error.message) : error;
      },
    );
    this.#outcome.catch(() => (this.#outcome = undefined));
    return this.#outcome;
  }
}
