import { type IncomingMessage, request } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { Place } from '../../api/watch/recent-lines.ts';
import { errorText } from '../../domain/errors.ts';
import { askJson, type DaemonRequest, messageIn, Refusal, type SwarmInfo } from './ask-daemon.ts';
import { connectTo, type DaemonHost } from './host.ts';
import type { Status } from '../../dashboard/model/protocol.ts';

/** Limit for silence of the manager, which sends a line at least every 10 s. */
const silenceMs = 25_000;

export class Daemon {
  readonly #host: DaemonHost;

  constructor(host: DaemonHost) {
    this.#host = host;
  }

  /** The answer as JSON. Rejects with a `Refusal`. */
  ask<T>(asked: DaemonRequest): Promise<T> {
    return askJson<T>(this.#host, asked).catch((error: unknown) => {
      throw error instanceof Refusal ? error : new Refusal(503, errorText(error));
    });
  }

  get<T>(path: string): Promise<T> {
    return this.ask({ method: 'GET', path });
  }

  /** An endless response; ends with the scope. Rejects with a `Refusal`. */
  async stream(path: string, scope: AbortSignal): Promise<IncomingMessage> {
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      const createConnection = () => connectTo(this.#host);
      const headers = { host: 'natswarm' };
      request({ createConnection, path, headers, signal: scope })
        .on('response', resolve)
        .on('error', (error) => reject(new Refusal(503, errorText(error))))
        .end();
    });
    if (answer.statusCode === 200) return answer;
    throw new Refusal(answer.statusCode ?? 502, messageIn(await buffer(answer)));
  }

  async *watch(from: Place | undefined, scope: AbortSignal): AsyncGenerator<string> {
    const query = from && `?after=${from.index}&stream=${from.stream}`;
    const answer = await this.stream(`/natswarm/watch${query ?? ''}`, scope);
    answer.setTimeout(silenceMs, () => answer.destroy(new Error('the daemon sends nothing')));
    answer.setEncoding('utf8');
    let parts: string[] = [];
    for await (const chunk of answer as AsyncIterable<string>) {
      const [first = '', ...others] = chunk.split('\n');
      parts.push(first);
      for (const next of others) {
        yield parts.join('');
        parts = [next];
      }
    }
  }

  /** Returns why there is no state. Never rejects. */
  async explain(error: unknown): Promise<Pick<Status, 'state' | 'message'>> {
    const message = errorText(error);
    const info = await this.get<{ readonly Swarm: SwarmInfo }>('/info').catch(() => undefined);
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
