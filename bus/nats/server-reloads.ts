import { readCertificates } from '../../pki/mod.ts';
import type { Clock } from '../../lib/clock.ts';
import type { BusTls } from './dialer.ts';
import type { ClusterChanges, NatsServer } from './server.ts';

/** How a reload request is debounced. */
interface Debounce {
  /** The reload starts once no further request has arrived for this long. */
  readonly quietMs: number;
  /** The reload starts at the latest this long after the request. */
  readonly latestMs: number;
}
/** The values while no reload is pending. */
const nonePending: Debounce = {
  quietMs: Number.POSITIVE_INFINITY,
  latestMs: Number.POSITIVE_INFINITY,
};

/**
 * How long each kind of change waits for further changes before the server is reloaded. Changes are batched because a reload may close
 * every node's connection, and a root CA rotation causes several changes in quick succession.
 * - `urgent`: the server's certificate or key has changed, or the peers have changed without growing in number.
 * - `moreRoots`: a root was added. The wait is short, because certificates signed by the new root follow soon.
 * - `fewerRoots`: no root was added. This can wait, because the auth callout already refuses certificates of a removed root.
 * - `failed`: the retry of a failed reload.
 */
const debounce = {
  // A joining manager waits for this reload.
  newManager: { quietMs: 0, latestMs: 0 },
  urgent: { quietMs: 250, latestMs: 750 },
  moreRoots: { quietMs: 600, latestMs: 1_200 },
  fewerRoots: { quietMs: 5_000, latestMs: 10_000 },
  failed: { quietMs: 5_000, latestMs: 10_000 },
} as const satisfies Record<string, Debounce>;

export interface ServerReloadsOptions {
  readonly server: Pick<NatsServer, 'reload'>;
  readonly clock: Clock;
  /** The certificate and roots that the server should have now. */
  readonly tls: () => BusTls;
  readonly cluster: () => ClusterChanges;
  readonly onReloaded: () => void;
  readonly onFailed: (error: Error) => void;
}

/** Makes a server use changed certificates, roots and peers, with as few reloads as possible, never two at a time. */
export class ServerReloads {
  readonly #options: ServerReloadsOptions;
  /** The certificates with which the server runs. */
  #tls: BusTls;
  #routes: number;
  #timer: number | undefined;
  #quietMs = nonePending.quietMs;
  /** The clock time at which the pending reload starts at the latest. */
  #latestAt = nonePending.latestMs;
  #isReloading = false;

  constructor(options: ServerReloadsOptions) {
    this.#options = options;
    this.#tls = options.tls();
    this.#routes = options.cluster().routes.length;
  }

  certificatesChanged(): void {
    this.#requestReload(debounce[kindOf(this.#tls, this.#options.tls())]);
  }
  peersChanged(): void {
    const { routes } = this.#options.cluster();
    const isMore = routes.length > this.#routes;
    this.#routes = routes.length;
    this.#requestReload(isMore ? debounce.newManager : debounce.urgent);
  }

  /** Drops requests whose reload has not begun. */
  end(): void {
    this.#quietMs = nonePending.quietMs;
    this.#latestAt = nonePending.latestMs;
    this.#options.clock.clearTimeout(this.#timer);
  }

  /** Requests a reload. The most urgent request since the last reload determines when it starts. */
  #requestReload({ quietMs, latestMs }: Debounce): void {
    this.#quietMs = Math.min(this.#quietMs, quietMs);
    this.#latestAt = Math.min(this.#latestAt, this.#options.clock.now() + latestMs);
    if (!this.#isReloading) this.#schedule();
  }

  #schedule(): void {
    const { clock, onFailed } = this.#options;
    clock.clearTimeout(this.#timer);
    const waitMs = Math.min(this.#quietMs, this.#latestAt - clock.now());
    const begin = (): void => {
      this.#reload().catch(onFailed);
    };
    this.#timer = clock.setTimeout(begin, Math.max(0, waitMs));
  }

  async #reload(): Promise<void> {
    const { server, tls, cluster, onReloaded, onFailed } = this.#options;
    this.end();
    this.#isReloading = true;
    try {
      const next = tls();
      const isReloaded = await server.reload(next, cluster());
      this.#tls = next;
      if (isReloaded) onReloaded();
    } catch (error) {
      onFailed(error as Error);
      this.#requestReload(debounce.failed);
    } finally {
      this.#isReloading = false;
      if (this.#latestAt < nonePending.latestMs) this.#schedule();
    }
  }
}

/** Selects the debounce for a TLS change: the server's own certificate or key has changed, a root was added, or none was added. */
function kindOf(before: BusTls, after: BusTls): keyof typeof debounce {
  if (before.cert !== after.cert || before.key !== after.key) return 'urgent';
  const known = new Set(rootsIn(before));
  return rootsIn(after).every((root) => known.has(root)) ? 'fewerRoots' : 'moreRoots';
}

const rootsIn = ({ ca }: BusTls): readonly string[] =>
  readCertificates(ca).map(({ x509 }) => x509.fingerprint256);
