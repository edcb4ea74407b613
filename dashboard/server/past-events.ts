import type { EventData } from '../../domain/interface/events/schemas.ts';
import type { PastPage } from '../../api/watch/past.ts';
import { imageName } from '../../api/watch/row-of.ts';
import { printableLine } from '../../domain/common/printable.ts';
import type { Texts } from './details.ts';
import type { Newest } from './event-cache.ts';
import { changeWords } from '../../api/watch/change-words.ts';
import type { PastEvent, PastEvents } from '../model/protocol.ts';

/** Converts cached events to the browser's `PastEvents`. Error texts are left out if the dashboard shows no logs. */
export const pastEvents = ({ events, hasGap }: Newest, texts: Texts): PastEvents => ({
  events: events.map((event) => pastEvent(event, texts)),
  ...(hasGap && { hasGap }),
});

function pastEvent(
  { type, time, data: given }: PastPage['events'][number],
  { hasLogs }: Texts,
): PastEvent {
  const [, kind = '', action = ''] = type.split('.');
  const data = given as EventData;
  const { service, id = '', name = data.hostname ?? '' } = data;
  const replicas = data.mode?.Replicated?.Replicas;
  return {
    at: Date.parse(time),
    kind: kind as PastEvent['kind'],
    action,
    id: service?.id ?? id,
    name: service?.name ?? name,
    ...((kind === 'node' || kind === 'service') && { words: changeWords(kind, action, data) }),
    ...(data.previousState !== undefined && { previousState: data.previousState }),
    ...(service !== undefined && { task: id, slot: data.slot ?? 0 }),
    ...(data.node !== undefined && { node: data.node }),
    ...(data.exitCode !== undefined && { exitCode: data.exitCode }),
    ...(hasLogs && data.error !== undefined && { error: printableLine(data.error) }),
    ...(data.image !== undefined && { image: imageName(data.image) }),
    ...(data.previousImage !== undefined && { previousImage: imageName(data.previousImage) }),
    ...(replicas !== undefined && { replicas }),
    ...(data.previousReplicas !== undefined && { previousReplicas: data.previousReplicas }),
    ...(data.by !== undefined && { by: data.by }),
    ...(data.via !== undefined && { via: data.via }),
  };
}
