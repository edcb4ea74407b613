import { requireFeature } from '../../domain/interface/commands/feature.ts';
import { definitionOf, type OperationName } from '../../domain/interface/operations/mod.ts';
import type { Transport } from '../../domain/interface/operations/request.ts';
import { isRecord } from '../../domain/common/same-data.ts';
import type { Caller, Deps, ListRequest, ObjectActions } from '../call.ts';
import { alertHandlers } from './alert.ts';
import { clientHandlers } from './client.ts';
import { containerHandlers } from './container.ts';
import { dispatchHandlers } from './dispatch.ts';
import { encryptionHandlers } from './encryption.ts';
import { forward, type Handlers } from './handler.ts';
import { imageHandlers } from './image.ts';
import { jobHandlers } from './job.ts';
import { maintenanceHandlers } from './maintenance.ts';
import { objectHandlers } from './objects.ts';
import { proxyHandlers } from './proxy.ts';
import { rebalance } from './rebalance.ts';
import { recoveryHandlers } from './recovery.ts';
import { registryHandlers } from './registry.ts';
import { releaseHandlers } from './release.ts';
import { serviceHandlers } from './service.ts';
import { serviceStatusHandlers } from './service-status.ts';
import { shipHandlers } from './ship.ts';
import { stackHandlers } from './stack.ts';
import { volumeHandlers } from './volume.ts';

/** The handlers of the operations. An operation without one is forwarded to the leader's command of the same name. */
export const handlers: Handlers = {
  ...objectHandlers,
  ...serviceHandlers,
  ...serviceStatusHandlers,
  ...jobHandlers,
  ...dispatchHandlers,
  ...containerHandlers,
  'service.rebalance': rebalance,
  ...releaseHandlers,
  ...shipHandlers,
  ...volumeHandlers,
  ...stackHandlers,
  ...recoveryHandlers,
  ...alertHandlers,
  ...maintenanceHandlers,
  ...encryptionHandlers,
  ...proxyHandlers,
  ...imageHandlers,
  ...registryHandlers,
  ...clientHandlers,
};

type AnyHandler = (
  deps: Deps,
  request: object,
  caller: Caller,
  transport: Transport,
) => Promise<unknown>;

export async function runOperation(
  deps: Deps,
  name: OperationName,
  request: object,
  caller: Caller,
  transport: Transport,
): Promise<unknown> {
  const { feature } = definitionOf(name);
  if (feature !== undefined) requireFeature(await deps.swarm.read(), ...feature);
  return ((handlers[name] ?? forward(name)) as AnyHandler)(deps, request, caller, transport);
}

/** Runs a list operation. The returned objects are produced one by one, while they are sent. */
export async function runList(
  deps: Deps,
  name: OperationName,
  request: ListRequest,
): Promise<Iterable<unknown>> {
  return (await (handlers[name] as ObjectActions['list'])(deps, request)).items ?? [];
}

/** Adds the warnings about a request to the response of a mutating operation, because callers expect them there. */
export function withWarnings(
  name: OperationName,
  response: unknown,
  warnings: readonly string[],
): unknown {
  if (warnings.length === 0 || definitionOf(name).effect === 'read' || !isRecord(response))
    return response;
  return { ...response, Warnings: [response['Warnings'] ?? [], warnings].flat() };
}
