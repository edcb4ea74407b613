import {
  mayLearnOfAbsence,
  requirePermission,
} from '../../domain/interface/clients/permissions.ts';
import { Fault } from '../../domain/common/errors.ts';
import { isId } from '../../domain/common/ids.ts';
import type { Client } from '../../domain/model/client.ts';
import type { Service } from '../../domain/model/objects.ts';
import type { Definition } from '../../domain/interface/operations/definition.ts';
import type { Given } from '../../domain/interface/operations/request.ts';
import { decode } from '../../domain/model/decode.ts';
import { serviceType } from '../../domain/spec/service.ts';
import { jobTemplateNamed } from '../../domain/store/lookups.ts';
import type { View } from '../../domain/store/view.ts';
import type { ClientsManager } from './ports.ts';

/**
 * Checks that a bus client has permission for a request. Returns the request with the full ID of its service or network, so that the API
 * acts on the object that was checked. Throws `PermissionDenied` otherwise. A missing service is reported as `NotFound` only if the
 * client's permissions cover its name, or if it is a job requested by ID.
 */
export async function authorizeRequest(
  manager: Pick<ClientsManager, 'view' | 'read'>,
  client: Client,
  operation: string,
  definition: Definition,
  request: Given,
): Promise<Given> {
  const { permission } = definition;
  // Only these two permissions can be limited to certain services or stacks. For the others, the operation alone decides.
  if (permission !== 'service' && permission !== 'logs') {
    requirePermission(client, operation, definition);
    const isOfNetwork = operation.startsWith('network.') && 'id' in request;
    return isOfNetwork ? { id: networkIdOf(await manager.read(), String(request['id'])) } : request;
  }
  if (!('id' in request)) {
    // A request without an ID is checked against the name and labels in its spec, as when it creates a service.
    // Decode the spec as the API does, which matches field names case-insensitively, like Go.
    const { Name = '', Labels } = decode(serviceType, request['spec']);
    requirePermission(client, operation, definition, { Name, Labels });
    return request;
  }
  const idOrName = String(request['id']);
  // With a `key`, the request is about a dispatched job, and its `id` is the name of the job's template.
  if ('key' in definition.request && request['key'] !== undefined) {
    requirePermission(
      client,
      operation,
      definition,
      templateOf(await manager.read(), idOrName),
      idOrName,
    );
    return request;
  }
  // The service may have just been created through another manager.
  const found = serviceOf(manager.view(), idOrName) ?? serviceOf(await manager.read(), idOrName);
  // A client that dispatches jobs knows a job only by its ID. IDs cannot be guessed, so reporting a missing one reveals nothing.
  const isJobId = definition.isForDispatchers && permission === 'service' && isId(idOrName);
  if (found === undefined && (mayLearnOfAbsence(client, idOrName) || isJobId))
    throw new Fault('NotFound', `service ${idOrName} not found`);
  requirePermission(client, operation, definition, found?.spec, found?.dispatch?.template);
  return found === undefined ? request : { ...request, id: found.id };
}

/** Returns the ID of a swarm network, or throws `NotFound`. Unlike Docker's API, it does not accept the engine's local networks. */
function networkIdOf(view: View, idOrName: string): string {
  const [byName] = view.where('network', 'name', idOrName);
  const found = view.get('network', idOrName) ?? byName;
  if (found !== undefined) return found.id;
  throw new Fault('NotFound', `network ${idOrName} not found`);
}

/** Returns a job template's name and labels. If the template was removed, one of its jobs supplies the labels, and so the stack. */
function templateOf(view: View, Name: string): Pick<Service['spec'], 'Name' | 'Labels'> {
  const [job] = view.where('service', 'template', Name);
  return { Name, Labels: (jobTemplateNamed(view, Name) ?? job)?.spec.Labels ?? {} };
}

/** Finds a service by its full ID or its exact name. */
function serviceOf(view: View, idOrName: string): Service | undefined {
  const byName = view.serviceByName(idOrName);
  return view.service(idOrName) ?? (byName?.spec.Name === idOrName ? byName : undefined);
}
