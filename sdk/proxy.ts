import type { ResponseOf } from '../domain/interface/operations/mod.ts';
import { callOf, type OptionsOf, type Requester } from './requester.ts';
import type { CallOptions } from './types.ts';

/** The settings of the HTTPS proxy. Omitted ones keep their values. */
export type ProxyOptions = OptionsOf<'proxy.enable'>;

/** A handle to the HTTPS proxy (see docs/https.md). `Swarm.list('proxy')` returns its domains. */
export class HttpsProxy {
  readonly #swarm: Requester;

  constructor(swarm: Requester) {
    this.#swarm = swarm;
  }

  /** Starts the proxy or changes its settings, and returns the ID of its service. */
  async enable(options: ProxyOptions): Promise<string> {
    return (await callOf(this.#swarm, options)('proxy.enable', options)).ID;
  }

  /** Returns the proxy's status: whether the CA has accepted the account, and what is outdated. */
  get(options: CallOptions = {}): Promise<ResponseOf<'proxy.get'>> {
    return callOf(this.#swarm, options)('proxy.get', {});
  }

  async disable(options: CallOptions = {}): Promise<void> {
    await callOf(this.#swarm, options)('proxy.disable', {});
  }

  /** Repeats a failed certificate order now. */
  async retry(domain: string, options: CallOptions = {}): Promise<void> {
    await callOf(this.#swarm, options)('proxy.retry', { id: domain });
  }
}
