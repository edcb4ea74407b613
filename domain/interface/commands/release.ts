import * as v from 'valibot';
import { daemonFault } from '../../common/errors.ts';
import { quorumSuggestions } from '../../maintenance/member-advice.ts';
import type { Service } from '../../model/objects.ts';
import type { Release } from '../../model/release.ts';
import { releaseOperations } from '../operations/release.ts';
import { unmatchedText } from '../../orchestration/planners/global.ts';
import { keptTaskWarning } from '../../orchestration/planners/hold.ts';
import { compact } from '../../common/compact.ts';
import { invalid } from '../../spec/faults.ts';
import { stackLabel, stackOf } from '../../spec/labels/stack.ts';
import {
  contentOf,
  contentToRestore,
  isChangedIn,
  servicesOf,
  withUnusedFiles,
} from '../../releases/content.ts';
import { unchangedIn } from '../../releases/excuses.ts';
import {
  attendanceMs,
  authorOf,
  currentOf,
  historyOf,
  blockingReleaseOf,
  isGood,
  originOf,
  queueOf,
  ranWell,
  releasesOf,
  unfinishedOf,
} from '../../releases/history.ts';
import { requireSameProject } from '../../releases/protection.ts';
import { uncheckedTemplates } from '../../releases/likely-nodes.ts';
import { keptImageLines } from '../../releases/shipped.ts';
import { brokenServices } from '../../releases/standing.ts';
import { patchOf } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';
import { checkDirectoriesOf, pathReports } from '../../volumes/discovery/directory-checks.ts';
import { coveredVolumeWarnings } from '../../volumes/discovery/switched-volumes.ts';
import { type Command, command, field } from './command.ts';
import { foreignVolumeWarnings, refuseForeignVolumes } from './foreign-volumes.ts';
import { beginRelease, shortText } from './releases/begin.ts';
import { checkSecrets } from './releases/check-secrets.ts';
import { Deploy, nameIn } from './releases/deploy.ts';
import { Draft } from './releases/draft.ts';
import { recordPresent, repeatsRelease } from './releases/record.ts';
import { lastDeployWithoutEffect, rollbackTargetOf } from './releases/rollback-target.ts';
import { Restore } from './releases/restore.ts';
import { requireTurn, responseToRetry, waitersBefore } from './releases/turn.ts';

/**
 * The commands for releases. A release is one deploy or rollback of a stack, and a stack runs one at a time while other deploys queue.
 * A stack's content is its services, networks, secrets and configs. Drift is a change to it outside a release.
 * If nodes must fetch images first, the leader sends the request again afterwards, with the waiting release's ID in `fetched`.
 *
 * - The current release is the release that the stack runs. An unfinished release has changed the stack, and has no final outcome yet.
 * - A good release (`isGood`) is a possible target of a rollback. It "ran well" if no service has entered a restart loop since.
 * - A repeat (`isRepeat`) is a release that changes nothing. An unapplied release has not written its changes to the stack.
 * - A rollback is itself a release. Its `restores` is the number of the release that it brings back.
 * - A release's `work` is what is needed to finish or undo it, such as the objects that it has `created`. `work.pruned` lists the
 *   services that it has stopped, and that are removed once its changes are certain to stay.
 * - A `Draft` collects the changes of several commands for one transaction. `draft.view` is the state with those changes.
 */

/**
 * Returns the content and the release number to which a failed release rolls back.
 * If the release replaces an unfinished release, it rolls back to what ran before the unfinished release, not to the half-applied state.
 * If no such content is known, or no release is replaced, `stable` is undefined, and the caller uses the present content.
 */
function rollbackBaseOf(view: View, replaced: Release | undefined, current: Release | undefined) {
  if (replaced?.work?.before)
    return { stable: replaced.work.before, returnsTo: replaced.returnsTo };
  const good = replaced && historyOf(view, replaced.stack).findLast(ranWell);
  return { stable: good?.content, returnsTo: (good ?? current)?.number };
}

/** The services of a submission, to each of which the API has added its images. */
const preparedServices = v.array(v.looseObject({ spec: v.looseObject({}) }), 'a list of services');

