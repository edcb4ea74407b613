import { mayMiss, requireRight } from '../../domain/clients/rights.ts';
import { Fault } from '../../domain/errors.ts';
import { isId } from '../../domain/ids.ts';
import type { Client } from '../../domain/model/client.ts';
import type { Service } from '../../domain/model/objects.ts';
import type { Definition } from '../../domain/operations/definition.ts';
import type { Given } from '../../domain/operations/request.ts';
import { decode } from '../../domain/model/decode.ts';
import { serviceType } from '../../domain/spec/service.ts';
import { jobTemplateNamed } from '../../domain/store/lookups.ts';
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
  if ('key' in definition.request && asked['key'] !== undefined) {
    requireRight(client, operation, definition, templateOf(await manager.read(), word), word);
    return asked;
  }
  // another manager may have made it just now
  const found = serviceOf(manager.view(), word) ?? serviceOf(await manager.read(), word);
  // A dispatcher knows its job only by its ID. IDs cannot be guessed, so their absence is no secret.
  const isJobId = definition.isForDispatchers && permission === 'service' && isId(word);
  if (found === undefined && (mayMiss(client, word) || isJobId))
    throw new Fault('NotFound', `service ${word} not found`);
  requireRight(client, operation, definition, found?.spec, found?.dispatch?.template);
  return found === undefined ? asked : { ...asked, id: found.id };
}

/** Finds networks of the cluster only: Docker's API would accept one of the engine, too. Throws `NotFound`. */
function networkIdOf(view: View, word: string): string {
  const [named] = view.where('network', 'name', word);
  const found = view.get('network', word) ?? named;
  if (found !== undefined) return found.id;
  throw new Fault('NotFound', `network ${word} not found`);
}

/** The jobs of a template that was removed still show its stack. */
function templateOf(view: View, Name: string): Pick<Service['spec'], 'Name' | 'Labels'> {
  const [job] = view.where('service', 'template', Name);
  return { Name, Labels: (jobTemplateNamed(view, Name) ?? job)?.spec.Labels ?? {} };
}

function serviceOf(view: View, word: string): Service | undefined {
  const named = view.serviceByName(word);
  return view.service(word) ?? (named?.spec.Name === word ? named : undefined);
}
