import { pause } from '../../lib/clock.ts';
import { background } from '../../lib/report.ts';
import type { FeedPorts } from './ports.ts';
import type { Place } from './recent-lines.ts';
import { WatchSession } from './session.ts';

export interface Reader {
  readonly write: (lines: string) => void;
  /** Called when this node no longer has the state. */
  readonly end: () => void;
}

/** Pause between two lines, ms. */
const everyMs = 250;
/** Changes within this time are sent together, ms. */
const settleMs = 20;
/** How often the leader and everything that depends on time is checked, ms. */
const pollMs = 1_000;
/** How long a session continues without readers, ms: some reconnect. */
const lingerMs = 30_000;

/** Streams the dashboard's state and its changes to any number of readers, all with the same lines. Without readers nothing is computed. */
export class WatchFeed {
  readonly #ports: FeedPorts;
  readonly #readers = new Set<Reader>();
  /** Readers that have received nothing yet, each with the position from which it wants to resume after a reconnect, if any. */
  readonly #newcomers = new Map<Reader, Place | undefined>();
  #isRunning = false;
  /** Ends the current `#sleep` early. */
  #wake: () => void = () => undefined;

  constructor(ports: FeedPorts) {
    this.#ports = ports;
  }

  /**
   * Sends the whole state, or the changes after `from` if they are known, and then all further changes. Returns an unsubscribe function.
   */
  open(reader: Reader, from?: Place): () => void {
    this.#newcomers.set(reader, from);
    this.#wake();
    if (!this.#isRunning) background(this.#run(), this.#ports.log, 'watch_failed');
    return () => {
      this.#newcomers.delete(reader);
      this.#readers.delete(reader);
    };
  }

  get #hasReaders(): boolean {
    return this.#readers.size + this.#newcomers.size > 0;
  }

  /** Runs one session: sends lines until there have been no readers for `lingerMs` or the daemon closes, and then ends all readers. */
  async #run(): Promise<void> {
    const { swarm, clock, closing } = this.#ports;
    const wake = (): void => this.#wake();
    let closeSession = (): void => undefined;
    this.#isRunning = true;
    try {
      const session = new WatchSession(await swarm.read(), this.#ports);
      const unwatch = swarm.watch((changes) => {
        session.note(changes);
        if (session.hasNews && this.#hasReaders) wake();
      });
      closeSession = () => {
        unwatch();
        session.close();
      };
      closing.addEventListener('abort', wake, { once: true });
      let lastSentAt = clock.now();
      const isLingering = (): boolean => clock.now() - lastSentAt < lingerMs;
      while ((this.#hasReaders || isLingering()) && !closing.aborted) {
        if (this.#hasReaders) {
          await this.#send(session);
          lastSentAt = clock.now();
        }
        const hasMoreToSend = session.hasNews && this.#hasReaders;
        if (!hasMoreToSend) await this.#sleep();
        // New readers get their first line without the pause between lines.
        const throttleMs = this.#newcomers.size > 0 ? 0 : lastSentAt + everyMs - clock.now();
        await pause(clock, Math.max(settleMs, throttleMs), closing);
      }
    } finally {
      closeSession();
      closing.removeEventListener('abort', wake);
      this.#isRunning = false;
      this.#endAll();
    }
  }

  /** Sends the latest changes to the existing readers, and then the first text to new ones, which already includes those changes. */
  async #send(session: WatchSession): Promise<void> {
    const line = await session.next(this.#newcomers.size > 0);
    if (line !== undefined) for (const reader of this.#readers) reader.write(line);
    for (const [reader, from] of this.#newcomers) {
      this.#newcomers.delete(reader);
      this.#readers.add(reader);
      reader.write(session.begin(from));
    }
  }

  /** Sleeps for `pollMs`, or until the state changes or a reader connects. */
  async #sleep(): Promise<void> {
    if (this.#newcomers.size > 0) return;
    const scope = new AbortController();
    this.#wake = () => scope.abort();
    await pause(this.#ports.clock, pollMs, scope.signal);
  }

  #endAll(): void {
    const readers = [...this.#readers, ...this.#newcomers.keys()];
    this.#readers.clear();
    this.#newcomers.clear();
    for (const { end } of readers) end();
  }
}
