import { isDown } from '../../model/node-state.ts';
import type { Observation, VolumeCopy, VolumeHome } from '../../model/volume-home.ts';
import { shellWord } from '../../common/shell.ts';
import type { Change } from '../../store/changes.ts';
import { type Home, homesOf, isSameCopy } from '../../store/homes.ts';
import { isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import {
  copiesIn,
  hostOfCopy,
  isUnfinished,
  putHome,
  volumeOfCopy,
} from '../../orchestration/volume-placement/copies.ts';
import {
  erasing,
  forgotten,
  erasureWithdrawn,
  modified,
  erasureRefused,
} from '../../orchestration/volume-placement/lifecycle.ts';
import { withReports, type Reports } from '../../orchestration/volume-placement/sizes.ts';
import { isIrreversible } from './transfer.ts';

/**
 * Decides whether a volume's leftover copy that a user wants deleted (`isPruned`) may be erased now. That needs proof that the volume's
 * homes, the copies that its tasks use, still have the data, unless the user has given up the whole volume (`proof` is `none`). The
 * permission is then logged as `erasingAt`. See rule 2 of `domain/orchestration/volume-placement/lifecycle.ts`.
 */

/** Returns why the state shows that the homes cannot replace a leftover copy, or undefined if it shows no such reason. */
export function homeAbsence(view: View, home: Home): string | undefined {
  const homes = homesOf(home);
  const [missing] = copiesIn(home, 'missing');
  const down = homes.find(({ nodeId }) => isDown(view.node(nodeId)));
  if (homes.length === 0) return `volume ${home.id} has no available home`;
  if (missing) return `volume ${home.id} is missing on node ${hostOfCopy(view, missing)}`;
  // A `mark` on a home's disk says that its data has since been moved to another node.
  const outdated = homes.find(({ mark }) => mark);
  if (outdated) return `volume ${home.id} is outdated on node ${hostOfCopy(view, outdated)}`;
  return down && `volume ${home.id} has no available home: node ${hostOfCopy(view, down)} is down`;
}

/** Reports whether a failed move's leftover waits for the move's source to return. Until then, it is the only reachable data. */
export const awaitsSource = (view: View, home: Home, copy: VolumeCopy): boolean =>
  isUnfinished(copy) &&
  copy.proof !== 'none' &&
  copy.erasingAt === undefined &&
  homeAbsence(view, home) !== undefined;

/** Returns the pruned copies to decide on now. There are none while a transfer exchanges the volume's files. */
export const dueErasures = (view: View, home: Home): readonly VolumeCopy[] =>
  home.transfer && isIrreversible(view, home.transfer)
    ? []
    : home.copies.filter(
        (copy) => copy.isPruned && isNodeUp(view, copy.nodeId) && !awaitsSource(view, home, copy),
      );

/**
 * Returns the "witnesses": the copies whose nodes must report before `copy` is erased. They are the homes and, until its erasure is
 * logged, `copy` itself. No report is needed if the user has given up the volume, or if the state already forbids the erasure.
 */
export function witnessesOf(view: View, home: Home, copy: VolumeCopy): readonly VolumeCopy[] {
  if (copy.proof === 'none' || homeAbsence(view, home) !== undefined) return [];
  return [...homesOf(home), ...(copy.erasingAt === undefined ? [copy] : [])];
}

/**
 * Decides on an erasure from the reports on `witnessesOf`. The result is the copy if its node may erase it now. An earlier `erasingAt` is
 * not enough for that, because the home may have been lost since it was set. The cases, in order:
 * - The volume's record has changed since the reports were requested: nothing is decided or recorded.
 * - The copy is no longer pruned, or waits for the source of a failed move: only the reports are recorded.
 * - The state or the reports forbid the erasure: it is withdrawn, with the reason.
 * - A witness has not reported: the decision is postponed.
 * - Otherwise the erasure is permitted, and `erasingAt` is set unless the copy already has it.
 * @param queried the volume's record at the time when the reports were requested
 */
export function judgeErasure(
  view: View,
  queried: VolumeHome,
  target: VolumeCopy,
  reportOf: Reports,
  now: number,
): { readonly changes: readonly Change[]; readonly result: VolumeCopy | undefined } {
  if (view.get('home', queried.id)?.meta.version !== queried.meta.version)
    return { changes: [], result: undefined };
  const home = withReports(view, queried, reportOf, now);
  const decided = (next: Home, result?: VolumeCopy) => ({
    changes: next === queried ? [] : [putHome(next)],
    result,
  });
  const copy = home.copies.find((one) => isSameCopy(one, target));
  if (!copy?.isPruned || awaitsSource(view, home, copy)) return decided(home);
  const witnesses = witnessesOf(view, home, copy).map(reportOf);
  const objection = copy.proof === 'none' ? undefined : objectionTo(view, home, copy, reportOf);
  if (objection !== undefined) return decided(erasureWithdrawn(home, copy, objection));
  // A node has not responded, so the decision is postponed.
  if (witnesses.includes(undefined)) return decided(home);
  if (copy.erasingAt !== undefined) return decided(home, copy);
  return decided(erasing(home, copy, now), { ...copy, erasingAt: now });
}

/** Returns why the reports forbid erasing the copy, or undefined if they do not. */
function objectionTo(
  view: View,
  home: Home,
  copy: VolumeCopy,
  reportOf: Reports,
): string | undefined {
  const absence = homeAbsence(view, home);
  if (absence !== undefined) return absence;
  const homeLocationWhere = (test: (report: Observation) => unknown): string | undefined => {
    const one = homesOf(home).find((own) => test(reportOf(own) ?? { size: 'unknown' }));
    return one && `on node ${hostOfCopy(view, one)}`;
  };
  const missing = homeLocationWhere(({ size }) => size === 'missing');
  if (missing) return `volume ${home.id} is missing ${missing}`;
  const copyReport = reportOf(copy);
  // The remaining checks protect a copy with content from being erased in favour of a home that has none.
  if (copyReport?.isEmpty !== false) return undefined;
  const name = volumeOfCopy(home, copy);
  const host = hostOfCopy(view, copy);
  const advice = `Use it with "natswarm volume adopt ${shellWord(home.id)} --node ${shellWord(host)} --copy ${shellWord(name)}", or run "docker volume rm ${shellWord(name)}" on ${host}`;
  const empty = homeLocationWhere(({ isEmpty }) => isEmpty);
  if (empty) return `volume ${home.id} is empty ${empty}, and this copy is not. ${advice}`;
  const mayHaveFiles = copyReport.noFilesIn !== 'all';
  const withoutFiles = homeLocationWhere(({ noFilesIn }) => noFilesIn);
  if (mayHaveFiles && withoutFiles)
    return `only empty directories were found in volume ${home.id} ${withoutFiles}, so this copy may have its last files. ${advice}`;
  return undefined;
}

/** The prefixes of a node's refusal to erase a copy that does not match its record. */
export const refusals = {
  partlyErased: 'it may be partly deleted',
  modified: 'its files have changed since the move',
} as const;

/**
 * Records the result of a node's erasure. Without a refusal, the copy is forgotten. With one, the erasure is withdrawn:
 * - A partly erased copy keeps `erasingAt`, so that it cannot be adopted as the home.
 * - A copy whose files have changed since the move is recorded as separate data.
 * - After any other refusal, the copy is intact and only loses `erasingAt`.
 */
export function copyErased(
  view: View,
  name: string,
  target: VolumeCopy,
  refusal?: string,
): readonly Change[] {
  const home = view.get('home', name);
  const copy = home?.copies.find((one) => isSameCopy(one, target));
  if (home === undefined || copy?.erasingAt === undefined) return [];
  if (refusal === undefined) return [putHome(forgotten(home, copy))];
  if (refusal.startsWith(refusals.partlyErased))
    return [putHome(erasureWithdrawn(home, copy, refusal))];
  return [
    putHome(
      (refusal.startsWith(refusals.modified) ? modified : erasureRefused)(home, copy, refusal),
    ),
  ];
}
