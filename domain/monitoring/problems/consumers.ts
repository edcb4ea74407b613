import { ownerOf } from '../../orchestration/sessions/client-identity.ts';
import type { Lease } from '../../store/kinds/lease.ts';
import { shellWord } from '../../common/shell.ts';
import type { View } from '../../store/view.ts';
import { counted } from '../../common/words.ts';
import type { Found } from './problem.ts';

/** Explains why a bus client's event consumer is stalled. The handler's error is left out, because alerts contain no program output. */
function causeOf({ holder, consumer, name }: Lease, client: string): string {
  if (holder === undefined)
    return `No copy of its program is running. Start one, or remove the consumer with natswarm client rm-consumer ${shellWord(client)} ${shellWord(name)}.`;
  const { failure } = consumer ?? {};
  const cause = failure
    ? `Its handler has failed ${counted(failure.attempts, 'time')} on event ${failure.event}`
    : 'Its handler has not finished';
  return `${cause}. For details, run natswarm client inspect ${shellWord(client)}.`;
}

export const consumerProblems = (view: View): readonly Found[] =>
  [...view.list('lease')].flatMap((lease) => {
    const since = lease.consumer?.stalledSince;
    const client = since === undefined ? undefined : ownerOf(view, lease.client);
    if (since === undefined || client === undefined) return [];
    return {
      kind: 'consumer-stalled',
      name: `Consumer ${lease.name} of ${client.spec.Name}`,
      what: 'is not handling its events',
      since,
      why: causeOf(lease, client.spec.Name),
      causes: [`service/${client.id}`],
    };
  });
