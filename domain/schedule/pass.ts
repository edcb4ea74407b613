import type { Task } from '../model/objects.ts';
import type { Change } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { HomeDrafts } from '../volumes/drafts.ts';
import { Claims } from './claims.ts';
import { type Filter, filtersOf } from './filter.ts';
import type { Load, LoadedNode } from './node-set.ts';
import { type Keepers, Vacancies } from './vacancies.ts';
import { clusterMounts, Volumes } from './volumes.ts';

/** A pass of the scheduler under way. */
export interface PassDraft {
  readonly view: View;
  readonly now: number;
  readonly changes: Change[];
  readonly changesMax: number;
  readonly claims: Claims;
  readonly volumes: Volumes;
  readonly homes: HomeDrafts;
  readonly vacancies: Vacancies;
  wakeAt: number;
}

export const newPass = (
  view: View,
  now: number,
  changesMax: number,
  keepers: Keepers,
): PassDraft => ({
  view,
  now,
  changes: [],
  changesMax,
  claims: new Claims(view),
  volumes: new Volumes(view),
  homes: new HomeDrafts(view),
  vacancies: new Vacancies(view, now, keepers),
  wakeAt: Number.POSITIVE_INFINITY,
});

export const roomIn = ({ changes, homes, changesMax }: PassDraft): number =>
  changesMax - changes.length - homes.size;

/** The task's filters, with what this pass has assigned and what it keeps for other replicas. */
export const filtersIn = (
  { view, volumes, vacancies }: PassDraft,
  task: Task,
): readonly Filter[] => [...filtersOf(task, view, volumes), ...vacancies.filtersFor(task)];

/** Most tasks reserve neither generic resources nor volumes. */
export const claimed = (
  { claims, volumes }: PassDraft,
  { node }: LoadedNode,
  { needs }: Load,
  task: Task,
): Pick<Task, 'generic' | 'volumes'> => ({
  ...(needs.generic.length > 0 && { generic: claims.claim(node, needs) }),
  ...(clusterMounts(task).length > 0 && { volumes: volumes.take(task, node) }),
});

/** Writes the reason into the task if it is new. */
export function explainWait(id: string, err: string, draft: PassDraft): void {
  const task = draft.view.task(id);
  if (task === undefined || task.status.err === err || roomIn(draft) <= 0) return;
  const status = { ...task.status, at: draft.now, err };
  draft.changes.push({ op: 'patch', kind: 'task', id, fields: { status } });
}
