import { Agent, type ClientRequest, type IncomingMessage, request } from 'node:http';
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import { callbackify } from 'node:util';
import Docker from 'dockerode';
import { EngineError } from '../actors/agent/ports/executor.ts';
import { limits } from '../domain/common/limits.ts';
import { readAtMost } from '../domain/common/read-at-most.ts';
import { engineApiMinor } from '../domain/common/requirements.ts';
import { engineError, EngineReply, replyError } from './docker-errors.ts';

/** The Engine API version of natswarm's own calls. */
export const apiVersion = `v1.${engineApiMinor}`;

/** A raw HTTP request. Unlike in an `EngineCall`, `path` is sent as it is, so it must include any API version and query. */
export interface EngineRequest {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string | string[]>>;
  readonly signal?: AbortSignal | undefined;
  /** Allows an idle connection to be used. Only for repeatable requests, because the engine may close that connection. */
  readonly reuse?: boolean;
}

/** A call of the API, as dockerode makes it. */
export interface EngineCall {
  readonly method?: string;
  /** The API version, for calls that need a newer one. */
  readonly version?: string;
  /** The path without the version. The caller escapes parts that come from outside. */
  readonly path: string;
  readonly query?: object;
  readonly body?: object;
  readonly registryAuth?: string | undefined;
  /** The response is not read, but returned as a stream. Leaving a loop over it early closes the connection. */
  readonly isStream?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** Reports whether a request has no body and has the same result when it is repeated. */
export const isRepeatable = (method: string): boolean => method === 'GET' || method === 'HEAD';

/** Node passes these options on to the socket's stream; the types do not have them. */
interface Buffered {
  readonly highWaterMark: number;
}
type AgentOptions = ConstructorParameters<typeof Agent>[0] & Buffered;
type ConnectOptions = NetConnectOpts & Buffered;

/** The calls for which the engine contacts a registry. */
const registryCall =
  /^\/(?:images\/create|auth|distribution\/.+|plugins\/(?:pull|privileges|.+\/upgrade))$/;
/** An image that is not expected to exist. It is inspected only to test whether the engine's image store responds. */
const absentImage = 'natswarm-absent';

const tooLarge = new EngineError("the engine's response is too large", false);

/**
 * The Docker Engine behind a Unix socket. Every rejection is an `EngineError`. There are four levels of access:
 * - `docker` is the dockerode library, connected through `send`.
 * - `send`, `json` and `forward` make an API call and parse its response.
 * - `fetch` sends a raw request, and leaves the response's body to the caller.
 * - `open` only begins a request, for callers that stream its body or take over the connection.
 */
export class EngineClient {
  readonly socketPath: string;
  readonly docker = dockerOver((call) => this.send(call));
  readonly #keepAliveAgent: Agent;
  readonly #unavailableText: string | undefined;

