import type { RecordPlace } from '../../domain/common/record-place.ts';
import type { PastPage } from './past.ts';

interface PastQuery {
  /** ms since 1970; used without `after`. */
  readonly since: number;
  /** The `next` of the previous page. */
  readonly after?: Partial<RecordPlace> | undefined;
  /** Comma-separated kinds, or actions of a kind: `service,task.failed`. */
  readonly only?: string;
}

/** Returns the path with which a client requests a `PastPage`. */
export function pastPath({ since, after = {}, only = '' }: PastQuery): string {
  const place = [after.after, after.part].filter((number) => number !== undefined).join('.');
  const query = new URLSearchParams({ since: String(Math.max(0, since)), after: place, only });
  return `/natswarm/events?${query.toString()}`;
}

/** Requests the pages of past events one after the other, up to the newest event. */
export async function* pastPages(
  get: (path: string) => Promise<PastPage>,
  query: PastQuery,
): AsyncGenerator<PastPage, void> {
  let { after } = query;
  for (let isMore = true; isMore;) {
    const page = await get(pastPath({ ...query, after }));
    yield page;
    ({ next: after, isMore } = page);
  }
}
