import { setTimeout as sleep } from 'node:timers/promises';
import type { PastPage } from '../../api/watch/past.ts';
import { pastPath } from '../../api/watch/past-path.ts';
import type { Client } from '../../client/client.ts';
import { isUnavailable, retry } from '../../client/wait.ts';
import { errorText } from '../../domain/common/errors.ts';
import { generationOf } from '../../domain/model/event-id.ts';
import type { RecordPlace } from '../../domain/common/record-place.ts';
import { type ChangeEvent, type EventOptions, missedEvents, placeOf } from '../../sdk/events.ts';

const pollEveryMs = 500;
/** A position beyond the end of the log. Its page is empty, and names the actual end. */
const beyondEnd: RecordPlace = { after: 999_999_999_999_999 };

/**
 * Reads events from a manager's API, with the same options and results as the SDK's stream. While following new events, it waits for an
 * unavailable manager, and calls `warn` once for each outage.
 */
export async function* daemonEvents(
  client: Pick<Client, 'get'>,
  { since, after, isFollowing }: Pick<EventOptions, 'since' | 'after' | 'isFollowing'>,
  warn: (text: string) => void,
): AsyncGenerator<ChangeEvent, void> {
  // An unavailable manager is an error at first. It is waited for only after the past events have been read.
  let mayWait = false;
  const readPage = async (from: Partial<RecordPlace>): Promise<PastPage> => {
    const path = pastPath({ since: since?.getTime() ?? 0, after: from });
    const read = () => client.get<PastPage>(path);
    try {
      return await read();
    } catch (error) {
      if (!mayWait || !isUnavailable(error)) throw error;
      warn(`waiting for the manager: ${errorText(error)}`);
      return retry(read, { limitMs: Number.POSITIVE_INFINITY, isRetryable: isUnavailable });
    }
  };
  const firstPlace = async (): Promise<RecordPlace> => {
    if (after !== undefined) return placeOf(after);
    return isFollowing ? (await readPage(beyondEnd)).next : { after: 0 };
  };
  const begin = since === undefined ? await firstPlace() : { since: since.toISOString() };
  // `missedEvents` yields all events up to the present, and returns where it stopped. The generation identifies the state log.
  let last = yield* missedEvents(readPage, begin, generationOf(String(after)));
  if (!isFollowing) return;
  mayWait = true;
  for (;;) {
    await sleep(pollEveryMs);
    last = yield* missedEvents(readPage, last.place, last.generation);
  }
}
