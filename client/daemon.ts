import type { IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { ApiInfo } from '../api/view/info.ts';
import type { Place } from '../api/watch/recent-lines.ts';
import type { DaemonApi } from '../dashboard/server/ports.ts';
import { errorText } from '../domain/errors.ts';
import { HttpError } from '../lib/http-error.ts';
import { linesOf } from '../lib/lines.ts';
import { askJson, type DaemonRequest, messageIn, openRequest } from './ask-daemon.ts';
import type { DaemonHost } from './host.ts';
import type { Status } from '../dashboard/model/protocol.ts';

/** Limit for silence of the manager, which sends a line at least every 10 s. */
const silenceMs = 25_000;

function refuse(error: unknown): never {
  throw error instanceof HttpError ? error : new HttpError(503, errorText(error));
}

export class Daemon implements DaemonApi {
  readonly #host: DaemonHost;

  constructor(host: DaemonHost) {
    this.#host = host;
  }

  ask<T>(asked: DaemonRequest): Promise<T> {
    return askJson<T>(this.#host, asked).catch(refuse);
  }

  get<T>(path: string): Promise<T> {
    return this.ask({ method: 'GET', path });
  }

  async stream(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    const answer = await openRequest(this.#host, { method: 'GET', path, signal }).catch(refuse);
    if (answer.statusCode === 200) return answer;
    throw new HttpError(answer.statusCode ?? 502, messageIn(await buffer(answer)));
  }

  async *watch(from: Place | undefined, scope: AbortSignal): AsyncGenerator<string> {
    const query = from && `?after=${from.index}&stream=${from.stream}`;
    const answer = await this.stream(`/natswarm/watch${query ?? ''}`, scope);
    answer.setTimeout(silenceMs, () => answer.destroy(new Error('the daemon stopped responding')));
    yield* linesOf(answer);
  }

  async explain(error: unknown): Promise<Pick<Status, 'state' | 'message'>> {
    const message = errorText(error);
    const info = await this.get<ApiInfo>('/info').catch(() => undefined);
    if (info === undefined) return { state: 'away', message };
    const { LocalNodeState, ControlAvailable, Error: why } = info.Swarm;
    const state =
      LocalNodeState === 'inactive'
        ? 'outside'
        : LocalNodeState === 'locked'
          ? 'locked'
          : LocalNodeState === 'active' && !ControlAvailable
            ? 'worker'
            : 'leaderless';
    return { state, message: why === '' ? message : why };
  }
}
