import { trustedRootsPem } from '../../domain/managers/ca/signing.ts';
import { allClients, ownerOf } from '../../domain/orchestration/sessions/client-identity.ts';
import { Fault } from '../../domain/common/errors.ts';
import { compareText } from '../../domain/common/ids.ts';
import type { Client } from '../../domain/model/client.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { shipReachOf } from '../../domain/interface/clients/key-reach.ts';
import { keysOf } from '../../domain/interface/clients/keys.ts';
import { hostOfNode } from '../../domain/store/lookups.ts';
import type { View } from '../../domain/store/view.ts';
import { type Deps, withoutIdempotencyKey } from '../call.ts';
import { consumersOf, standbyActorsOf } from '../clients/consumer-view.ts';
import { eventSubjectsOf } from '../clients/subjects.ts';
import { pick, required } from '../resolve.ts';
import { metaOf } from '../view/meta.ts';
import { textOf } from '../view/readable.ts';
import { past } from '../watch/past.ts';
import { type Handlers, responseOf } from './handler.ts';

/** The operations that manage bus clients: external programs with their own certificate and permissions. */
export const clientHandlers: Handlers = {
  async 'client.list'({ swarm }) {
    const view = await swarm.read();
    return allClients(view)
      .toSorted((a, b) => compareText(a.spec.Name, b.spec.Name))
      .map((client) => clientView(view, client));
  },
  async 'client.get'({ swarm }, { id }) {
    const view = await swarm.read();
    const client = get(view, id);
    return {
      ...clientView(view, client),
      Events: eventSubjectsOf(client),
      Consumers: await consumersOf(view, client, past.read),
      Actors: standbyActorsOf(view, client),
    };
  },
  /** Removes one of the client's consumers (durable event readers). */
  async 'client.forget'({ swarm }, { id, name }, caller) {
    const { id: client } = get(await swarm.read(), id);
    await swarm.command('consumer.remove', { client, name, ...withoutIdempotencyKey(caller) });
    return {};
  },
  async 'client.create'(deps, { spec: { Request, ...spec } }, caller) {
    const made = await deps.swarm.command('client.create', {
      spec,
      ...withoutIdempotencyKey(caller),
    });
    const { id } = made as { readonly id: string };
    // `Request` is the certificate signing request. If no certificate can be issued, the new client is removed again.
    return grantClient(deps, id, textOf(Request)).catch(async (error: unknown) => {
      await deps.swarm.command('client.remove', { id, ...withoutIdempotencyKey(caller) });
      throw error;
    });
  },
  async 'client.create-key'({ swarm }, { name, allow, publicKey }, caller) {
    const spec = { Name: name, Allow: allow, PublicKey: publicKey };
    const made = await swarm.command('client.create', { spec, ...withoutIdempotencyKey(caller) });
    const { ID } = responseOf(made);
    return { ID, Reach: shipReachOf(await swarm.read(), allow) };
  },
  async 'client.authorize'({ swarm }, { dryRun = false }) {
    const view = await swarm.read();
    if (dryRun && keysOf(view).length === 0) return [];
    const reports = Array.from(view.managers(), async ({ id }) => ({
      ID: id,
      Hostname: hostOfNode(view, id),
      ...(await swarm.authorizeKeys(id, dryRun)),
    }));
    return (await Promise.all(reports)).sort((a, b) => compareText(a.Hostname, b.Hostname));
  },
  'client.certify': async (deps, { id, request }) =>
    grantClient(deps, getStandaloneClient(await deps.swarm.read(), id).id, request),
  async 'client.remove'({ swarm }, { id }, caller) {
    await swarm.command('client.remove', {
      id: getStandaloneClient(await swarm.read(), id).id,
      ...withoutIdempotencyKey(caller),
    });
    return {};
  },
};

/** Issues what a client needs to connect: a certificate for the key in its signing request, the root certificates and the bus servers. */
export async function grantClient(
  { swarm, signClient }: Deps,
  id: string,
  request: string,
): Promise<ResponseOf<'client.certify'>> {
  const view = await swarm.read();
  const cluster = view.cluster();
  if (cluster === undefined) throw new Fault('Unavailable', 'there is no cluster');
  if (view.get('client', id)?.spec.PublicKey !== undefined)
    throw new Fault('FailedPrecondition', 'this client is an SSH key, which has no certificate');
  return {
    ID: id,
    Certificate: await signClient(cluster, id, request),
    Roots: trustedRootsPem(cluster),
    Servers: [...view.managers()].flatMap(({ manager }) => manager?.bus ?? []),
  };
}

const clientView = (view: View, client: Client): ResponseOf<'client.list'>[number] => ({
  ...metaOf(client),
  Spec: client.spec,
  ...(view.service(client.id) && { IsService: true }),
});

function get(view: View, nameOrId: string): Client {
  const named = ({ spec }: Client): boolean => spec.Name === nameOrId;
  return required(
    'client',
    nameOrId,
    ownerOf(view, nameOrId) ?? pick('client', nameOrId, allClients(view), named),
  );
}

/** Finds a registered client by ID or name. Throws for a service that acts as a client, because its nodes manage its credentials. */
function getStandaloneClient(view: View, nameOrId: string): Client {
  const client = get(view, nameOrId);
  if (view.service(client.id) === undefined) return client;
  throw new Fault(
    'FailedPrecondition',
    `${client.spec.Name} is a service, whose nodes renew its credentials. To revoke them, remove its label natswarm.client.allow`,
  );
}
