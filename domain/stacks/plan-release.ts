import { removeOf } from '../commands/dependency.ts';
import { networkRemove } from '../commands/network.ts';
import { limits } from '../limits.ts';
import type {
  Outcome,
  Release,
  ReleaseFailure,
  ReleaseWork,
  StackContent,
} from '../model/release.ts';
import type { Plan } from '../orchestrate/plan.ts';
import { isDraining } from '../proxy/drain.ts';
import { sameData } from '../same-data.ts';
import { type Change, patchOf } from '../store/changes.ts';
import type { Context, View } from '../store/view.ts';
import { contentOf, isSameContent, newestOf, servicesOf } from './content.ts';
import { Draft, inAnyOrder } from './draft.ts';
import { currentOf, historyOf, kept, releasesOf, unfinishedOf } from './history.ts';
import { Restore } from './restore.ts';
import { planReview } from './review.ts';
import { isProgressing, serviceStandings, siteStandings, type Standing } from './standing.ts';

/**
 * ms. A result counts when it has lasted for `stable`, because a task may end soon. A rollback begins after `logs`, in which clients
 * read the logs of the failed tasks, and may take `undo`. Certificates and the first checks of sites are awaited for `sites`.
 */
const timeMs = { look: 200, stable: 5_000, logs: 3_000, undo: 600_000, sites: 90_000 } as const;

const nothing: StackContent = { services: [], files: [], networks: [] };

export const ended = ({ id, isRepeat }: Release, outcome: Outcome, now: number): Change =>
  patchOf('release', id, {
    outcome,
    endedAt: now,
    work: undefined,
    deadline: undefined,
    drainingSince: undefined,
    runningSince: undefined,
    failingSince: undefined,
    attendedAt: undefined,
    ...(isRepeat && { content: nothing }),
  });

/** Carries the stack's unfinished release one step further. Without one, it reviews the last release, or expires the history of a removed stack. */
export function planStack(view: View, stack: string, ctx: Context): Plan {
  const release = unfinishedOf(view, stack);
  if (release === undefined) return planExpiry(view, stack, ctx.now);
  const { deadline, changes } = clockOf(view, release, ctx.now);
  const step = stepOf(view, { ...release, deadline }, ctx);
  return { changes: [...changes, ...step], wakeAt: ctx.now + timeMs.look };
}

/** The time limit stands still while old tasks finish their requests: visitors decide how long that takes, not the release. */
function clockOf(view: View, release: Release, now: number) {
  const { id, stack, drainingSince, outcome, undone } = release;
  const deadline = (release.deadline ?? 0) + now - (drainingSince ?? now);
  const drains =
    (outcome === 'running' || undone !== undefined) &&
    servicesOf(view, stack).some((service) => isDraining(view, service, now));
  if (drains === (drainingSince !== undefined)) return { deadline, changes: [] };
  const fields = { deadline, drainingSince: drains ? now : undefined };
  return { deadline, changes: [patchOf('release', id, fields)] };
}

function stepOf(view: View, release: Release, ctx: Context): readonly Change[] {
  const { content, outcome, undone, work, deadline = 0 } = release;
  if (undone) return watchUndo(view, release, ctx);
  if (!content.services.some(({ id }) => view.service(id)))
    return [ended(release, 'cancelled', ctx.now)];
  if (outcome === 'running') return watch(view, release, ctx.now);
  return ctx.now < deadline ? [] : undo(view, release, work?.before ?? nothing, ctx);
}

const where = (all: readonly Standing[], ...states: readonly string[]): readonly Standing[] =>
  all.filter(({ state }) => states.includes(state));

/** Records when the services have begun to run or to fail. */
function timed(release: Release, isRunning: boolean, isFailing: boolean, now: number) {
  const runningSince = isRunning ? (release.runningSince ?? now) : undefined;
  const failingSince = isFailing ? (release.failingSince ?? now) : undefined;
  const isSame = runningSince === release.runningSince && failingSince === release.failingSince;
  const isStable = (since = now): boolean => now - since >= timeMs.stable;
  return {
    changes: isSame ? [] : [patchOf('release', release.id, { runningSince, failingSince })],
    hasRun: isStable(runningSince),
    hasFailed: isStable(failingSince),
  };
}

function watch(view: View, release: Release, now: number): readonly Change[] {
  const { stack, deadline = 0, runningSince = now, meta } = release;
  const open = where(serviceStandings(view, release, now), 'waiting', 'failed');
  const ranMs = open.length === 0 ? now - runningSince : 0;
  const sites = (ranMs < timeMs.stable ? [] : siteStandings(view, stack, now)).filter(
    ({ isPending }) => !isPending || ranMs < timeMs.sites,
  );
  const failed = where([...open, ...sites], 'failed');
  const { changes, hasRun, hasFailed } = timed(release, open.length === 0, failed.length > 0, now);
  if (hasRun && sites.length === 0) return succeed(view, release, now);
  if (hasFailed) return fail(release, hasRun ? 'cannot be reached' : 'failed', failed, now);
  if (now >= deadline && ranMs >= timeMs.sites)
    return fail(release, 'cannot be reached', sites, now);
  const waited = `did not converge within ${Math.round((now - meta.createdAt) / 1_000)} s`;
  return now >= deadline && open.length > 0 ? fail(release, waited, open, now) : changes;
}

