/** The action that does what `natswarm release rollback` does. */

import { crc32 } from 'node:zlib';
import type { callOver } from '../../domain/interface/operations/http-call.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { shellWord } from '../../domain/common/shell.ts';
import type { Preview, StackAction } from '../model/protocol.ts';
import { assertPreviewed } from './actions.ts';

type Call = ReturnType<typeof callOver>;
type Plan = ResponseOf<'release.rollback'>;

const verbs = { '+': 'Creates', '~': 'Changes', '-': 'Removes' } as const;

/** Returns a checksum of the rollback plan. A stack has no version, so this shows whether a preview is outdated. */
const versionOf = ({ Restores, Changes }: Plan): number =>
  crc32(JSON.stringify([Restores, Changes]));

/** Previews a stack's rollback. The details of each change are omitted, because they may quote commands and labels. */
export async function previewRollback(call: Call, { stack }: StackAction): Promise<Preview> {
  const plan = await call('release.rollback', { id: stack, dryRun: true });
  return {
    version: versionOf(plan),
    command: `natswarm release rollback ${shellWord(stack)}`,
    created: [],
    removed: [],
    replaced: [],
    waiting: [],
    counts: { created: 0, removed: 0, replaced: 0, waiting: 0 },
    reasons: [
      `Restores release ${plan.Restores}. Volumes keep their present data.`,
      ...plan.Changes.map(({ Mark, Text }) => `${verbs[Mark]} ${Text}`),
      ...(plan.Warnings ?? []).map((warning) => `Warning: ${warning}`),
    ],
  };
}

/** Rolls a stack back, without waiting for its tasks. Throws an `HttpError` if the plan has changed since the preview. */
export async function rollBack(call: Call, action: StackAction): Promise<void> {
  // The images are checked by the rollback itself.
  const plan = await call('release.rollback', {
    id: action.stack,
    dryRun: true,
    ignoreImages: true,
  });
  assertPreviewed(action, versionOf(plan));
  // The previewed release is named only if there are changes: naming one when there is nothing to undo would reset the replica counts.
  const to = plan.Changes.length > 0 ? plan.Restores : undefined;
  await call('release.rollback', { id: action.stack, to, detach: true });
}
