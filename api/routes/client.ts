import { trustedRootsPem } from '../../domain/ca/signing.ts';
import { Fault } from '../../domain/errors.ts';
import { compareText } from '../../domain/ids.ts';
import type { Client } from '../../domain/model/client.ts';
import type { View } from '../../domain/store/view.ts';
import { readJson } from '../http/body.ts';
import { type Deps, ok, okList, type Routes, senderIn } from '../call.ts';
import { subjectsHeardBy } from '../clients/subjects.ts';
import { pick, unknownObject } from '../resolve.ts';
import { metaOf } from '../view/meta.ts';
import { fieldsOrNone, textOf } from '../view/readable.ts';

/** Programs on the bus; natswarm's own routes. */
export function clientRoutes(deps: Deps): Routes {
  const { swarm } = deps;
  return {
    'GET /natswarm/clients': async () => {
      const all = [...(await swarm.read()).list('client')];
      return okList(
        all.toSorted((a, b) => compareText(a.spec.Name, b.spec.Name)),
        (client) => ({ ...metaOf(client), Spec: client.spec }),
      );
    },
    'GET /natswarm/clients/{id}': async ({ id }) => {
      const client = get(await swarm.read(), id);
      return ok({ ...metaOf(client), Spec: client.spec, Events: subjectsHeardBy(client) });
    },
    'POST /natswarm/clients/create': async (call) => {
      const sender = senderIn(call.caller);
      const { Request, ...spec } = fieldsOrNone(await readJson(call.req));
      const made = await swarm.command('client.create', { spec, ...sender });
      const { id } = made as { readonly id: string };
      try {
        return { status: 201, body: await grantClient(deps, id, Request) };
      } catch (error) {
        await swarm.command('client.remove', { id, ...sender });
        throw error;
      }
    },
    'POST /natswarm/clients/{id}/renew': async ({ req, id: word }) => {
      const { Request } = fieldsOrNone(await readJson(req));
      return ok(await grantClient(deps, get(await swarm.read(), word).id, Request));
    },
    'DELETE /natswarm/clients/{id}': async (call) => {
      const { id } = get(await swarm.read(), call.id);
      await swarm.command('client.remove', { id, ...senderIn(call.caller) });
      return { status: 204 };
    },
  };
}

/** What a client connects with: a certificate for the key of its request, the roots and the servers. */
export async function grantClient(
  { swarm, signClient }: Deps,
  id: string,
  request: unknown,
): Promise<object> {
  const view = await swarm.read();
  const cluster = view.cluster();
  if (cluster === undefined) throw new Fault('Unavailable', 'there is no cluster');
  return {
    ID: id,
    Certificate: await signClient(cluster, id, textOf(request)),
    Roots: trustedRootsPem(cluster),
    Servers: [...view.managers()].flatMap(({ manager }) => manager?.bus ?? []),
  };
}

function get(view: View, word: string): Client {
  const named = ({ spec }: Client): boolean => spec.Name === word;
  const found = view.get('client', word) ?? pick('client', word, view.list('client'), named);
  if (found === undefined) throw unknownObject('client', word);
  return found;
}
