// Tracks what a service actor's commands have requested of the service's spec, and checks whether another client has overwritten it.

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
const unordered = new Set([
  'Mounts',
  'Ulimits',
  'Networks',
  'Ports',
  'Groups',
  'CapabilityAdd',
  'CapabilityDrop',
]);

const sorted = (key: string, value: unknown): unknown =>
  unordered.has(key) && Array.isArray(value)
    ? value.map((item) => JSON.stringify(item)).sort()
    : value;

/** Adds a command's changes to what was requested so far. Throws if the combined patch is larger than a spec may be. */
export function withPatch(requested: RequestedSpec | undefined, changes: object): RequestedSpec {
  // `true` keeps the nulls, because the result is itself a patch, in which they remove fields.
  const patch = mergePatch(serviceType.schema, requested?.patch, changes, true) as object;
  if (JSON.stringify(patch).length <= limits.specBytesMax) return { ...requested, patch };
  // removals add up without a limit, unlike the spec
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
  const storedNetworkIds = spec.TaskTemplate.Networks?.map(({ Target }) => Target) ?? [];
  // the managers append the proxy's network to a service with routes
  const proxyNetworkId = checkHttpLabels(spec.Labels) && storedNetworkIds.at(-1);
  // Makes a spec comparable: it fills in defaults, turns network names into IDs, drops the proxy's network and sorts the lists.
  const normalized = async (input: unknown): Promise<string> => {
    const replicas = (): number => spec.Mode.Replicated?.Replicas ?? 1;
    const whole = convertServiceSpec(input, { apiVersion: '', newName: () => '', replicas });
    const networks = await Promise.all(
      (whole.TaskTemplate.Networks ?? []).map(async ({ Target, ...rest }) => ({
        ...rest,
        Target: storedNetworkIds.includes(Target) ? Target : await idOf(Target),
      })),
    );
    const Networks = networks.filter(({ Target }) => Target !== proxyNetworkId);
    return JSON.stringify({ ...whole, TaskTemplate: { ...whole.TaskTemplate, Networks } }, sorted);
  };
  return sameData(JSON.parse(await normalized(repeated)), JSON.parse(await normalized(spec)));
}
