import type { IncomingMessage } from 'node:http';
import type { Place } from '../../api/watch/recent-lines.ts';
import type { Status } from '../model/protocol.ts';

/** The daemon's API. Requests reject with an `HttpError`. */
export interface DaemonApi {
  sendRequest<T>(request: { method: string; path: string; body?: object | undefined }): Promise<T>;
  get<T>(path: string): Promise<T>;
  /** Requests a streaming response, which ends when the scope aborts. */
  stream(path: string, scope: AbortSignal): Promise<IncomingMessage>;
  watch(from: Place | undefined, scope: AbortSignal): AsyncGenerator<string>;
  /** Returns why there is no state. Never rejects. */
  explain(error: unknown): Promise<Pick<Status, 'state' | 'message'>>;
}
