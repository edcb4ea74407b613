import { requireFeature } from '../../domain/commands/feature.ts';
import { proxyLevel } from '../../domain/format/levels.ts';
import { routesOf } from '../../domain/proxy/routes.ts';
import { required } from '../resolve.ts';
import { domainsOf } from '../../domain/proxy/status.ts';
import {
  type Caller,
  type Deps,
  type Handler,
  listRequest,
  type ObjectActions,
  ok,
  okObjects,
  type RouteReply,
  type Routes,
} from '../call.ts';
import { type AskedFields, requireFields } from '../clients/fields.ts';
import { readJson } from '../http/body.ts';
import { fieldsOrNone } from '../view/readable.ts';

/** What clients do with the HTTPS proxy, over HTTP and on the bus (docs/https.md). */
export const proxyVerbs = {
  enable: {
    summary: 'start the HTTPS proxy, or change its settings; `ID` is its service',
    needs: [],
    takes: ['email', 'directory', 'roots', 'image', 'constraints', 'publishLabels'],
  },
  disable: { summary: 'stop the HTTPS proxy', needs: [], takes: [] },
  retry: {
    summary: 'repeat the failed certificate order of the hostname `id` now',
    needs: ['id'],
    takes: [],
  },
} as const;
export type ProxyVerb = keyof typeof proxyVerbs;

export const listDomains: ObjectActions['list'] = async ({ swarm, wallNow }, asked) => {
  asked.filters.allow('name');
  const domains = domainsOf(await swarm.read(), wallNow()).filter(({ ID }) =>
    asked.filters.prefix('name', ID),
  );
  return okObjects(
    domains.map((shown) => ({ id: shown.ID, shown })),
    asked,
    ({ shown }) => shown,
  );
};

export async function changeProxy(
  { swarm }: Deps,
  verb: ProxyVerb,
  asked: AskedFields,
  caller: Caller,
): Promise<RouteReply> {
  const { needs, takes } = proxyVerbs[verb];
  requireFields(`proxy.${verb}`, { needs, takes }, asked);
  const view = await swarm.read();
  requireFeature(view, proxyLevel, 'HTTPS routes');
  if (verb === 'retry')
    required('domain', String(asked.id), routesOf(view).get(String(asked.id).toLowerCase()));
  const fields = Object.fromEntries([...needs, ...takes].map((name) => [name, asked[name]]));
  const { id } = (await swarm.command(`proxy.${verb}`, { ...fields, ...caller })) as {
    readonly id: string;
  };
  return ok({ ID: id });
}

const handlerOf =
  (deps: Deps, verb: ProxyVerb): Handler =>
  async ({ req, caller }) =>
    changeProxy(deps, verb, fieldsOrNone(await readJson(req)), caller);

export const proxyRoutes = (deps: Deps): Routes => ({
  'GET /natswarm/proxy/domains': ({ query }) => listDomains(deps, listRequest(query)),
  'POST /natswarm/proxy/enable': handlerOf(deps, 'enable'),
  'POST /natswarm/proxy/disable': handlerOf(deps, 'disable'),
  'POST /natswarm/proxy/retry': handlerOf(deps, 'retry'),
});