function succeed(view: View, release: Release, now: number): readonly Change[] {
  const { stack, isRepeat, work } = release;
  const owner = (isRepeat && currentOf(view, stack)) || release;
  // it has what has run: somebody may have mended or removed a service meanwhile
  const content = contentOf(view, stack, work?.pruned);
  const isDrift = isRepeat && !isSameContent(content, owner.content);
  const isKnown = isDrift || sameData(content, owner.content);
  return [
    ...(work?.pruned ?? []).map((id): Change => ({ op: 'delete', kind: 'service', id })),
    ...(isKnown ? [] : [patchOf('release', owner.id, { content })]),
    ended(release, 'succeeded', now),
  ];
}

export const failureOf = (what: string, causes: readonly Standing[]): ReleaseFailure => ({
  what,
  services: causes.map(({ name, text }) => ({
    name,
    text: text.slice(0, limits.clientEventTextMax),
  })),
});

function fail(
  release: Release,
  what: string,
  causes: readonly Standing[],
  now: number,
): readonly Change[] {
  const { id, work } = release;
  const noted = patchOf('release', id, { failure: failureOf(what, causes) });
  if (work?.before === undefined) return [noted, ended(release, 'failed', now)];
  const phase = { deadline: now + timeMs.logs, runningSince: undefined, failingSince: undefined };
  return [
    noted,
    patchOf('release', id, { outcome: 'rolling-back', drainingSince: undefined, ...phase }),
  ];
}

function undo(view: View, release: Release, before: StackContent, ctx: Context): readonly Change[] {
  const draft = new Draft(view, ctx);
  const { steps, refusals } = new Restore(draft, release.stack, before);
  const undone = { steps, errors: refusals.map(({ message }) => message) };
  return [
    ...draft.changes,
    patchOf('release', release.id, { undone, deadline: ctx.now + timeMs.undo }),
  ];
}

function watchUndo(view: View, release: Release, ctx: Context): readonly Change[] {
  const { id, undone, work, deadline = 0 } = release;
  const open = where(serviceStandings(view, release, ctx.now), 'waiting', 'failed');
  // a service that did not run before either may never run, so it is awaited only while its rollback goes well
  const awaited = open.filter(
    ({ name }) => !work?.broken?.includes(name) || isProgressing(view, name),
  );
  const isStuck = awaited.length > 0 && where(awaited, 'waiting').length === 0;
  const { changes, hasRun, hasFailed } = timed(release, awaited.length === 0, isStuck, ctx.now);
  if (!hasRun && !hasFailed && ctx.now < deadline) return changes;
  const draft = new Draft(view, ctx);
  const removal = removeCreated(draft, work?.created ?? []);
  const steps = [...(undone?.steps ?? []), ...removal.steps];
  const errors = [
    ...(undone?.errors ?? []),
    ...open.map(({ name, text }) => `${name}: ${text.slice(0, limits.clientEventTextMax)}`),
    ...removal.errors,
  ];
  const noted = patchOf('release', id, { undone: { steps, errors } });
  return [
    ...draft.changes,
    noted,
    ended(release, errors.length > 0 ? 'failed' : 'rolled-back', ctx.now),
  ];
}

function removeCreated(draft: Draft, created: ReleaseWork['created']) {
  const steps: string[] = [];
  const removals = created.flatMap(({ kind, id: own }) => {
    const name = draft.view.get(kind, own)?.spec.Name;
    if (name === undefined) return [];
    const run = (): void => {
      if (kind === 'network') draft.run(networkRemove, { id: own });
      else draft.run(removeOf(kind), { id: newestOf(draft.view, kind, name)?.id });
      steps.push(`${name}: removed`);
    };
    return { name, run };
  });
  return { errors: inAnyOrder(removals).map(({ message }) => message), steps };
}

const forgotten = (view: View, stack: string): readonly Change[] =>
  releasesOf(view, stack).map(({ id }) => ({ op: 'delete', kind: 'release', id }));

function planExpiry(view: View, stack: string, now: number): Plan {
  const newest = historyOf(view, stack).at(-1);
  if (newest === undefined) return { changes: [] };
  const { id, removedAt } = newest;
  if (servicesOf(view, stack).length > 0)
    return removedAt
      ? { changes: [patchOf('release', id, { removedAt: undefined })], wakeAt: now }
      : planReview(view, stack, now);
  if (removedAt !== undefined) {
    const wakeAt = removedAt + kept.removedStackMs;
    return now < wakeAt ? { changes: [], wakeAt } : { changes: forgotten(view, stack) };
  }
  const oldest = [...view.list('release')]
    .filter((one) => one.removedAt !== undefined)
    .sort((a, b) => Number(b.removedAt) - Number(a.removedAt))
    .slice(kept.removedStacks - 1);
  const dropped = oldest.flatMap((one) => forgotten(view, one.stack));
  return { changes: [...dropped, patchOf('release', id, { removedAt: now })], wakeAt: now };
}

export const needsPlan = (view: View, stack: string): boolean => historyOf(view, stack).length > 0;
