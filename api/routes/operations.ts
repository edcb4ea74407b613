import type { Definition, HttpBinding } from '../../domain/interface/operations/definition.ts';
import {
  definitionOf,
  type OperationName,
  operationNames,
} from '../../domain/interface/operations/mod.ts';
import { type Given, readRequest, unwrapped } from '../../domain/interface/operations/request.ts';
import { plainFields } from '../../domain/common/same-data.ts';
import { type Deps, listRequest, type RouteCall, type RouteReply, type Routes } from '../call.ts';
import { readJson } from '../http/body.ts';
import { HttpError } from '../http/errors.ts';
import { runList, runOperation, withWarnings } from '../operations/run.ts';
import { fieldsOrNone } from '../view/readable.ts';

/** Returns the HTTP routes of natswarm's own operations (`domain/interface/operations/`), for those that define one. */
export const operationRoutes = (deps: Deps): Routes =>
  Object.fromEntries(
    operationNames.flatMap((name) => {
      const { http } = definitionOf(name);
      return http ? [[http.route, (call: RouteCall) => serve(deps, name, http, call)]] : [];
    }),
  );

async function serve(
  deps: Deps,
  name: OperationName,
  http: HttpBinding,
  call: RouteCall,
): Promise<RouteReply> {
  const definition = definitionOf(name);
  if (definition.isList)
    return { status: 200, items: await runList(deps, name, listRequest(call.query)) };
  const given = await fieldsIn(definition, http, call);
  const inQuery = hasJsonFields(http) ? call.query.names() : [];
  const { request, warnings } = readRequest(name, definition, 'http', given, inQuery);
  const response = await runOperation(deps, name, request, call.caller, 'http');
  // a header has only ASCII
  const Warning = warnings.map(
    (text) => `299 natswarm ${JSON.stringify(text.replaceAll(/[^ -~]/g, '?'))}`,
  );
  return {
    status: http.status ?? 200,
    headers: warnings.length === 0 ? {} : { Warning: Warning.join(', ') },
    ...(Array.isArray(response)
      ? { items: response }
      : { body: withWarnings(name, response, warnings) }),
  };
}

/** Reports whether the JSON body holds the request's fields. If the binding names a `body`, the whole body is that one field instead. */
const hasJsonFields = ({ route, body }: HttpBinding): boolean =>
  route.startsWith('POST') && body === undefined;

/** Collects an operation's request fields from the path, and from the JSON body or the query. */
async function fieldsIn(
  { request, effect }: Definition,
  http: HttpBinding,
  { req, id, query }: RouteCall,
): Promise<Given> {
  const { route, body } = http;
  const inPath = route.includes('{id}') ? { id } : {};
  if (hasJsonFields(http)) {
    // a route without fields takes any body
    const hasFields = Object.keys(request).some((field) => !(field in inPath));
    const json = await (hasFields ? readJson(req) : readJson(req).catch(() => undefined));
    // A body that is not an object counts as empty, except where running with default fields could delete data.
    if (hasFields && effect === 'destroy' && json && !plainFields(json))
      throw new HttpError(400, 'the body must be a JSON object');
    return { ...fieldsOrNone(json), ...inPath };
  }
  const inQuery = query.names().map((field): [string, unknown] => {
    const schema = Object.hasOwn(request, field) ? request[field] : undefined;
    const isFlag = schema !== undefined && unwrapped(schema).type === 'boolean';
    return [field, isFlag ? query.strictFlag(field, false) : query.get(field) || undefined];
  });
  return {
    ...Object.fromEntries(inQuery),
    ...(body && { [body]: await readJson(req) }),
    ...inPath,
  };
}
