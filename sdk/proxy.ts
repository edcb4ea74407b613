import type { BusOperation, Call, ResponseOf } from '../domain/operations/mod.ts';
import { callOf, type OptionsOf, type Requester } from './requester.ts';

/** Omitted settings keep their values. */
export type ProxyOptions = OptionsOf<'proxy.enable'>;

/** A handle to the HTTPS proxy (see docs/https.md). `Swarm.list('proxy')` returns its domains. */
export class HttpsProxy {
  readonly #call: Call<BusOperation>;

  constructor(swarm: Requester) {
    this.#call = callOf(swarm);
  }

  /** Starts the proxy or changes its settings, and returns the ID of its service. */
  async enable(options: ProxyOptions): Promise<string> {
    return (await this.#call('proxy.enable', options)).ID;
  }

  /** Whether the CA has accepted the account, and what is outdated. */
  get(): Promise<ResponseOf<'proxy.get'>> {
    return this.#call('proxy.get', {});
  }

  async disable(): Promise<void> {
    await this.#call('proxy.disable', {});
  }

  /** Repeats a failed certificate order now. */
  async retry(domain: string): Promise<void> {
    await this.#call('proxy.retry', { id: domain });
  }
}
