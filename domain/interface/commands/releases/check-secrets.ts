import { sendersOf } from '../../../orchestration/sessions/client-identity.ts';
import { holdsPermission } from '../../clients/permissions.ts';
import type { ContentChange } from '../../../model/dependency.ts';
import { dependencySpecFrom } from '../../../spec/dependency.ts';
import { newestOf } from '../../../releases/content.ts';
import { contentChangeOf } from '../../../releases/secret-values.ts';
import type { View } from '../../../store/view.ts';
import type { CommandContext } from '../command.ts';
import { nameIn, type Submission } from './deploy.ts';
import { inAnyOrder } from './draft.ts';

export interface CheckedSecrets {
  /** The specs with which the release is rehearsed. */
  readonly specs: readonly object[];
  /** What a deploy would do to each existing secret, by its name. */
  readonly changes: Readonly<Record<string, ContentChange>>;
}

/**
 * Reports whether the sender may compare values with stored secrets. A comparison can confirm a guess, so it is only for senders that
 * may deploy, which lets them read any secret anyway.
 */
function mayCompare(view: View, sender: string | undefined): boolean {
  const clients = sendersOf(view, sender);
  if (clients === undefined) return true;
  return clients.length > 0 && clients.every((client) => holdsPermission(client, 'release.submit'));
}

/**
 * Compares the secrets of a dry run with the stored ones. Only values that are reported as changed remain in the specs, because the
 * rehearsal's steps, warnings and refusals would also reveal whether a value matches.
 */
export function checkSecrets(
  view: View,
  { sender, sha256 }: CommandContext,
  { secrets = [], apiVersion = '' }: Submission,
): CheckedSecrets {
  const compares = mayCompare(view, sender);
  const changes = new Map<string, ContentChange>();
  const specs: object[] = [];
  const check = (given: object): void => {
    // Field names are case-insensitive, so only the decoded spec has its data in one place.
    const spec = dependencySpecFrom('secret', given, apiVersion);
    const current = newestOf(view, 'secret', spec.Name);
    const change = current && compares ? contentChangeOf(sha256, current, spec.Data) : undefined;
    if (change) changes.set(spec.Name, change);
    specs.push(current && change !== 'changed' ? { ...spec, Data: '' } : given);
  };
  const [refusal] = inAnyOrder(
    secrets.map((given) => ({ name: nameIn(given), run: () => check(given) })),
  );
  if (refusal) throw refusal;
  return { specs, changes: Object.fromEntries(changes) };
}
