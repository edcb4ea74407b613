import { Fault } from '../../domain/common/errors.ts';
import { requireStackPermission } from '../../domain/interface/clients/permissions.ts';
import { busOperations, type OperationName } from '../../domain/interface/operations/mod.ts';
import { readRequest } from '../../domain/interface/operations/request.ts';
import type { Client } from '../../domain/model/client.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { type Deps, ok, type Routes } from '../call.ts';
import { readJson } from '../http/body.ts';
import { runOperation } from '../operations/run.ts';
import { fieldsOrNone } from '../view/readable.ts';

/** How long a session's request waits for the key's removal, ms. Each further request confirms the key with the leader. */
const watchMs = 5_000;

/**
 * Returns the routes of `natswarm key-session`, which serves an SSH key. Every other caller on the socket is an administrator, whereas
 * these requests have only the permissions of the key with this ID.
 */
export function keyRoutes(deps: Deps): Routes {
  const { swarm } = deps;
  const keyWith = async (id: string): Promise<Client> => {
    const client = (await swarm.read()).get('client', id);
    if (client?.spec.PublicKey !== undefined) return client;
    throw new Fault('PermissionDenied', 'this key was revoked', 'manager', 'client-removed');
  };
  return {
    'GET /natswarm/keys/{id}': async ({ id, query }) => {
      const removed = new AbortController();
      const unwatch = swarm.watch((changes) => {
        if (changes.some((one) => one.kind === 'client' && one.id === id)) removed.abort();
      });
      try {
        const key = await keyWith(id);
        if (query.flag('wait')) await pause(systemClock, watchMs, removed.signal);
        return ok((removed.signal.aborted ? await keyWith(id) : key).spec);
      } finally {
        unwatch();
      }
    },
    'POST /natswarm/keys/{id}': async ({ id, req }) => {
      const { operation, request: given } = fieldsOrNone(await readJson(req));
      const [key, name] = [await keyWith(id), String(operation)];
      const definition = busOperations.get(name);
      if (definition?.forStack === undefined || definition.http === undefined)
        throw new Fault('PermissionDenied', 'keys have no such operation');
      const { request } = readRequest(name, definition, 'bus', fieldsOrNone(given));
      requireStackPermission(key, name, request);
      const caller = { by: `client ${key.spec.Name}` };
      return ok(await runOperation(deps, name as OperationName, request, caller, 'http'));
    },
  };
}
