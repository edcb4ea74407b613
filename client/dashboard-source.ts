import type { IncomingMessage } from 'node:http';
import type { ApiInfo } from '../api/view/info.ts';
import type { Place } from '../api/watch/recent-lines.ts';
import type { DaemonApi } from '../dashboard/server/ports.ts';
import { errorText } from '../domain/common/errors.ts';
import { HttpError } from '../lib/http-error.ts';
import { linesOf } from '../lib/lines.ts';
import { Unresponsive } from './daemon-request.ts';
import { Client } from './client.ts';
import type { DaemonHost } from './host.ts';
import type { Status } from '../dashboard/model/protocol.ts';

/** Idle timeout of the watch stream, ms. The manager sends a line every 3 s. */
const idleTimeoutMs = 15_000;

function throwAsHttpError(error: unknown): never {
  if (error instanceof HttpError) throw error;
  throw Object.assign(new HttpError(503, errorText(error)), { cause: error });
}

const isUnresponsive = (error: unknown): boolean =>
  error instanceof Unresponsive ||
  (error instanceof HttpError && error.cause instanceof Unresponsive);

/** The dashboard's adapter to the daemon API. Requests reject with an `HttpError`, whose status the dashboard's server passes on. */
export class DashboardSource implements DaemonApi {
  readonly #client: Client;

  constructor(host: DaemonHost) {
    this.#client = new Client(host);
  }

  sendRequest<T>({ method, path, body }: Parameters<DaemonApi['sendRequest']>[0]): Promise<T> {
    return this.#client.sendRequest<T>(method, path, body).catch(throwAsHttpError);
  }

  get<T>(path: string): Promise<T> {
    return this.sendRequest({ method: 'GET', path });
  }

  stream(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    return this.#client.stream(path, signal).catch(throwAsHttpError);
  }

  async *watch(from: Place | undefined, scope: AbortSignal): AsyncGenerator<string> {
    const query = from && `?after=${from.index}&stream=${from.stream}`;
    const response = await this.stream(`/natswarm/watch${query ?? ''}`, scope);
    response.setTimeout(idleTimeoutMs, () =>
      response.destroy(new Unresponsive('the daemon stopped responding')),
    );
    yield* linesOf(response);
  }

  /** Diagnoses a failed request: the daemon is unreachable (`away`), `outside` any swarm, `locked`, a `worker`, or `leaderless`. */
  async explain(error: unknown): Promise<Pick<Status, 'state' | 'message'>> {
    const message = errorText(error);
    // A request for `/info` would time out too.
    if (isUnresponsive(error)) return { state: 'away', message };
    const info = await this.get<ApiInfo>('/info').catch(() => undefined);
    if (info === undefined) return { state: 'away', message };
    const { Error: swarmError } = info.Swarm;
    return { state: stateOf(info.Swarm), message: swarmError === '' ? message : swarmError };
  }
}

/** Returns why a daemon that responds cannot serve the swarm's state. If no other reason applies, the swarm has no leader. */
function stateOf({ LocalNodeState, ControlAvailable }: ApiInfo['Swarm']): Status['state'] {
  if (LocalNodeState === 'inactive') return 'outside';
  if (LocalNodeState === 'locked') return 'locked';
  if (LocalNodeState === 'active' && !ControlAvailable) return 'worker';
  return 'leaderless';
}
