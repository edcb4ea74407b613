import type { Fields } from '../translate/supported-fields.ts';
import type { NetworkDrift } from './network-drift.ts';
import { orphanWarnings } from './orphans.ts';
import { prunedServices } from '../submit/parts.ts';
import type { StackApi } from '../stack-api.ts';

interface UnappliedOptions {
  readonly prune: boolean;
  readonly drifts: readonly NetworkDrift[];
  /** Lists the services of all profiles. Resolves with undefined if they cannot be read. */
  readonly definedServices: () => Promise<readonly string[] | undefined>;
}

/** Returns warnings about the edits that deploying this stack file does not apply: deleted services and changed networks. */
export async function unappliedWarnings(
  api: StackApi,
  content: Fields,
  { prune, drifts, definedServices }: UnappliedOptions,
): Promise<readonly string[]> {
  const prunable = prune ? [] : await prunedServices(api, content);
  const names = prunable.map(({ Spec }) => Spec.Name);
  // Most deploys have no such service, and need not run Docker Compose again.
  const defined = names.length > 0 ? await definedServices() : undefined;
  return [
    ...(defined === undefined ? [] : orphanWarnings(api.stack, names, defined)),
    ...drifts.map(({ text }) => text),
  ];
}
