// Tracks what a service actor's commands have requested of the service's spec, and checks whether another client has overwritten it.
// Example: an actor scales a service to 3 replicas, and another client then scales it to 5. The service converges, but repeating the
// actor's patch would change the spec, so the actor's change was overwritten.

import { limits } from '../domain/common/limits.ts';
import type { ServiceSpec } from '../domain/model/spec.ts';
import { sameData } from '../domain/common/same-data.ts';
import { checkHttpLabels } from '../domain/spec/labels/http.ts';
import { mergePatch } from '../domain/spec/merge-patch.ts';
import { convertServiceSpec, serviceType } from '../domain/spec/service.ts';
import { SwarmError } from './errors.ts';

export interface RequestedSpec {
  /** The spec to which a rollback returned. */
  readonly restored?: ServiceSpec | undefined;
  /** Why that spec could not be read. */
  readonly readError?: unknown;
  /** The later changes, as one merge patch. */
  readonly patch: object;
}

/** The docker CLI sorts these lists with every update. */
const unorderedLists = new Set([
  'Mounts',
  'Ulimits',
  'Networks',
  'Ports',
  'Groups',
  'CapabilityAdd',
  'CapabilityDrop',
]);

/** A replacer for `JSON.stringify` that sorts those lists, so that their order does not count as a difference. */
const sortUnorderedLists = (key: string, value: unknown): unknown =>
  unorderedLists.has(key) && Array.isArray(value)
    ? value.map((item) => JSON.stringify(item)).sort()
    : value;

/** Adds a command's changes to what was requested so far. Throws if the combined patch is larger than a spec may be. */
export function withPatch(requested: RequestedSpec | undefined, changes: object): RequestedSpec {
  // `true` keeps the nulls, because the result is itself a patch, in which they remove fields.
  const patch = mergePatch(serviceType.schema, requested?.patch, changes, true) as object;
  if (JSON.stringify(patch).length <= limits.specBytesMax) return { ...requested, patch };
  // A patch can outgrow the spec, because each removed field stays in it as a null.
  throw new SwarmError('Unavailable', 'too many changes share one outcome to check them all');
}

/**
 * Reports whether the spec still has everything that was requested, that is, whether repeating the commands would leave it unchanged.
 * Comparing with a read after each command would miss an overwrite between the command and the read.
 * @param idOf resolves the name of a network
 */
export async function hasRequestedChanges(
  spec: ServiceSpec,
  { restored, readError, patch }: RequestedSpec,
  idOf: (network: string) => Promise<string>,
): Promise<boolean> {
  if (readError !== undefined) throw readError;
  // Repeat the commands on the current spec. Of a rollback, only the task template is checked.
  const { TaskTemplate } = restored ?? spec;
  const repeated = mergePatch(serviceType.schema, { ...spec, TaskTemplate }, patch);
  const normalized = normalizerFor(spec, idOf);
  return sameData(JSON.parse(await normalized(repeated)), JSON.parse(await normalized(spec)));
}

/**
 * Returns a function that turns a variant of the stored spec into comparable JSON. That function fills in defaults, turns network names
 * into IDs, drops the proxy's network and sorts the unordered lists.
 */
function normalizerFor(
  stored: ServiceSpec,
  idOf: (network: string) => Promise<string>,
): (variant: unknown) => Promise<string> {
  const storedNetworkIds = stored.TaskTemplate.Networks?.map(({ Target }) => Target) ?? [];
  // The managers append the proxy's network to a service with HTTP routes.
  const proxyNetworkId = checkHttpLabels(stored.Labels) && storedNetworkIds.at(-1);
  const replicas = (): number => stored.Mode.Replicated?.Replicas ?? 1;
  return async (variant) => {
    const spec = convertServiceSpec(variant, { apiVersion: '', newName: () => '', replicas });
    const networksWithIds = await Promise.all(
      (spec.TaskTemplate.Networks ?? []).map(async ({ Target, ...attachment }) => ({
        ...attachment,
        Target: storedNetworkIds.includes(Target) ? Target : await idOf(Target),
      })),
    );
    const Networks = networksWithIds.filter(({ Target }) => Target !== proxyNetworkId);
    const TaskTemplate = { ...spec.TaskTemplate, Networks };
    return JSON.stringify({ ...spec, TaskTemplate }, sortUnorderedLists);
  };
}
