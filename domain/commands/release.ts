import * as v from 'valibot';
import { daemonFault } from '../errors.ts';
import { limits } from '../limits.ts';
import type { Release } from '../model/release.ts';
import { releaseOperations } from '../operations/release.ts';
import { unmatchedText } from '../orchestrate/global.ts';
import { keptTaskWarning } from '../orchestrate/hold.ts';
import { printableLine } from '../printable.ts';
import { compact } from '../spec/compact.ts';
import { invalid } from '../spec/faults.ts';
import { stackLabel, stackOf } from '../spec/stack-label.ts';
import { contentOf, isSameContent, servicesOf, withUnusedFiles } from '../stacks/content.ts';
import { Deploy, nameIn } from './stacks/deploy.ts';
import { Draft } from './stacks/draft.ts';
import {
  attendanceMs,
  authorOf,
  currentOf,
  historyOf,
  holderOf,
  isGood,
  queueOf,
  ranWell,
  releasesOf,
  unfinishedOf,
} from '../stacks/history.ts';
import { ended } from '../stacks/plan-release.ts';
import {
  addRelease,
  defaultTargetOf,
  type OwnFields,
  recordDrift,
  recordFirst,
} from './stacks/record.ts';
import { Restore } from './stacks/restore.ts';
import { brokenServices } from '../stacks/standing.ts';
import { patchOf } from '../store/changes.ts';
import type { Context, View } from '../store/view.ts';
import { checkDirectoriesOf, pathReports } from '../tracking/directory-checks.ts';
import { type Command, command, type Decision, field } from './command.ts';

interface Submitter {
  readonly id: string;
  readonly author?: string | undefined;
  readonly key?: string | undefined;
  readonly via?: string | undefined;
  readonly replace?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
}

const defaultTimeoutMs = 600_000;
const shortText = (text: string | undefined): string | undefined =>
  text ? printableLine(text.slice(0, limits.senderLengthMax)) : undefined;

/** Throws if a rollback or a replacement has overtaken this deploy: it would undo that. */
function waitersBefore(view: View, stack: string, key: string | undefined, now: number) {
  const queue = queueOf(view, stack, now);
  const own = queue.find((one) => one.key === shortText(key));
  if (own?.overtakenBy !== undefined)
    throw daemonFault(
      'FailedPrecondition',
      `release ${own.overtakenBy} has overtaken this deploy, so nothing was deployed; run it again if you still want it`,
    );
  return queue.slice(0, own && queue.indexOf(own)).filter(({ overtakenBy }) => !overtakenBy);
}

function requireTurn(view: View, { id: stack, key }: Submitter, now: number): void {
  const [holder, [first]] = [holderOf(view, stack, now), waitersBefore(view, stack, key, now)];
  const busy = (why: string) =>
    daemonFault('AlreadyExists', `stack ${stack} is busy: ${why}`, 'stack-busy');
  if (holder) throw busy(`release ${holder.number}, by ${authorOf(holder)}, has not ended`);
  if (first) throw busy('other deploys are waiting');
}

/** Adds a release in place of the unfinished one. */
function begin(draft: Draft, given: Submitter, own: OwnFields, steps: readonly string[]): Decision {
  const { now, sender } = draft.ctx;
  const unfinished = unfinishedOf(draft.view, given.id);
  if (unfinished) draft.apply(ended(unfinished, 'replaced', now));
  const waiters = queueOf(draft.view, given.id, now).filter(
    ({ key }) => key !== shortText(given.key),
  );
  const { id, number } = addRelease(draft, given.id, {
    ...compact({
      author: shortText(given.author),
      key: shortText(given.key),
      sender: shortText(given.via || sender),
    }),
    deadline: now + (given.timeoutMs ?? defaultTimeoutMs),
    ...own,
  });
  const overtakes = given.replace || own.restores !== undefined;
  const queue = waiters.map((one) => (overtakes ? { overtakenBy: number, ...one } : one));
  if (queue.length > 0) draft.apply(patchOf('release', id, { queue }));
  const warnings = [...new Set(draft.warnings)];
  return { changes: draft.changes, result: { id, number, steps, warnings } };
}

/** The response to a request that was sent again because its outcome was unknown. */
function repeated(view: View, { id: stack, key }: Submitter): Decision | undefined {
  const known = releasesOf(view, stack).find((one) => key && one.key === shortText(key));
  return known && { changes: [], result: { id: known.id, number: known.number, steps: [] } };
}

/** Half of a replaced release is nothing to return to, so its successor returns to what was before it. */
function wayBackOf(view: View, replaced: Release | undefined, current: Release | undefined) {
  if (replaced?.work?.before)
    return { stable: replaced.work.before, returnsTo: replaced.returnsTo };
  const good = replaced && historyOf(view, replaced.stack).findLast(ranWell);
  return { stable: good?.content, returnsTo: (good ?? current)?.number };
}

/** The API has added the images of each. */
const preparedServices = v.array(v.looseObject({ spec: v.looseObject({}) }), 'a list of services');

