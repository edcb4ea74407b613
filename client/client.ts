import type { IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { callOver } from '../domain/operations/http-call.ts';
import type { Call, HttpOperation } from '../domain/operations/mod.ts';
import { volumeMeant } from '../domain/volumes/directories.ts';
import { HttpError } from '../lib/http-error.ts';
import { askJson, findHost, findHostOfAnyVersion, messageIn, openRequest } from './ask-daemon.ts';
import type { DaemonHost } from './host.ts';

/** Sends one request to Docker's API and resolves with its JSON. */
export type Ask = <T>(method: string, path: string, body?: object) => Promise<T>;

/** Returns a function that sends natswarm's own operations. */
export const callsOver = (ask: Ask): Call<HttpOperation> =>
  callOver(({ method, path, body }) => ask(method, path, body));

/** The client of one daemon. A refusal rejects with an `HttpError`. Code that needs only `ask` or `call` takes that function. */
export class Client {
  /** It changes when that manager is rebooted or retired. */
  host: DaemonHost;
  readonly #limit: { readonly signal?: AbortSignal };

  /** @param signal ends all requests, in place of their own deadline */
  constructor(host: DaemonHost, signal?: AbortSignal) {
    this.host = host;
    this.#limit = signal ? { signal } : {};
  }

  /** For the daemon that `--host` selects. */
  static async at(flag: string | undefined): Promise<Client> {
    return new Client(await findHost(flag));
  }

  readonly ask: Ask = (method, path, body) =>
    askJson(this.host, { method, path, body, ...this.#limit });

  /** Sends one of natswarm's own operations. */
  readonly call: Call<HttpOperation> = (name, request) => {
    const send = callsOver(this.ask);
    // the path of a directory cannot be a part of a route
    return name.startsWith('volume.') && 'id' in request
      ? send(name, { ...request, id: volumeMeant(String(request.id)) })
      : send(name, request);
  };

  get<T>(path: string): Promise<T> {
    return this.ask('GET', path);
  }

  async stream(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    const answer = await openRequest(this.host, { method: 'GET', path, signal });
    if (answer.statusCode === 200) return answer;
    throw new HttpError(answer.statusCode ?? 502, messageIn(await buffer(answer)));
  }
}

/** Shorthands for commands that send a single request. */
export const operationsAt =
  (flag: string | undefined): Call<HttpOperation> =>
  async (name, request) =>
    (await Client.at(flag)).call(name, request);

export const getJson = async <T>(flag: string | undefined, path: string): Promise<T> =>
  (await Client.at(flag)).get(path);

/** Like `getJson`, for commands that diagnose a daemon of any version. */
export const getJsonOfAnyVersion = async <T>(flag: string | undefined, path: string): Promise<T> =>
  new Client(await findHostOfAnyVersion(flag)).get(path);
