import { trustedRootsPem } from '../../domain/ca/signing.ts';
import { Fault } from '../../domain/errors.ts';
import { compareText } from '../../domain/ids.ts';
import type { Client } from '../../domain/model/client.ts';
import type { ResponseOf } from '../../domain/operations/mod.ts';
import type { View } from '../../domain/store/view.ts';
import { type Deps, senderIn } from '../call.ts';
import { subjectsHeardBy } from '../clients/subjects.ts';
import { pick, required } from '../resolve.ts';
import { metaOf } from '../view/meta.ts';
import { textOf } from '../view/readable.ts';
import type { Handlers } from './handler.ts';

export const clientHandlers: Handlers = {
  'client.list': async ({ swarm }) =>
    [...(await swarm.read()).list('client')]
      .toSorted((a, b) => compareText(a.spec.Name, b.spec.Name))
      .map((client) => ({ ...metaOf(client), Spec: client.spec })),
  async 'client.get'({ swarm }, { id }) {
    const client = get(await swarm.read(), id);
    return { ...metaOf(client), Spec: client.spec, Events: subjectsHeardBy(client) };
  },
  async 'client.create'(deps, { spec: { Request, ...spec } }, caller) {
    const made = await deps.swarm.command('client.create', { spec, ...senderIn(caller) });
    const { id } = made as { readonly id: string };
    return grantClient(deps, id, textOf(Request)).catch(async (error: unknown) => {
      await deps.swarm.command('client.remove', { id, ...senderIn(caller) });
      throw error;
    });
  },
  'client.certify': async (deps, { id, request }) =>
    grantClient(deps, get(await deps.swarm.read(), id).id, request),
  async 'client.remove'({ swarm }, { id }, caller) {
    await swarm.command('client.remove', {
      id: get(await swarm.read(), id).id,
      ...senderIn(caller),
    });
    return {};
  },
};

/** What a client connects with: a certificate for the key of its request, the roots and the servers. */
export async function grantClient(
  { swarm, signClient }: Deps,
  id: string,
  request: string,
): Promise<ResponseOf<'client.certify'>> {
  const view = await swarm.read();
  const cluster = view.cluster();
  if (cluster === undefined) throw new Fault('Unavailable', 'there is no cluster');
  return {
    ID: id,
    Certificate: await signClient(cluster, id, request),
    Roots: trustedRootsPem(cluster),
    Servers: [...view.managers()].flatMap(({ manager }) => manager?.bus ?? []),
  };
}

function get(view: View, word: string): Client {
  const named = ({ spec }: Client): boolean => spec.Name === word;
  return required(
    'client',
    word,
    view.get('client', word) ?? pick('client', word, view.list('client'), named),
  );
}
