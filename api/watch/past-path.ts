import type { RecordPlace } from '../../domain/record-place.ts';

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
