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
/** Names a log that is incomplete in a page, and the reason. */
type Omission = NonNullable<Page['omitted']>[number];

const pollIntervalMs = 1_000;
/** How many consecutive requests may return no lines of a partly read log. */
const stallsMax = 3;

/**
 * Streams a service's logs, ordered per task and without duplicates, until the signal aborts. It polls `service.logs` page by page, without
 * a pause while more lines are waiting. A log that stays incomplete causes a warning.
 */
export async function* readServiceLogs(
  swarm: Pick<SwarmReader, 'askUntil'>,
  id: string,
  { since, tail, isFollowing = true, signal }: LogOptions,
  warn?: (message: string) => void,
): AsyncGenerator<LogLine, void> {
  // `places` (by task ID) and `marks` are the cursor that each page returns for the next request.
  let places: object | undefined;
  let marks: object | undefined;
  const omissions = new OmissionTracker(isFollowing, (cause) =>
    warn?.(`the logs of service ${id} are incomplete: ${cause}`),
  );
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
    const { hasAdvanced, shouldResume } = omissions.update(page);
    for (const line of page.lines) {
      if (signal?.aborted) return;
      yield line;
    }
    ({ places, marks } = page);
    isBehind = page.isMore || hasAdvanced;
    if (!isBehind && !isFollowing && !shouldResume) return;
  }
}

/**
 * Decides whether the incomplete logs of a page are awaited or reported. A log is "partly read" if its node was so slow that the page ended
 * at the manager's timeout; the next page continues there. It causes no warning while it advances. A read that does not follow also
 * retries it up to `stallsMax` times before it ends. Any other omission is reported at once.
 */
class OmissionTracker {
  readonly #isFollowing: boolean;
  readonly #warn: (cause: string) => void;
  /** The number of consecutive pages that had partly read logs, but no lines of them. */
  #stalls = 0;
  /** The causes in the previous page. A cause that lasts is in every page, and is reported once. */
  #reportedCauses = new Set<string>();

  constructor(isFollowing: boolean, warn: (cause: string) => void) {
    this.#isFollowing = isFollowing;
    this.#warn = warn;
  }

  /** Warns of a page's omissions. Returns whether a partly read log has advanced, and whether to keep reading for its sake. */
  update(page: Page): { readonly hasAdvanced: boolean; readonly shouldResume: boolean } {
    const { omitted = [] } = page;
    const partlyRead = omitted.filter((omission) => isPartlyRead(omission, page));
    const hasAdvanced = partlyRead.some(({ task }) =>
      page.lines.some((line) => line.task === task),
    );
    const isStalled = partlyRead.length > 0 && !hasAdvanced;
    this.#stalls = isStalled ? this.#stalls + 1 : 0;
    const mayRetry = isStalled && !this.#isFollowing && this.#stalls < stallsMax;
    const shouldResume = hasAdvanced || mayRetry;

    const awaited = shouldResume ? partlyRead : [];
    this.#report(omitted.filter((omission) => !awaited.includes(omission)));
    return { hasAdvanced, shouldResume };
  }

  #report(omissions: readonly Omission[]): void {
    const causes = new Set(omissions.map(({ message }) => message));
    for (const cause of causes) if (!this.#reportedCauses.has(cause)) this.#warn(cause);
    this.#reportedCauses = causes;
  }
}

/** Reports whether a log has timed out, but has a cursor in the page from which it can be continued. */
const isPartlyRead = ({ reason, task = '' }: Omission, page: Page): boolean =>
  reason === 'no-answer' && task in page.places;
