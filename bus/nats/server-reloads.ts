import { readCertificates } from '../../pki/mod.ts';
import type { Clock } from '../../lib/clock.ts';
import type { BusTls } from './dialer.ts';
import type { ClusterChanges, NatsServer } from './server.ts';

/**
 * How long a change of the server's files waits for others: each reload closes every node's connection, and a root rotation
 * changes much at once. Certificates of a new root follow soon after it; certificates of a removed root are refused by the auth
 * callout already.
 */
const settling = {
  urgent: { quietMs: 250, latestMs: 750 },
  moreRoots: { quietMs: 600, latestMs: 1_200 },
  fewerRoots: { quietMs: 5_000, latestMs: 10_000 },
  failed: { quietMs: 5_000, latestMs: 10_000 },
} as const satisfies Record<string, Settling>;

export interface ServerReloadsOptions {
  readonly server: Pick<NatsServer, 'reload'>;
  readonly clock: Pick<Clock, 'now' | 'setTimeout' | 'clearTimeout'>;
  /** The certificate and roots that the server should have now. */
  readonly tls: () => BusTls;
  readonly cluster: () => ClusterChanges;
  readonly onReloaded: () => void;
  readonly onFailed: (error: Error) => void;
}

/** Makes a server use changed certificates, roots and peers, with as few reloads as possible. */
export class ServerReloads {
  readonly #options: ServerReloadsOptions;
  readonly #gathered: Gathered;
  /** The certificates with which the server runs. */
  #tls: BusTls;

  constructor(options: ServerReloadsOptions) {
    this.#options = options;
    this.#tls = options.tls();
    this.#gathered = new Gathered(() => this.#reload(), options.clock, options.onFailed);
  }

  certificatesChanged(): void {
    this.#gathered.ask(settling[kindOf(this.#tls, this.#options.tls())]);
  }
  peersChanged(): void {
    this.#gathered.ask(settling.urgent);
  }
  end(): void {
    this.#gathered.end();
  }

  async #reload(): Promise<void> {
    const { server, tls, cluster, onReloaded, onFailed } = this.#options;
    try {
      const next = tls();
      const isReloaded = await server.reload(next, cluster());
      this.#tls = next;
      if (isReloaded) onReloaded();
    } catch (error) {
      onFailed(error as Error);
      this.#gathered.ask(settling.failed);
    }
  }
}

function kindOf(before: BusTls, after: BusTls): keyof typeof settling {
  if (before.cert !== after.cert || before.key !== after.key) return 'urgent';
  const known = new Set(rootsIn(before));
  return rootsIn(after).every((root) => known.has(root)) ? 'fewerRoots' : 'moreRoots';
}

const rootsIn = ({ ca }: BusTls): readonly string[] =>
  readCertificates(ca).map(({ x509 }) => x509.fingerprint256);

interface Settling {
  /** How long no other request may come, ms. */
  readonly quietMs: number;
  /** When the work begins in any case, ms after the request. */
  readonly latestMs: number;
}
const never: Settling = { quietMs: Number.POSITIVE_INFINITY, latestMs: Number.POSITIVE_INFINITY };

/** Debounces work: many requests in a row run it once when they have settled, never twice at a time. */
class Gathered {
  readonly #work: () => Promise<void>;
  readonly #onFailed: (error: Error) => void;
  readonly #clock: Pick<Clock, 'now' | 'setTimeout' | 'clearTimeout'>;
  #timer: number | undefined;
  #quietMs = never.quietMs;
  /** On the clock. */
  #latestAt = never.latestMs;
  #isWorking = false;

  constructor(
    work: () => Promise<void>,
    clock: Pick<Clock, 'now' | 'setTimeout' | 'clearTimeout'>,
    onFailed: (error: Error) => void,
  ) {
    this.#work = work;
    this.#onFailed = onFailed;
    this.#clock = clock;
  }

  /** The most urgent of the requests since the last run decides. */
  ask({ quietMs, latestMs }: Settling): void {
    this.#quietMs = Math.min(this.#quietMs, quietMs);
    this.#latestAt = Math.min(this.#latestAt, this.#clock.now() + latestMs);
    if (!this.#isWorking) this.#schedule();
  }

  /** Drops requests whose work has not begun. */
  end(): void {
    this.#quietMs = never.quietMs;
    this.#latestAt = never.latestMs;
    this.#unschedule();
  }

  #schedule(): void {
    this.#unschedule();
    const waitMs = Math.min(this.#quietMs, this.#latestAt - this.#clock.now());
    const begin = (): void => {
      this.#begin().catch(this.#onFailed);
    };
    this.#timer = this.#clock.setTimeout(begin, Math.max(0, waitMs));
  }

  #unschedule(): void {
    this.#clock.clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  async #begin(): Promise<void> {
    this.end();
    this.#isWorking = true;
    try {
      await this.#work();
    } finally {
      this.#isWorking = false;
      if (this.#latestAt < never.latestMs) this.#schedule();
    }
  }
}