/** Deploys a stack as one release: it validates all objects, writes them in one transaction, and records how to roll back. */
export const releaseSubmit: Command = command(
  'release.submit',
  {
    ...releaseOperations['release.submit'].request,
    services: preparedServices,
    reports: pathReports,
    /** The commit of the release in `imagesFrom`. */
    imagesCommit: field.text,
    via: field.text,
    fetched: field.text,
  },
  (view, ctx, body) => {
    const { id: stack, rollbackOnFailure } = body;
    if (stackOf({ [stackLabel]: stack }) === undefined)
      throw invalid('the name of a stack has 1 to 63 letters, digits, dashes or underscores');
    if (body.services.length === 0) throw invalid('a release needs at least one service');
    const retryResponse = responseToRetry(view, body);
    if (retryResponse) return retryResponse;
    const { project } = originOf(currentOf(view, stack));
    if (!body.allowUnsafe && servicesOf(view, stack).length > 0)
      requireSameProject(stack, project, body.project);
    if (!body.replace && !body.fetched) requireTurn(view, body, ctx.now);

    // Step 1: record the stack's present state in its history, so that a rollback can return to it.
    const draft = new Draft(view, ctx);
    const contentBefore = contentOf(view, stack);
    const driftReleases = recordPresent(draft, stack);
    const current = currentOf(draft.view, stack);
    const unfinished = unfinishedOf(view, stack);
    // These services do not run even before this deploy, so an automatic rollback does not insist that they run.
    const broken =
      rollbackOnFailure && current && !unfinished
        ? brokenServices(view, stack, ctx.now).map(({ name }) => name)
        : [];

    // Step 2: write the whole stack into the draft (the constructor does that), and check the result.
    const { steps, created, pruned } = new Deploy(draft, body, unfinished?.work?.pruned ?? []);
    const names = new Set(body.services.map(({ spec }) => nameIn(spec)));
    const deployed = servicesOf(draft.view, stack).filter(({ spec }) => names.has(spec.Name));
    for (const service of deployed) refuseForeignVolumes(view, service);
    addServiceWarnings(view, draft, deployed, body.reports);
    draft.warnings.push(...keptImageLines(deployed));
    const content = contentOf(draft.view, stack, pruned);
    for (const name of uncheckedTemplates(view, content, ctx.now))
      draft.warnings.push(
        `Warning: no available node could run the jobs of ${name}, so its image was not checked.`,
      );

    // Step 3: add the release. A deploy that changes nothing repeats the current release, and gets no number of its own.
    const mayBeRepeat = !body.fetched && driftReleases.length === 0;
    const isRepeat = mayBeRepeat && repeatsRelease(current, contentBefore, content);
    const { stable, returnsTo } = rollbackBaseOf(view, unfinished, current);
    const isChanged = (service: Service): boolean => isChangedIn(content, service);
    // This is the content that an automatic rollback restores, if one was requested.
    const before =
      rollbackOnFailure &&
      (stable ?? withUnusedFiles(view, stack, contentToRestore(view, stack, isChanged)));
    const work = {
      isDetached: body.detach === true && !before,
      pruned,
      created,
      unchanged: unchangedIn(view, stack, [content, stable ?? contentBefore], ctx.now),
      ...(before && { before, broken }),
    };
    const origin = compact({
      project: shortText(body.project) ?? project,
      commit: shortText(body.commit),
    });
    // A release that takes its images from another stack has the code of that stack's commit.
    const commit = shortText(body.imagesFrom ? body.imagesCommit : body.commit);
    // A repeat is not part of the history, so the release that it repeats keeps its origin.
    if (current && isRepeat) draft.apply(patchOf('release', current.id, { origin }));
    const own = compact({ commit, returnsTo, isRepeat: isRepeat || undefined });
    const releaseFields = { content, work, origin, ...own };
    return beginRelease(view, body, { command: 'release.submit', draft, releaseFields, steps });
  },
);

/**
 * Adds the warnings about the deployed services to the draft. Each has the prefix "Warning:", because clients print them unchanged.
 * @param view The state before the deploy.
 */
