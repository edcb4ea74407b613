import { type Deps, listRequest, type ObjectActions, type Routes } from '../call.ts';
import { readJson } from '../http/body.ts';
import { disconnectSignal } from '../http/sink.ts';

type Actions = Pick<ObjectActions, 'list' | 'show'> & Partial<ObjectActions>;

/** Returns Docker's standard routes (list, inspect, create, update, remove) for the actions that a kind of object has. */
export function objectRoutes(deps: Deps, kind: string, actions: Actions): Routes {
  const { list, show, create, update, remove } = actions;
  const routes: { -readonly [Route in keyof Routes]: Routes[Route] } = {};
  routes[`GET /${kind}s`] = async ({ query }) => list(deps, listRequest(query));
  routes[`GET /${kind}s/{id}`] = ({ id }) => show(deps, id);
  if (create)
    routes[`POST /${kind}s/create`] = async ({ req, caller, version }) =>
      create(deps, caller, { spec: await readJson(req), apiVersion: version });
  if (update)
    routes[`POST /${kind}s/{id}/update`] = async ({ req, res, id, query, caller, version }) => {
      const given = { id, spec: await readJson(req), version: query.version(kind) };
      return update(
        deps,
        caller,
        { ...given, apiVersion: version },
        disconnectSignal(res, deps.closing),
      );
    };
  if (remove)
    routes[`DELETE /${kind}s/{id}`] = ({ id, caller }) => remove(deps, caller, id, deps.closing);
  return routes;
}
