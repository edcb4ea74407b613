import type { Requester } from './volume.ts';

/** Omitted settings keep their values. */
export interface ProxyOptions {
  /** The contact address for the certificate authority. Required the first time. */
  readonly email?: string;
  /** The URL of an ACME directory. Default: Let's Encrypt. */
  readonly directory?: string;
  /** PEM roots for the connection to a private certificate authority. */
  readonly roots?: string;
  readonly image?: string;
  readonly constraints?: readonly string[];
  /** Such as `natswarm.publish.bind=eth1`. */
  readonly publishLabels?: readonly string[];
}

/** A handle to the HTTPS proxy (see docs/https.md). `Swarm.list('proxy')` returns its domains. */
export class HttpsProxy {
  readonly #swarm: Requester;

  constructor(swarm: Requester) {
    this.#swarm = swarm;
  }

  /** Starts the proxy or changes its settings, and returns the ID of its service. */
  async enable(options: ProxyOptions): Promise<string> {
    return ((await this.#swarm.request('proxy.enable', options)) as { ID: string }).ID;
  }

  async disable(): Promise<void> {
    await this.#swarm.request('proxy.disable', {});
  }

  /** Repeats a failed certificate order now. */
  async retry(domain: string): Promise<void> {
    await this.#swarm.request('proxy.retry', { id: domain });
  }
}
