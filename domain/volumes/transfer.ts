import { limits } from '../limits.ts';
import {
  transferSteps,
  type VolumeCopy,
  type VolumeFacts,
  type VolumeHome,
  type VolumeTransfer,
} from '../model/volume-home.ts';
import { isDown } from '../network/table.ts';
import type { Change } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../task-state.ts';
import { evictions, tasksUsing } from './claims.ts';
import {
  copyOn,
  type Home,
  newCopy,
  hostOfNode,
  putHome,
  rehomed,
  withCopy,
  withoutCopy,
} from './copies.ts';

/** The steps of a move, an import or a restore. Each is recorded before the next begins, so any leader can continue. */

export type Transferred = VolumeHome & { readonly transfer: VolumeTransfer };

/** What a node reports about one volume's step. */
export interface StepReport {
  readonly isDone: boolean;
  readonly copiedBytes?: number;
  readonly facts?: VolumeFacts;
  /** After `prepare`: the target has no data. */
  readonly isEmpty?: boolean;
}

export const volumesOfTransfer = (view: View, id: string): readonly Transferred[] =>
  [...view.where('home', 'transfer', id)] as Transferred[];

/** The copies that the transfer supersedes. */
const formerCopies = ({ copies, transfer: { source } }: Transferred): readonly VolumeCopy[] =>
  copies.filter(({ state, nodeId }) =>
    source.kind === 'move'
      ? state === 'live' && nodeId === source.from
      : state === 'live' || state === 'found',
  );

/** The target exchanges the old files for the new ones. Until it reports the result, neither may be used. */
export const isPastReturn = (view: View, { source, step, to }: VolumeTransfer): boolean =>
  source.kind !== 'move' && step === 'finish' && view.node(to) !== undefined;

/** Why the transfer cannot continue, as far as the state shows. */
export function transferObstacle(view: View, home: Transferred): string | undefined {
  const { source, to } = home.transfer;
  if (isPastReturn(view, home.transfer)) return undefined;
  const lost = [to, ...(source.kind === 'move' ? [source.from] : [])].find((id) =>
    isDown(view.node(id)),
  );
  if (lost !== undefined) return `node ${hostOfNode(view, lost)} is down`;
  const hasLeft =
    source.kind === 'move' &&
    (formerCopies(home).length === 0 || copyOn(home, to)?.state === 'live');
  return hasLeft ? `the tasks of volume ${home.id} have changed their node` : undefined;
}

/** Ends a transfer without a change of the home, and has the incomplete copy deleted. */
export const transferFailed = (view: View, id: string, error: string): readonly Change[] =>
  volumesOfTransfer(view, id).map((home) =>
    putHome({
      ...home,
      copies: home.copies.map((copy) =>
        copy.state === 'partial' ? { ...copy, isPruned: true } : copy,
      ),
      transfer: undefined,
      lastTransfer: { id, error: error.slice(0, limits.statusTextLengthMax) },
    }),
  );

/** The next changes of a transfer, for one transaction. Its volumes advance together. */
export function advanceTransfer(
  view: View,
  { id, step }: VolumeTransfer,
  reports: ReadonlyMap<string, StepReport>,
  now: number,
): readonly Change[] {
  const homes = volumesOfTransfer(view, id).filter(({ transfer }) => transfer.step === step);
  const obstacle = homes.map((home) => transferObstacle(view, home)).find(Boolean);
  if (obstacle !== undefined) return transferFailed(view, id, obstacle);
  if (step === 'stop') {
    const users = homes.flatMap((home) =>
      formerCopies(home).flatMap(({ nodeId }) => tasksUsing(view, home.id, nodeId)),
    );
    if (users.some(({ desired, nodeId }) => isWanted(desired) || !isDown(view.node(nodeId))))
      return evictions(users);
  } else if (!homes.every((home) => reports.get(home.id)?.isDone))
    return homes.flatMap((home) => progressOf(home, reports.get(home.id), now));
  return homes.map((home) => putHome(afterStep(view, home, reports.get(home.id), now)));
}

function progressOf(
  home: Transferred,
  report: StepReport | undefined,
  now: number,
): readonly Change[] {
  const { copiedBytes = 0 } = report ?? {};
  const isDue =
    copiedBytes > (home.transfer.copiedBytes ?? 0) &&
    now - home.meta.updatedAt >= limits.progressEveryMsMin;
  return isDue ? [putHome({ ...home, transfer: { ...home.transfer, copiedBytes } })] : [];
}

function afterStep(
  view: View,
  home: Transferred,
  report: StepReport | undefined,
  now: number,
): Home {
  const { id, source, step, to } = home.transfer;
  const next = transferSteps[transferSteps.indexOf(step) + 1];
  if (next === undefined) {
    const target = { ...newCopy(view, to, 'live'), confirmedAt: now };
    const state = source.kind === 'move' ? 'moved' : 'replaced';
    return {
      ...rehomed(home, target, formerCopies(home), state),
      transfer: undefined,
      lastTransfer: { id },
    };
  }
  const facts = step === 'inspect' && report?.facts && { facts: report.facts };
  const after = { ...home, transfer: { ...home.transfer, step: next, ...facts } };
  const isOurs = step === 'prepare' && report?.isEmpty && copyOn(home, to)?.state !== 'live';
  return isOurs ? withCopy(after, newCopy(view, to, 'partial')) : after;
}

/** Records the result of a deletion. */
export function copyPruned(
  view: View,
  name: string,
  nodeId: string,
  error?: string,
): readonly Change[] {
  const home = view.get('home', name);
  const copy = copyOn(home, nodeId);
  if (home === undefined || !copy?.isPruned) return [];
  return [
    putHome(
      error === undefined
        ? withoutCopy(home, nodeId)
        : withCopy(home, { ...copy, isPruned: undefined, error }),
    ),
  ];
}
