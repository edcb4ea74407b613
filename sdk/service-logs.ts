import type { ResponseOf } from '../domain/interface/operations/mod.ts';
import { poll } from './requester.ts';
import type { SwarmReader } from './service-view.ts';

/** One line of a task's log. */
export type LogLine = Page['lines'][number];

export interface LogOptions {
  /** Start at this time. */
  readonly since?: Date;
  /** Start with each task's last N lines. An alternative to `since`. Default: 100. */
  readonly tail?: number;
  /** Keep streaming new lines. Default: true. */
  readonly isFollowing?: boolean;
  readonly signal?: AbortSignal;
}

type Page = ResponseOf<'service.logs'>;

const pollIntervalMs = 1_000;
/** How many consecutive requests may return no lines of a partly read log. */
const stallsMax = 3;

/** Streams a service's logs, ordered per task and without duplicates, until the signal aborts. */
export async function* readServiceLogs(
  swarm: Pick<SwarmReader, 'askUntil'>,
  id: string,
  { since, tail, isFollowing = true, signal }: LogOptions,
  warn?: (message: string) => void,
): AsyncGenerator<LogLine, void> {
  // `places` (by task ID) and `marks` are the cursor that each page returns for the next request.
  let places: object | undefined;
  let marks: object | undefined;
  let warned = new Set<string>();
  let stalls = 0;
  let isBehind = false;
  const read = async (): Promise<Page | undefined> => {
    const request = { id, tail, since: since?.toISOString(), places, marks };
    const response = await swarm
      .askUntil('service.logs', request, signal)
      .catch((error: unknown) => {
        if (signal?.aborted !== true) throw error;
      });
    return response?.result as Page | undefined;
  };
  for await (const page of poll(read, () => (isBehind ? 0 : pollIntervalMs), signal)) {
    if (page === undefined) return;
    // `omitted` lists the logs that are incomplete in this page. One that timed out ('no-answer') but has a cursor is partly read: a slow
    // node's page ends at the manager's timeout, and the next one continues there.
    const { omitted = [] } = page;
    const partlyRead = omitted.filter(
      ({ reason, task = '' }) => reason === 'no-answer' && task in page.places,
    );
    const hasAdvanced = partlyRead.some(({ task }) =>
      page.lines.some((line) => line.task === task),
    );
    stalls = hasAdvanced || partlyRead.length === 0 ? 0 : stalls + 1;
    // A partly read log causes no warning while it advances. A read that does not follow also retries it a few times before it ends.
    const resumes = hasAdvanced || (!isFollowing && partlyRead.length > 0 && stalls < stallsMax);
    const omissionsToReport = omitted.filter((one) => !(resumes && partlyRead.includes(one)));
    // A cause that lasts is in every page, and is reported once.
    const causes = new Set(omissionsToReport.map(({ message }) => message));
    for (const cause of causes)
      if (!warned.has(cause)) warn?.(`the logs of service ${id} are incomplete: ${cause}`);
    warned = causes;
    for (const line of page.lines) {
      if (signal?.aborted) return;
      yield line;
    }
    ({ places, marks } = page);
    isBehind = page.isMore || hasAdvanced;
    if (!isBehind && !isFollowing && !resumes) return;
  }
}
