import type { Task } from '../../model/objects.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { HomeDrafts } from '../volume-placement/drafts.ts';
import { Claims } from './claims.ts';
import { type Filter, filtersOf } from './filter.ts';
import type { Load, LoadedNode } from './node-set.ts';
import { type Keepers, Vacancies } from './vacancies.ts';
import { clusterMounts, Volumes } from './volumes.ts';

/** The working state of one scheduler pass: its changes so far, and what it has assigned. */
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

/** Returns how many more changes the pass may make. */
export const remainingChangesIn = ({ changes, homes, changesMax }: PassDraft): number =>
  changesMax - changes.length - homes.size;

/** Returns the task's filters, which take into account what this pass has assigned and what it keeps for other replicas. */
export const filtersIn = (
  { view, volumes, vacancies }: PassDraft,
  task: Task,
): readonly Filter[] => [...filtersOf(task, view, volumes), ...vacancies.filtersFor(task)];

/** Claims generic resources and CSI volumes for a task on its node, and returns the task's fields for them. Most tasks need neither. */
export const claimResources = (
  { claims, volumes }: PassDraft,
  { node }: LoadedNode,
  { needs }: Load,
  task: Task,
): Pick<Task, 'generic' | 'volumes'> => ({
  ...(needs.generic.length > 0 && { generic: claims.claim(node, needs) }),
  ...(clusterMounts(task).length > 0 && { volumes: volumes.take(task, node) }),
});

/** Stores why a task waits as its error, unless it already has that error or the pass is full. */
export function explainWait(id: string, err: string, draft: PassDraft): void {
  const task = draft.view.task(id);
  if (task === undefined || task.status.err === err || remainingChangesIn(draft) <= 0) return;
  const status = { ...task.status, at: draft.now, err };
  draft.changes.push({ op: 'patch', kind: 'task', id, fields: { status } });
}
