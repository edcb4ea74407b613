import type { PastPage } from '../../api/watch/past.ts';
import { pastPages, pastPath } from '../../api/watch/past-path.ts';
import { Client } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import { showWarning } from '../../client/progress.ts';
import { DeletedTasks, lifeActions, mayHaveLostTasks, type TaskEvent } from './deleted-tasks.ts';
import { listed } from '../../domain/common/words.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import type { Catalog } from './catalog.ts';

/** The time limit for searching the event history, ms. A long history is searched only in part. */
const searchMs = 3_000;
const namesShown = 5;
const eventTypes = lifeActions.map((action) => `task.${action}`).join(',');

/** Warns of the selected tasks that ran in the period and have been deleted. Never rejects. */
export async function warnOfDeleted(
  host: DaemonHost,
  catalog: Catalog,
  { since, until }: { readonly since: number; readonly until: number },
): Promise<void> {
  const client = new Client(host, timeoutSignal(searchMs));
  const deleted = new DeletedTasks(catalog.targets, until, new Set(catalog.tasks.keys()));
  // The event history says nothing about the time before this, ms. For that part of the period, deletions are guessed from task ages.
  let unknownUntil = Number.POSITIVE_INFINITY;
  let isSearchComplete = true;
  try {
    unknownUntil = await search(client, since, (event) => deleted.add(event));
  } catch {
    isSearchComplete = false;
  }
  const counts = [...deleted.counts].map(([name, count]) => `${count} of ${name}`);
  const advice =
    'Their logs are gone; "docker swarm update --task-history-limit" keeps more tasks, and the label natswarm.job.retain keeps jobs longer.';
  if (counts.length > 0)
    showWarning(
      `tasks that ran in this period were deleted (${isSearchComplete ? '' : 'at least '}${listed(counts, namesShown)}). ${advice}`,
    );
  const unknown = { from: since, to: unknownUntil };
  const guessed = catalog.services
    .filter((service) => mayHaveLostTasks(service, catalog.tasksOf(service.ID), unknown))
    .map(({ Spec }) => Spec.Name)
    .filter((name) => !deleted.counts.has(name));
  // A user who has named only individual tasks is not missing any others.
  if (guessed.length > 0 && catalog.targets.some(({ task }) => task === undefined))
    showWarning(
      `earlier tasks of ${listed(guessed, namesShown)} may have been deleted, with their logs.`,
    );
}

/** Calls `add` for each task event since `since`. Resolves with the time from which this manager's history is complete, ms. */
async function search(
  client: Client,
  since: number,
  add: (event: TaskEvent) => void,
): Promise<number> {
  let isWhole = true;
  for await (const page of pastPages((path) => client.get(path), { since, only: eventTypes })) {
    for (const event of page.events) add({ ...event, data: event.data as TaskEvent['data'] });
    isWhole &&= page.isWhole;
  }
  if (isWhole) return since;
  const [first] = (await client.get<PastPage>(pastPath({ since }))).events;
  return first === undefined ? Number.POSITIVE_INFINITY : Date.parse(first.time);
}
