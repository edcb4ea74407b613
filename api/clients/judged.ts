import { mayMiss, requireRight } from '../../domain/clients/rights.ts';
import { Fault } from '../../domain/errors.ts';
import type { Client } from '../../domain/model/client.ts';
import type { Service } from '../../domain/model/objects.ts';
import type { Definition } from '../../domain/operations/definition.ts';
import type { Given } from '../../domain/operations/request.ts';
import { decode } from '../../domain/model/decode.ts';
import { serviceType } from '../../domain/spec/service.ts';
import type { View } from '../../domain/store/view.ts';
import type { ClientsManager } from './ports.ts';

/**
 * Checks the client's rights. Returns the request with the whole ID of its service, so that the API finds the same one. Throws
 * `PermissionDenied`, and `NotFound` for a service that would be the client's own.
 */
export async function judged(
  manager: Pick<ClientsManager, 'view' | 'read'>,
  client: Client,
  operation: string,
  definition: Definition,
  asked: Given,
): Promise<Given> {
  const { permission } = definition;
  if (permission !== 'service' && permission !== 'logs') {
    requireRight(client, operation, definition);
    const isOfNetwork = operation.startsWith('network.') && 'id' in asked;
    return isOfNetwork ? { id: networkIdOf(await manager.read(), String(asked['id'])) } : asked;
  }
  if (!('id' in asked)) {
    // like the API: Go matches names of fields in any case
    const { Name = '', Labels } = decode(serviceType, asked['spec']);
    requireRight(client, operation, definition, { Name, Labels });
    return asked;
  }
  const word = String(asked['id']);
  // another manager may have made it just now
  const found = serviceOf(manager.view(), word) ?? serviceOf(await manager.read(), word);
  if (found === undefined && mayMiss(client, word))
    throw new Fault('NotFound', `service ${word} not found`);
  requireRight(client, operation, definition, found?.spec);
  return found === undefined ? asked : { ...asked, id: found.id };
}

/** Finds networks of the cluster only: Docker's API would accept one of the engine, too. Throws `NotFound`. */
function networkIdOf(view: View, word: string): string {
  const [named] = view.where('network', 'name', word);
  const found = view.get('network', word) ?? named;
  if (found !== undefined) return found.id;
  throw new Fault('NotFound', `network ${word} not found`);
}

function serviceOf(view: View, word: string): Service | undefined {
  const named = view.serviceByName(word);
  return view.service(word) ?? (named?.spec.Name === word ? named : undefined);
}