function addServiceWarnings(
  view: View,
  draft: Draft,
  deployed: readonly Service[],
  reports: Parameters<typeof checkDirectoriesOf>[2],
): void {
  const downNodeWarnings = deployed.flatMap((one) => keptTaskWarning(draft.view, one) ?? []);
  const suggestions = quorumSuggestions(draft.view, deployed);
  const lines = [
    ...checkDirectoriesOf(draft.view, deployed, reports),
    ...deployed.flatMap((service) => coveredVolumeWarnings(view, service)),
    ...downNodeWarnings,
    ...suggestions,
  ];
  for (const line of lines) draft.warnings.push(`Warning: ${line}`);
  for (const service of deployed) {
    const why = unmatchedText(draft.view, service);
    if (why) draft.warnings.push(`Warning: ${service.spec.Name} runs on no node. ${why}`);
  }
}

/** Decides a release as a dry run: it ignores the queue, and commits nothing. */
export const releaseCheck: Command = command(
  'release.check',
  {
    ...releaseOperations['release.check'].request,
    services: preparedServices,
    reports: pathReports,
  },
  (view, ctx, body) => {
    const secrets = checkSecrets(view, ctx, body);
    const {
      changes,
      rehearsed = changes,
      result,
    } = releaseSubmit.decide(view, ctx, { ...body, secrets: secrets.specs, replace: true });
    const { steps, warnings } = result as Readonly<Record<string, unknown>>;
    return { changes: [], rehearsed, result: { steps, warnings, secrets: secrets.changes } };
  },
);

/** Limits of the deploy queue. A place in it lasts for `ms` after each request, and is renewed when a third of that has passed. */
const queueLimits = { ms: 15_000, most: 100 } as const;

/** Takes or renews a place in the stack's deploy queue, and returns how many deploys are ahead. */
export const releaseWait: Command = command(
  'release.wait',
  releaseOperations['release.wait'].request,
  (view, { now }, { id: stack, key: given, isShip }) => {
    const key = shortText(given) ?? '';
    // The queue is stored on the stack's newest release.
    const newest = releasesOf(view, stack).at(-1);
    const queueBefore = queueOf(view, stack, now);
    const oldPlace = queueBefore.find((one) => one.key === key);
    if (!oldPlace && queueBefore.length >= queueLimits.most)
      throw daemonFault(
        'FailedPrecondition',
        `${queueLimits.most} deploys of ${stack} are waiting`,
      );
    const ahead = waitersBefore(view, stack, key, now).length;
    const newPlace = { key, until: now + queueLimits.ms, ...(isShip && { isShip }) };
    const queue = oldPlace
      ? queueBefore.with(queueBefore.indexOf(oldPlace), newPlace)
      : [...queueBefore, newPlace];
    const wasJustRenewed = oldPlace && oldPlace.until - now > (queueLimits.ms * 2) / 3;
    const blocking = blockingReleaseOf(view, stack, now, isShip);
    const blockedBy = blocking && { release: blocking.number, author: authorOf(blocking) };
    return {
      changes: newest && !wasJustRenewed ? [patchOf('release', newest.id, { queue })] : [],
      result: { ahead, ...blockedBy },
    };
  },
);

/** Records that the submitter still waits for the release, so that other deploys of the stack keep waiting for it. */
export const releaseAttend: Command = command(
  'release.attend',
  releaseOperations['release.attend'].request,
  (view, { now }, { id }) => {
    const { work, request, attendedAt = 0 } = view.get('release', id) ?? {};
    const isDue = (work ?? request) !== undefined && now - attendedAt >= attendanceMs.noted / 2;
    return { changes: isDue ? [patchOf('release', id, { attendedAt: now })] : [], result: {} };
  },
);

/**
 * Returns a rollback that changes nothing, with warnings that explain why.
 * Scripts run `deploy || rollback`. If that deploy has changed nothing, the rollback must not undo the good release before it.
 */
