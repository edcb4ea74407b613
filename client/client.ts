import type { IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { callOver } from '../domain/interface/operations/http-call.ts';
import type { Call, HttpOperation } from '../domain/interface/operations/mod.ts';
import { recordNameOf } from '../domain/orchestration/volume-placement/directories.ts';
import { HttpError } from '../lib/http-error.ts';
import {
  requestJson,
  findHost,
  findHostOfAnyVersion,
  messageIn,
  openRequest,
} from './daemon-request.ts';
import type { DaemonHost } from './host.ts';

/** Sends one request to Docker's API and resolves with its JSON. */
export type SendRequest = <T>(method: string, path: string, body?: object) => Promise<T>;

/** Returns a function that sends natswarm's own operations. */
export const callsOver = (sendRequest: SendRequest): Call<HttpOperation> =>
  callOver(({ method, path, body }) => sendRequest(method, path, body));

/**
 * The API client of one daemon. An error status rejects with an `HttpError`. Code that needs only `sendRequest` or `call` takes that
 * function instead of the client.
 */
export class Client {
  /** The daemon that receives the requests. It is replaced when that manager is rebooted or retired. */
  host: DaemonHost;
  readonly #limit: { readonly signal?: AbortSignal };

  /** Creates a client. A `signal` aborts its requests and replaces their default deadline. */
  constructor(host: DaemonHost, signal?: AbortSignal) {
    this.host = host;
    this.#limit = signal ? { signal } : {};
  }

  /** Returns a client for the daemon that `--host` selects. */
  static async at(flag: string | undefined): Promise<Client> {
    return new Client(await findHost(flag));
  }

  readonly sendRequest: SendRequest = (method, path, body) =>
    requestJson(this.host, { method, path, body, ...this.#limit });

  /** Sends one of natswarm's own operations. */
  readonly call: Call<HttpOperation> = (name, request) => {
    const send = callsOver(this.sendRequest);
    // A directory's path cannot be part of a route, so it is converted to the name under which the swarm tracks it.
    return name.startsWith('volume.') && 'id' in request
      ? send(name, { ...request, id: recordNameOf(String(request.id)) })
      : send(name, request);
  };

  get<T>(path: string): Promise<T> {
    return this.sendRequest('GET', path);
  }

  async stream(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    const response = await openRequest(this.host, { method: 'GET', path, signal });
    if (response.statusCode === 200) return response;
    throw new HttpError(response.statusCode ?? 502, messageIn(await buffer(response)));
  }
}

/** Returns a function that sends natswarm's operations to the daemon that `--host` selects. It is a shorthand for simple commands. */
export const operationsAt =
  (flag: string | undefined): Call<HttpOperation> =>
  async (name, request) =>
    (await Client.at(flag)).call(name, request);

export const getJson = async <T>(flag: string | undefined, path: string): Promise<T> =>
  (await Client.at(flag)).get(path);

/** Reads JSON from a daemon without checking its version, for diagnostic commands. */
export const getJsonOfAnyVersion = async <T>(flag: string | undefined, path: string): Promise<T> =>
  new Client(await findHostOfAnyVersion(flag)).get(path);
