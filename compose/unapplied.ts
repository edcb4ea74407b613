import type { ApiNetwork } from '../domain/model/docker-api.ts';
import type { Fields } from './kept-fields.ts';
import { type DeclaredNetworks, networkDriftWarnings } from './network-drift.ts';
import { orphanWarnings } from './orphans.ts';
import { prunedServices } from './parts.ts';
import type { StackApi } from './stack-api.ts';

interface UnappliedOptions {
  readonly prune: boolean;
  /** Lists the services of all profiles. Resolves with undefined if they cannot be read. */
  readonly definedServices: () => Promise<readonly string[] | undefined>;
}

/** Returns warnings about the edits that deploying this stack file does not apply: deleted services and changed networks. */
export async function unappliedWarnings(
  api: StackApi,
  content: Fields,
  { prune, definedServices }: UnappliedOptions,
): Promise<readonly string[]> {
  const { stack } = api;
  const [prunable, networks, swarm] = await Promise.all([
    prune ? [] : prunedServices(api, content),
    api.list<ApiNetwork>('networks'),
    api.get<{ readonly TrafficEncrypted?: boolean }>('/swarm'),
  ]);
  const names = prunable.map(({ Spec }) => Spec.Name);
  // Most deploys have no such service, and need not run Docker Compose again.
  const defined = names.length > 0 ? await definedServices() : undefined;
  const declarations = (content['networks'] ?? {}) as DeclaredNetworks;
  const isTrafficEncrypted = swarm.TrafficEncrypted === true;
  return [
    ...(defined === undefined ? [] : orphanWarnings(stack, names, defined)),
    ...networkDriftWarnings(declarations, { stack, networks, isTrafficEncrypted }),
  ];
}
