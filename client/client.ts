import { askJson } from './ask-daemon.ts';
import type { DaemonHost } from './host.ts';

/** Sends one request to Docker's API and resolves with its JSON. Rejects with an `HttpError`. */
export type Ask = <T>(
  method: 'GET' | 'POST' | 'PUT' | 'DELETE',
  path: string,
  body?: object,
) => Promise<T>;

export const asker =
  (host: DaemonHost): Ask =>
  (method, path, body) =>
    askJson(host, { method, path, body });
