import { type Call, definitionOf, type HttpOperation, operations } from './mod.ts';
import { invalid } from '../../spec/faults.ts';
import { nameOn } from './request.ts';

export interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly body?: object | undefined;
}

/** Makes a typed client of the daemon's routes from a function that sends a request and parses its JSON. */
export const callOver =
  (send: (request: HttpRequest) => Promise<unknown>): Call<HttpOperation> =>
  async (name, request) =>
    send(httpRequestOf(name, request)) as Promise<never>;

function httpRequestOf(name: HttpOperation, request: object): HttpRequest {
  const definition = definitionOf(name);
  const [method = '', route = ''] = operations[name].http.route.split(' ');
  const wholeBody = definition.http?.body;
  let path = route;
  let body: Record<string, unknown> | undefined = method === 'POST' ? {} : undefined;
  const query = new URLSearchParams();
  for (const [field, value] of Object.entries(request) as [string, string | undefined][]) {
    if (value === undefined) continue;
    // An empty part would change the path, as when a script's variable is not set.
    if (value === '' && route.includes(`{${field}}`)) throw invalid('a name must not be empty');
    if (route.includes(`{${field}}`)) path = route.replace(`{${field}}`, encodeURIComponent(value));
    else if (field === wholeBody) body = Object(value) as typeof body;
    else if (body && !wholeBody) body[nameOn('http', definition, field)] = value;
    else query.set(field, value);
  }
  return { method, path: query.size === 0 ? path : `${path}?${query.toString()}`, body };
}
