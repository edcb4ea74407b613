import type { Definition, HttpBinding } from '../../domain/operations/definition.ts';
import { definitionOf, type OperationName, operationNames } from '../../domain/operations/mod.ts';
import { type Given, readRequest, unwrapped } from '../../domain/operations/request.ts';
import { type Deps, listRequest, type RouteCall, type RouteReply, type Routes } from '../call.ts';
import { readJson } from '../http/body.ts';
import { runList, runOperation, withWarnings } from '../operations/run.ts';
import { fieldsOrNone } from '../view/readable.ts';

/** The route of each operation that has one. */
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

const hasJsonFields = ({ route, body }: HttpBinding): boolean =>
  route.startsWith('POST') && body === undefined;

async function fieldsIn(
  { request }: Definition,
  http: HttpBinding,
  { req, id, query }: RouteCall,
): Promise<Given> {
  const { route, body } = http;
  const inPath = route.includes('{id}') ? { id } : {};
  if (hasJsonFields(http)) {
    const json = readJson(req);
    // a route without fields takes any body
    const hasFields = Object.keys(request).some((field) => !(field in inPath));
    return { ...fieldsOrNone(await (hasFields ? json : json.catch(() => undefined))), ...inPath };
  }
  const inQuery = query.names().map((field): [string, unknown] => {
    const schema = Object.hasOwn(request, field) ? request[field] : undefined;
    const { type } = schema ? unwrapped(schema) : { type: '' };
    if (type === 'boolean') return [field, query.strictFlag(field, false)];
    const value = query.get(field) || undefined;
    return [field, value && type === 'number' ? Number(value) : value];
  });
  return {
    ...Object.fromEntries(inQuery),
    ...(body && { [body]: await readJson(req) }),
    ...inPath,
  };
}