export const releaseSubmit: Command = command(
  'release.submit',
  {
    ...releaseOperations['release.submit'].request,
    services: preparedServices,
    reports: pathReports,
    via: field.text,
  },
  (view, ctx, body) => {
    const { id: stack, rollbackOnFailure } = body;
    if (stackOf({ [stackLabel]: stack }) === undefined)
      throw invalid('the name of a stack has 1 to 63 letters, digits, dashes or underscores');
    if (body.services.length === 0) throw invalid('a release needs at least one service');
    const known = repeated(view, body);
    if (known) return known;
    if (!body.replace) requireTurn(view, body, ctx.now);
    const draft = new Draft(view, ctx);
    const found = contentOf(view, stack);
    if (historyOf(view, stack).length === 0 && found.services.length > 0)
      recordFirst(draft, stack, found);
    const recorded = recordDrift(draft, stack);
    const [current, unfinished] = [currentOf(draft.view, stack), unfinishedOf(view, stack)];
    const broken =
      rollbackOnFailure && current && !unfinished
        ? brokenServices(view, stack, ctx.now).map(({ name }) => name)
        : [];
    const { steps, created, pruned } = new Deploy(draft, body, unfinished?.work?.pruned ?? []);
    const names = new Set(body.services.map(({ spec }) => nameIn(spec)));
    const deployed = servicesOf(draft.view, stack).filter(({ spec }) => names.has(spec.Name));
    const kept = deployed.flatMap((service) => keptTaskWarning(draft.view, service) ?? []);
    // clients print a deploy's warnings as they are, as the docker CLI does
    for (const line of [...checkDirectoriesOf(draft.view, deployed, body.reports), ...kept])
      draft.warnings.push(`Warning: ${line}`);
    for (const service of deployed) {
      const why = unmatchedText(draft.view, service);
      if (why) draft.warnings.push(`Warning: ${service.spec.Name} runs on no node. ${why}`);
    }
    const content = contentOf(draft.view, stack, pruned);
    const isRepeat =
      current &&
      isGood(current) &&
      recorded.length === 0 &&
      [found, content].every((one) => isSameContent(one, current.content));
    const { stable, returnsTo } = wayBackOf(view, unfinished, current);
    const before = rollbackOnFailure && (stable ?? withUnusedFiles(view, stack, found));
    const work = {
      isDetached: body.detach === true && !before,
      pruned,
      created,
      ...(before && { before, broken }),
    };
    const own = { content, work, ...compact({ commit: shortText(body.commit), returnsTo }) };
    return begin(draft, body, { ...own, ...(isRepeat && { isRepeat }) }, steps);
  },
);

/** Decides a release as if it were its turn, and commits nothing. */
export const releaseCheck: Command = command(
  'release.check',
  {
    ...releaseOperations['release.check'].request,
    services: preparedServices,
    reports: pathReports,
  },
  (view, ctx, body) => {
    const { changes, result } = releaseSubmit.decide(view, ctx, { ...body, replace: true });
    const { steps, warnings } = result as Readonly<Record<string, unknown>>;
    return { changes: [], rehearsed: changes, result: { steps, warnings } };
  },
);

/** A place lasts for `ms` after each request, and is renewed when a third of that has passed. */
const waiting = { ms: 15_000, most: 100 } as const;

export const releaseWait: Command = command(
  'release.wait',
  releaseOperations['release.wait'].request,
  (view, { now }, { id: stack, key: given }) => {
    const [key = '', newest] = [shortText(given), releasesOf(view, stack).at(-1)];
    const known = queueOf(view, stack, now);
    const own = known.find((one) => one.key === key);
    if (!own && known.length >= waiting.most)
      throw daemonFault('FailedPrecondition', `${waiting.most} deploys of ${stack} are waiting`);
    const ahead = waitersBefore(view, stack, key, now).length;
    const place = { key, until: now + waiting.ms };
    const queue = own ? known.with(known.indexOf(own), place) : [...known, place];
    const isFresh = own && own.until - now > (waiting.ms * 2) / 3;
    const holder = holderOf(view, stack, now);
    return {
      changes: newest && !isFresh ? [patchOf('release', newest.id, { queue })] : [],
      result: { ahead, ...(holder && { release: holder.number, author: authorOf(holder) }) },
    };
  },
);

/** Notes that its submitter still waits for the release, which therefore keeps its turn. */
export const releaseAttend: Command = command(
  'release.attend',
  releaseOperations['release.attend'].request,
  (view, { now }, { id }) => {
    const { work, attendedAt = 0 } = view.get('release', id) ?? {};
    const isDue = work !== undefined && now - attendedAt >= attendanceMs.noted / 2;
    return { changes: isDue ? [patchOf('release', id, { attendedAt: now })] : [], result: {} };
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
  const [draft, current] = [new Draft(view, ctx), currentOf(view, stack)];
  // the recorded drift may push the oldest release out of the history
  const known = historyOf(view, stack).find(({ number }) => number === to);
  const recorded = recordDrift(draft, stack);
  const target =
    to === undefined
      ? current && defaultTargetOf(draft, current, recorded)
      : (known ?? numbered(draft.view, stack, to));
  if (target === undefined)
    throw daemonFault(
      'FailedPrecondition',
      `stack ${stack} has no earlier good release; see "natswarm release ls ${stack}"`,
    );
  const { steps, refusals } = new Restore(draft, stack, target.content, current?.content);
  if (refusals.length > 0)
    throw daemonFault(
      'FailedPrecondition',
      `release ${target.number} cannot be restored, so nothing was changed: ${refusals.map(({ message }) => message).join('; ')}`,
    );
  if (!isGood(target)) draft.warnings.push(`release ${target.number} has never succeeded`);
  if (to === undefined && steps.length === 0)
    draft.warnings.push(
      `the stack runs release ${target.number} already; to go further back, give a number`,
    );
  for (const { number, loop } of historyOf(draft.view, stack))
    if (loop && (number === target.number || (to === undefined && number > target.number)))
      draft.warnings.push(`in release ${number}, ${loop.service} has entered a restart loop`);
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
