import { askJson } from '../client/ask-daemon.ts';
import type { DaemonHost } from '../client/host.ts';

const stackLabel = 'com.docker.stack.namespace';

/** A secret, config or network in the API. */
export interface ShownObject {
  readonly ID?: string;
  /** For networks. */
  readonly Id?: string;
  readonly Name?: string;
  readonly Spec?: { readonly Name: string };
}

/** The objects of one stack in the daemon's API. Requests that the daemon refuses reject with its error. */
export class StackApi {
  readonly stack: string;
  readonly #host: DaemonHost;
  readonly #filters: string;

  constructor(host: DaemonHost, stack: string) {
    this.stack = stack;
    this.#host = host;
    this.#filters = encodeURIComponent(JSON.stringify({ label: [`${stackLabel}=${stack}`] }));
  }

  list<T>(noun: string): Promise<readonly T[]> {
    return this.get(`/${noun}?status=true&filters=${this.#filters}`);
  }

  get<T>(path: string): Promise<T> {
    return askJson(this.#host, { method: 'GET', path });
  }

  async send(method: 'POST' | 'DELETE', path: string, body?: object): Promise<void> {
    await askJson(this.#host, { method, path, body });
  }
}
