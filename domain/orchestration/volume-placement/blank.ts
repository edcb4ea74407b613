/*
 * Detects blank anonymous volumes: those that have no files.
 * A database's image also serves as its client, for example in a loop of dumps. Its `VOLUME` then stays without files.
 * A running container can write at any time, so only a report from after its end proves that the volume has no data.
 *
 * A volume's record (`Home`) lists its copies on the nodes. The `blank` of a copy without files states how certain that is:
 * - `new`: its container has only just started, and may still initialize it.
 * - `so-far`: its container has run for a while, but may have written since the report.
 * - `proven`: the report is from after the end of its last container.
 */
import type { Task } from '../../model/objects.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import type { Observation, VolumeCopy } from '../../model/volume-home.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { seemsBlank } from './copies.ts';

/** How long after its start a database server is assumed to have written to its volume. */
const initializationMs = 60_000;

/** Returns the tasks of the anonymous volume's slot that may have a container on the node of this copy. */
export const writersOf = (view: View, home: Home, copy: VolumeCopy): readonly Task[] =>
  home.anonymousOf === undefined
    ? []
    : [...view.tasksOfNode(copy.nodeId)].filter(
        (task) => isLiveOnNode(task) && `${task.serviceId}.${task.slot}` === home.anonymousOf,
      );

/** Returns `so-far` or `proven` if tasks use exactly one copy of the volume, and it has stayed without files. */
export function blankOf(home: Home): VolumeCopy['blank'] {
  const [copy, other] = homesOf(home);
  return copy?.state === 'live' && other === undefined && seemsBlank(copy) ? copy.blank : undefined;
}

/** Returns how certain it is after this report that the copy has no files, or undefined if it is not blank. */
function blankIn(
  view: View,
  home: Home,
  copy: VolumeCopy,
  report: Observation | undefined,
  now: number,
): VolumeCopy['blank'] {
  if (copy.state === 'missing') return undefined;
  // Without a report on the files, the earlier result stays.
  if (report?.isEmpty === undefined) return copy.blank;
  // A volume that has only empty directories is blank too, because the mount point of another volume is such a directory.
  if (!report.isEmpty && report.noFilesIn !== 'all') return undefined;
  const writers = writersOf(view, home, copy);
  if (writers.length === 0) return 'proven';
  const hadTime = writers.every(({ runningAt = now }) => runningAt + initializationMs <= now);
  return hadTime ? 'so-far' : 'new';
}

/** Applies reports to an anonymous volume. Its writers must not have changed since the reports were requested. */
export function withBlanks(
  view: View,
  home: Home,
  reportOf: (copy: VolumeCopy) => Observation | undefined,
  now: number,
): Home {
  if (home.anonymousOf === undefined) return home;
  const blanks = home.copies.map((copy) => blankIn(view, home, copy, reportOf(copy), now));
  if (home.copies.every(({ blank }, i) => blank === blanks[i])) return home;
  return { ...home, copies: home.copies.map((copy, i) => ({ ...copy, blank: blanks[i] })) };
}