function emptyRollback(draft: Draft, current: Release, last: Release) {
  const { stack } = current;
  const subject = last.isRepeat ? 'the last deploy' : `release ${last.number}`;
  draft.warnings.push(
    `${subject} has changed nothing, so ${stack} stays as it is; to go further back, give a number`,
  );
  for (const { name, text } of brokenServices(draft.view, stack, draft.ctx.now))
    draft.warnings.push(`${name} has not converged: ${text}`);
  const content = contentOf(draft.view, stack, unfinishedOf(draft.view, stack)?.work?.pruned);
  return { target: current, draft, steps: [], content, isEmpty: true };
}

/**
 * Decides a rollback to the release number `to`, or to the default target. Returns the target, and a draft with the changes. In order:
 * - Without `to`, if the last deploy has changed nothing and the current release is not faulty, the rollback is empty (`isEmpty`).
 * - Otherwise drift that ran well is recorded as releases, which can be targets too.
 * - It throws if there is no target, if the target was never applied, or if any part of the target cannot be restored.
 * - It adds warnings to the draft, for example about a target that has never succeeded.
 */
export function rollbackOf(
  view: View,
  ctx: Context,
  stack: string,
  to: number | undefined,
  fetched?: string,
) {
  const draft = new Draft(view, ctx);
  const current = currentOf(view, stack);
  const ineffective = to === undefined ? lastDeployWithoutEffect(view, stack, ctx.now) : undefined;
  if (current && ineffective) return emptyRollback(draft, current, ineffective);

  const target = rollbackTargetOf(draft, stack, to);
  // The constructor writes the target's content into the draft.
  const { steps, refusals } = new Restore(draft, stack, target.content, current?.content, fetched);
  if (refusals.length > 0)
    throw daemonFault(
      'FailedPrecondition',
      `release ${target.number} cannot be restored, so nothing was changed: ${refusals.map(({ message }) => message).join('; ')}`,
    );
  for (const service of servicesOf(draft.view, stack))
    draft.warnings.push(...foreignVolumeWarnings(view, service));
  if (!isGood(target)) draft.warnings.push(`release ${target.number} has never succeeded`);
  if (to === undefined && steps.length === 0)
    draft.warnings.push(
      `the stack runs release ${target.number} already; to go further back, give a number`,
    );
  if (to === undefined && steps.length > 0 && current?.failure?.isExcused)
    draft.warnings.push(
      `release ${current.number} has failed only for services that it did not change; this rollback undoes the changes that it kept`,
    );
  for (const { number, loop } of historyOf(draft.view, stack)) {
    const isSkippedByDefault = to === undefined && number > target.number;
    if (loop && (number === target.number || isSkippedByDefault))
      draft.warnings.push(`in release ${number}, ${loop.service} has entered a restart loop`);
  }
  return { target, draft, steps, content: contentOf(draft.view, stack), isEmpty: false };
}

/** Begins a release that restores the release `to`, by default the last one that ran well. */
export const releaseRollback: Command = command(
  'release.rollback',
  { ...releaseOperations['release.rollback'].request, via: field.text, fetched: field.text },
  (view, ctx, body) => {
    const retryResponse = responseToRetry(view, body);
    if (retryResponse) return retryResponse;
    const { target, draft, steps, content, isEmpty } = rollbackOf(
      view,
      ctx,
      body.id,
      body.to,
      body.fetched,
    );
    // An empty rollback takes over the services that the unfinished release was about to remove.
    const pruned = isEmpty ? (unfinishedOf(view, body.id)?.work?.pruned ?? []) : [];
    const unchanged = unchangedIn(view, body.id, [content], ctx.now);
    const work = { isDetached: body.detach === true, pruned, created: [], unchanged };
    const isRepeat = (isEmpty && isGood(target)) || undefined;
    const releaseFields = {
      content,
      work,
      restores: target.number,
      origin: compact({ ...originOf(currentOf(view, body.id)), commit: originOf(target).commit }),
      ...compact({ commit: target.commit, isRepeat }),
    };
    const given = isEmpty ? { ...body, ignoreImages: true } : body;
    return beginRelease(view, given, { command: 'release.rollback', draft, releaseFields, steps });
  },
);
