import * as v from 'valibot';
import { stackLabel, stackOf } from '../clients/rights.ts';
import { daemonFault } from '../errors.ts';
import { limits } from '../limits.ts';
import type { Release } from '../model/release.ts';
import { releaseOperations } from '../operations/release.ts';
import { printableLine } from '../printable.ts';
import { compact } from '../spec/compact.ts';
import { invalid } from '../spec/faults.ts';
import { contentOf, isSameContent, withUnusedFiles } from '../stacks/content.ts';
import { Deploy } from '../stacks/deploy.ts';
import { Draft } from '../stacks/draft.ts';
import {
  authorOf,
  currentOf,
  historyOf,
  holderOf,
  isGood,
  previousGoodOf,
  releasesOf,
  trimmed,
  unfinishedOf,
} from '../stacks/history.ts';
import { ended } from '../stacks/plan-release.ts';
import { Restore } from '../stacks/restore.ts';
import { type Draft as Unstored, patchOf } from '../store/changes.ts';
import type { Context, View } from '../store/view.ts';
import { type Command, command, type Decision, field } from './command.ts';

interface Submitter {
  readonly id: string;
  readonly author?: string | undefined;
  readonly key?: string | undefined;
  readonly via?: string | undefined;
  readonly timeoutMs?: number | undefined;
}
type Own = Pick<Release, 'content'> & Partial<Unstored<'release'>>;

const defaultTimeoutMs = 600_000;
const shortText = (text: string | undefined): string | undefined =>
  text ? printableLine(text.slice(0, limits.senderLengthMax)) : undefined;

function add(draft: Draft, stack: string, own: Own): Release {
  const { number = 0, id: newest, removedAt } = historyOf(draft.view, stack).at(-1) ?? {};
  if (newest && removedAt) draft.apply(patchOf('release', newest, { removedAt: undefined }));
  const id = draft.ctx.newId();
  const first = { id, stack, number: number + (own.isRepeat ? 0 : 1), outcome: 'running' } as const;
  draft.apply({ op: 'put', kind: 'release', object: compact({ ...first, ...own }) });
  draft.apply(...trimmed(draft.view, stack));
  return draft.view.get('release', id) as Release;
}

/** Adds a release in place of the unfinished one. */
function begin(draft: Draft, given: Submitter, own: Own, steps: readonly string[]): Decision {
  const { now, sender } = draft.ctx;
  const unfinished = unfinishedOf(draft.view, given.id);
  if (unfinished) draft.apply(ended(unfinished, 'replaced', now));
  const { id, number } = add(draft, given.id, {
    ...compact({
      author: shortText(given.author),
      key: shortText(given.key),
      sender: shortText(given.via || sender),
    }),
    deadline: now + (given.timeoutMs ?? defaultTimeoutMs),
    ...own,
  });
  const warnings = [...new Set(draft.warnings)];
  return { changes: draft.changes, result: { id, number, steps, warnings } };
}

/** The response to a request that was sent again because its outcome was unknown. */
function repeated(view: View, { id: stack, key }: Submitter): Decision | undefined {
  const known = releasesOf(view, stack).find((one) => key && one.key === shortText(key));
  return known && { changes: [], result: { id: known.id, number: known.number, steps: [] } };
}

export const releaseSubmit: Command = command(
  'release.submit',
  {
    ...releaseOperations['release.submit'].request,
    services: v.array(v.looseObject({ spec: v.looseObject({}) }), 'a list of services'),
    via: field.text,
  },
  (view, ctx, body) => {
    const { id: stack, rollbackOnFailure } = body;
    if (stackOf({ [stackLabel]: stack }) === undefined)
      throw invalid('the name of a stack has 1 to 63 letters, digits, dashes or underscores');
    if (body.services.length === 0) throw invalid('a release needs at least one service');
    const known = repeated(view, body);
    if (known) return known;
    const holder = holderOf(view, stack, ctx.now);
    if (holder && !body.replace)
      throw daemonFault(
        'AlreadyExists',
        `release ${holder.number} of ${stack}, by ${authorOf(holder)}, has not ended`,
      );
    const draft = new Draft(view, ctx);
    const found = contentOf(view, stack);
    if (historyOf(view, stack).length === 0 && found.services.length > 0)
      add(draft, stack, { content: found, outcome: 'recorded' });
    const [current, unfinished] = [currentOf(draft.view, stack), unfinishedOf(view, stack)];
    const { steps, created, pruned } = new Deploy(draft, body, unfinished?.work?.pruned ?? []);
    const content = contentOf(draft.view, stack, pruned);
    const isRepeat =
      current &&
      isGood(current) &&
      [found, content].every((one) => isSameContent(one, current.content));
    // half of a replaced release is nothing to return to
    const stable =
      unfinished && (unfinished.work?.before ?? historyOf(view, stack).findLast(isGood)?.content);
    const before = rollbackOnFailure && (stable ?? withUnusedFiles(view, stack, found));
    const work = {
      isDetached: body.detach === true && !before,
      pruned,
      created,
      ...(before && { before }),
    };
    const own = { content, work, ...compact({ commit: shortText(body.commit) }) };
    return begin(draft, body, { ...own, ...(isRepeat && { isRepeat }) }, steps);
  },
);

export function numbered(view: View, stack: string, number: number): Release {
  const history = historyOf(view, stack);
  const found = history.find((one) => one.number === number);
  if (found) return found;
  const kept = history.map((one) => one.number).join(', ') || 'none';
  throw daemonFault('NotFound', `stack ${stack} has no release ${number}; its releases: ${kept}`);
}

/** Decides a rollback. Throws if a part of it is impossible. */
export function rollbackOf(view: View, ctx: Context, stack: string, to: number | undefined) {
  const target = to === undefined ? previousGoodOf(view, stack) : numbered(view, stack, to);
  if (target === undefined)
    throw daemonFault(
      'FailedPrecondition',
      `stack ${stack} has no earlier good release; see "natswarm release ls ${stack}"`,
    );
  const draft = new Draft(view, ctx);
  const current = currentOf(view, stack)?.content;
  const { steps, refusals } = new Restore(draft, stack, target.content, current);
  if (refusals.length > 0)
    throw daemonFault(
      'FailedPrecondition',
      `release ${target.number} cannot be restored, so nothing was changed: ${refusals.map(({ message }) => message).join('; ')}`,
    );
  return { target, draft, steps, content: contentOf(draft.view, stack) };
}

export const releaseRollback: Command = command(
  'release.rollback',
  { ...releaseOperations['release.rollback'].request, via: field.text },
  (view, ctx, body) => {
    const known = repeated(view, body);
    if (known) return known;
    const { target, draft, steps, content } = rollbackOf(view, ctx, body.id, body.to);
    const work = { isDetached: body.detach === true, pruned: [], created: [] };
    const own = { content, work, restores: target.number, ...compact({ commit: target.commit }) };
    return begin(draft, body, own, steps);
  },
);
