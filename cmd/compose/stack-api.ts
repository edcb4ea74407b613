import { filtered } from '../../domain/model/docker-api.ts';
import { askJson } from '../client/ask-daemon.ts';
import type { DaemonHost } from '../client/host.ts';

const stackLabel = 'com.docker.stack.namespace';

/** The objects of one stack in the daemon's API. Requests that the daemon refuses reject with its error. */
export class StackApi {
  readonly stack: string;
  readonly #host: DaemonHost;

  constructor(host: DaemonHost, stack: string) {
    this.stack = stack;
    this.#host = host;
  }

  list<T>(noun: string): Promise<readonly T[]> {
    const label = [`${stackLabel}=${this.stack}`];
    return this.get(`${filtered(`/${noun}`, { label })}&status=true`);
  }

  get<T>(path: string): Promise<T> {
    return askJson(this.#host, { method: 'GET', path });
  }

  async send(method: 'POST' | 'DELETE', path: string, body?: object): Promise<void> {
    await askJson(this.#host, { method, path, body });
  }
}