  /** @param unavailableText the error message if the engine cannot be reached; by default, the message contains the cause */
  constructor(
    socketPath: string,
    unavailableText?: string,
    connectionsMax = Number.POSITIVE_INFINITY,
  ) {
    this.socketPath = socketPath;
    this.#unavailableText = unavailableText;
    this.#keepAliveAgent = new Agent({
      keepAlive: true,
      maxSockets: connectionsMax,
      maxFreeSockets: limits.engineConnectionsMax,
      socketPath,
      highWaterMark: limits.streamBufferBytes,
    } as AgentOptions);
  }

  /**
   * Begins a request. Without `reuse`, the request gets a new connection, which the engine cannot have closed as idle. Such a connection
   * can be hijacked for a raw stream, and allows half-open use: the end of one direction leaves the other open.
   */
  open({ method, path, headers = {}, signal, reuse = false }: EngineRequest): ClientRequest {
    const connection = reuse
      ? { agent: this.#keepAliveAgent, socketPath: this.socketPath }
      : { createConnection: () => this.#connect() };
    return request({
      method,
      path,
      // With `close` the engine would close the connection as soon as it has responded, perhaps while the end of the body is
      // being written, and that error would hide the response. The connection ends with its response in any case.
      headers: { host: 'docker', connection: 'keep-alive', ...headers },
      ...connection,
      maxHeaderSize: limits.requestHeaderBytesMax,
      ...(signal && { signal }),
    });
  }

  #connect(): Socket {
    const path = this.socketPath;
    const socket = connect({
      path,
      allowHalfOpen: true,
      highWaterMark: limits.streamBufferBytes,
    } as ConnectOptions);
    // Node emits `free` after the response, unless the connection was hijacked.
    return socket.on('free', () => socket.destroy());
  }

  /** Sends a request and resolves with the head of the response. */
  fetch(options: EngineRequest, body?: string): Promise<IncomingMessage> {
    const { method, signal, reuse = isRepeatable(method) } = options;
    return new Promise((resolve, reject) => {
      let hasResponded = false;
      const send = (mayReuse: boolean): void => {
        const toEngine = this.open({ ...options, reuse: mayReuse });
        toEngine.on('error', (error) => {
          // The engine may have closed the idle connection just before it was reused. The request is then repeated on a new one.
          const isStale = toEngine.reusedSocket && !hasResponded && signal?.aborted !== true;
          if (isStale) send(false);
          else reject(this.#failure(error, signal));
        });
        toEngine.on('response', (response) => {
          hasResponded = true;
          resolve(response);
        });
        toEngine.end(body);
      };
      send(reuse);
    });
  }

  /** Makes a call of the API in the version that natswarm uses. Resolves with JSON, text or a stream. */
  async send(call: EngineCall): Promise<unknown> {
    const { method = 'GET', path, query = {}, body, registryAuth, isStream, signal } = call;
    const headers = {
      ...(body && { 'content-type': 'application/json' }),
      ...(registryAuth !== undefined && { 'x-registry-auth': registryAuth }),
    };
    const response = await this.fetch(
      {
        method,
        path: `/${call.version ?? apiVersion}${path}?${queryText(query)}`,
        headers,
        signal,
        reuse: isRepeatable(method) && isStream !== true,
      },
      body && JSON.stringify(body),
    );
    if (isStream === true && isSuccess(response)) return response;
    const parsed = this.#parse(response, signal);
    return registryCall.test(path)
      ? parsed.catch((error: unknown) => this.#blameRegistry(error, signal))
      : parsed;
  }

  /**
   * Rethrows an error, as not retryable if it came from the registry. The engine passes on a registry's status and text, which can resemble
   * the engine's own shutdown. So such an error counts as the registry's if the engine and its image store respond to another call.
   */
  async #blameRegistry(error: unknown, signal?: AbortSignal): Promise<never> {
    if (!(error instanceof EngineReply && error.retryable)) throw error;
    const isShuttingDown = await this.json(`/images/${absentImage}/json`, signal).then(
      () => false,
      (other: unknown) => engineError(other).retryable,
    );
    throw new EngineReply(error.status, error.message, isShuttingDown);
  }

  /**
   * Sends a request without a body, and resolves with the parsed response.
   * @param path without the version
   */
  async json(path: string, signal?: AbortSignal, method = 'GET'): Promise<unknown> {
    const response = await this.fetch({ method, path: `/${apiVersion}${path}`, signal });
    return this.#parse(response, signal);
  }

  /** Forwards a client's request with the client's API version in `path`. It is a POST if it has a body. */
  async forward(path: string, signal?: AbortSignal, body?: unknown): Promise<unknown> {
    const post = body !== undefined && {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
    };
    const response = await this.fetch(
      { method: 'GET', path, signal, ...post },
      JSON.stringify(body),
    );
    return this.#parse(response, signal);
  }

  async #parse(response: IncomingMessage, signal?: AbortSignal): Promise<unknown> {
    const body = (await this.read(response, signal)).toString();
    if (!isSuccess(response)) throw replyError(response.statusCode ?? 500, body);
    if (body === '') return undefined;
    try {
      return JSON.parse(body);
    } catch {
      return body; // `_ping` returns OK
    }
  }

  /** Reads the whole body of a response. Rejects if it exceeds the size limit. */
  async read(response: IncomingMessage, signal?: AbortSignal): Promise<Buffer> {
    try {
      return await readAtMost(response, limits.engineResponseBytesMax, tooLarge);
    } catch (error) {
      throw error === tooLarge ? error : this.#failure(error, signal);
    }
  }

  close(): void {
    this.#keepAliveAgent.destroy();
  }

  unavailableError(): EngineError {
    return new EngineError(this.#unavailableText ?? 'the engine is unavailable', true);
  }

  #failure(cause: unknown, signal?: AbortSignal): EngineError {
    const showsCause = this.#unavailableText === undefined || signal?.aborted === true;
    return showsCause ? engineError(cause, signal) : this.unavailableError();
  }
}

const isSuccess = ({ statusCode = 500 }: IncomingMessage): boolean =>
  statusCode < 300 || statusCode === 304; // of a container that is started or stopped already

const queryText = (query: object): string =>
  new URLSearchParams(
    Object.entries(query).map(([name, value]: [string, unknown]): [string, string] => [
      name,
      typeof value === 'string' ? value : JSON.stringify(value),
    ]),
  ).toString();

/** A call as dockerode passes it to its connection layer. */
interface Dialled extends Pick<EngineCall, 'path' | 'method' | 'isStream'> {
  readonly options?: {
    readonly abortSignal?: AbortSignal;
    readonly _query?: object;
    readonly _body?: object;
  };
  readonly authconfig?: { readonly base64: string };
  readonly abortSignal?: AbortSignal;
}

/**
 * Returns dockerode with `send` as its connection layer. Its own, docker-modem, never settles if the engine dies while it sends a response,
 * and formats all options of each request for a debug log that is off (25 ms with a keep-alive agent).
 */
export const dockerOver = (send: (call: EngineCall) => Promise<unknown>): Docker => {
  const sendThen = callbackify(send);
  const dial = (call: Dialled, callback: Parameters<typeof sendThen>[1]): void => {
    sendThen(engineCallOf(call), callback);
  };
  // the types do not have `modem`
  return new Docker({ modem: { dial } } as Docker.DockerOptions);
};

/**
 * Converts a call of dockerode. Its parameters are the query if dockerode has ended the path with `?`, and otherwise the body of a POST.
 * `_query` and `_body` override that (see `asBody`).
 */
function engineCallOf(call: Dialled): EngineCall {
  const { path, method = 'GET', options = {}, isStream = false, authconfig, abortSignal } = call;
  const { abortSignal: signal = abortSignal, _query, _body, ...parameters } = options;
  const [pathWithoutQuery = '', queryPart] = path.split('?');
  const areParametersQuery = queryPart !== undefined;
  const areParametersBody = !areParametersQuery && method === 'POST';
  const query = _query ?? (areParametersQuery ? parameters : {});
  const body = _body ?? (areParametersBody ? parameters : {});
  const hasBody = Object.keys(body).length > 0;
  return {
    method,
    path: pathWithoutQuery,
    query,
    ...(hasBody && { body }),
    registryAuth: authconfig?.base64,
    isStream,
    signal,
  };
}

/** Returns the options for a dockerode call that has both a body and a query. */
export const asBody = <Options>(body: object, query: object = {}): Options =>
  ({ _query: query, _body: body }) as Options;
