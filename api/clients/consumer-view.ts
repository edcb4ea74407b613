import { compareText } from '../../domain/common/ids.ts';
import type { ConsumerState, Lease, LeaseHolder } from '../../domain/store/kinds/lease.ts';
import type { Client } from '../../domain/model/client.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import type { View } from '../../domain/store/view.ts';
import type { PastPage, PastEventsQuery } from '../watch/past.ts';
import { isWantedBy } from './missed.ts';

/** Builds the status of a bus client's consumers (durable readers of the event history) and standby actors, for API responses. */

type ConsumerView = ResponseOf<'consumer.list'>[number];
type ReadPast = (query: PastEventsQuery) => Promise<PastPage> | undefined;

const lagMax = 10_000;
/** How many empty pages end the lag count. Each one may have taken seconds of searching. */
const emptyPagesMax = 2;

const timeOf = (ms: number): string => new Date(ms).toISOString();

const holderView = ({ id, task, since }: LeaseHolder): NonNullable<ConsumerView['Holder']> => ({
  ID: id,
  ...(task !== undefined && { Task: task }),
  Since: timeOf(since),
});

const leasesOf = (view: View, { id }: Client): readonly Lease[] =>
  [...view.where('lease', 'client', id)].sort((a, b) => compareText(a.name, b.name));

/** Returns the client's actors whose lease is held, each with the holder. */
export const standbyActorsOf = (view: View, client: Client) =>
  leasesOf(view, client).flatMap(({ purpose, name, holder }) =>
    purpose === 'actor' && holder ? { Name: name, Holder: holderView(holder) } : [],
  );

export async function consumersOf(
  view: View,
  client: Client,
  read: ReadPast,
): Promise<readonly ConsumerView[]> {
  const views: ConsumerView[] = [];
  for (const { name, holder, consumer } of leasesOf(view, client)) {
    if (consumer === undefined) continue;
    const { filter, failure, stalledSince, gapAt } = consumer;
    views.push({
      Name: name,
      Filter: filter,
      ...(holder && { Holder: holderView(holder) }),
      ...(await lagOf(client, consumer, read)),
      ...(stalledSince !== undefined && { StalledSince: timeOf(stalledSince) }),
      ...(gapAt !== undefined && { LastGapAt: timeOf(gapAt) }),
      ...(failure && {
        Failure: { Event: failure.event, Error: failure.error, Attempts: failure.attempts },
      }),
    });
  }
  return views;
}

/** Counts a consumer's unacknowledged events in this manager's history, up to `lagMax`, and finds the time of the oldest. */
async function lagOf(
  client: Client,
  { position, filter }: ConsumerState,
  read: ReadPast,
): Promise<Pick<ConsumerView, 'Lag' | 'OldestEventAt'>> {
  const isWanted = isWantedBy(client, filter);
  let [after, count, emptyPages] = [position, 0, 0];
  let oldest: string | undefined;
  while (count < lagMax && emptyPages < emptyPagesMax) {
    const page = await read({ since: 0, after, isWanted: (_kind, _action, one) => isWanted(one) });
    oldest ??= page?.events[0]?.time;
    count += page?.events.length ?? 0;
    if (page?.isMore !== true) break;
    if (page.events.length === 0) emptyPages += 1;
    after = page.next;
  }
  return { Lag: Math.min(count, lagMax), ...(oldest !== undefined && { OldestEventAt: oldest }) };
}
