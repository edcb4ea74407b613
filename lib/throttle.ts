import { backoffMs } from './async.ts';
import type { Report } from './report.ts';

// Rate limits for log messages. `boundedReport` wraps a logger with the first two of these:
// - `Throttle` limits how often each kind of warning is logged.
// - `Repeats` logs the failures of a retried operation with growing pauses. The failures up to the next success are a "series".
// - `Lasting` tells a caller whether a problem has lasted long enough to be reported.

export interface ThrottleOptions {
  /** How many events of one kind may pass at once. */
  readonly burst: number;
  /** How many events of one kind may pass per second after the burst. */
  readonly perS: number;
  /** Number of kinds with separate limits; all further ones share a limit. */
  readonly kindsMax: number;
}

interface Bucket {
  /** The tokens in the bucket: how many events may pass now. */
  tokens: number;
  /** When the bucket was last refilled, ms. */
  refilledAt: number;
  /** The number of events that were suppressed since the last one that passed. */
  suppressed: number;
}

/** A token bucket for each kind of event, so that unauthenticated clients cannot fill a disk with logs. `nowMs` must not go back. */
export class Throttle {
  readonly #options: ThrottleOptions;
  readonly #buckets = new Map<string, Bucket>();

  constructor(options: ThrottleOptions) {
    this.#options = options;
  }

  /** Counts an event. Returns undefined if it is suppressed, and otherwise how many were suppressed since the last one that passed. */
  pass(name: string, nowMs: number): number | undefined {
    const { burst, perS } = this.#options;
    const bucket = this.#bucketOf(name, nowMs);
    bucket.tokens = Math.min(burst, bucket.tokens + ((nowMs - bucket.refilledAt) / 1_000) * perS);
    bucket.refilledAt = nowMs;
    if (bucket.tokens < 1) {
      bucket.suppressed += 1;
      return undefined;
    }
    bucket.tokens -= 1;
    const { suppressed } = bucket;
    bucket.suppressed = 0;
    return suppressed;
  }

  /** Returns a kind's bucket, and creates it if necessary. Kinds beyond `kindsMax` share the bucket ''. */
  #bucketOf(name: string, nowMs: number): Bucket {
    const { burst, kindsMax } = this.#options;
    const key = this.#buckets.has(name) || this.#buckets.size < kindsMax ? name : '';
    const bucket = this.#buckets.get(key) ?? { tokens: burst, refilledAt: nowMs, suppressed: 0 };
    this.#buckets.set(key, bucket);
    return bucket;
  }
}

interface Attempts {
  /** Failures before this time are suppressed, ms. */
  nextAt: number;
  /** The number of failures that were reported. */
  reports: number;
  /** The number of failures that were suppressed since the last report. */
  suppressed: number;
}

/** First and longest pause between two reports of one repeated attempt, ms. */
const pauses = { firstMs: 1_000, maxMs: 60_000 } as const;
/** Number of separate series; all further attempts share one. */
const seriesMax = 256;

/** Reports repeated failures with growing pauses. A series ends after twice the longest pause. `nowMs` must not go back. */
export class Repeats {
  readonly #series = new Map<string, Attempts>();

  /** Counts a failure. Returns undefined if it is suppressed, and otherwise how many were suppressed since the last report. */
  pass(name: string, nowMs: number): number | undefined {
    const key = this.#series.has(name) || this.#series.size < seriesMax ? name : '';
    const attempts = this.#series.get(key);
    if (attempts === undefined || nowMs > attempts.nextAt + 2 * pauses.maxMs) {
      this.#series.set(key, { nextAt: nowMs + pauses.firstMs, reports: 1, suppressed: 0 });
      return 0;
    }
    if (nowMs < attempts.nextAt) {
      attempts.suppressed += 1;
      return undefined;
    }
    const { suppressed } = attempts;
    attempts.nextAt = nowMs + backoffMs(pauses, ++attempts.reports);
    attempts.suppressed = 0;
    return suppressed;
  }

  /** Ends a series after a success. Returns how many failures were suppressed, or undefined if none was reported since the last success. */
  end(name: string): number | undefined {
    const suppressed = this.#series.get(name)?.suppressed;
    this.#series.delete(name);
    return suppressed;
  }
}

/** A problem is lasting if it occurs for `after` ms, without a pause of `quiet` ms. */
const lastingMs = { after: 30_000, quiet: 30_000 } as const;

/** Distinguishes lasting problems from short ones. The caller gives the time, ms, which must not go back. */
export class Lasting {
  readonly #seen = new Map<string, { readonly since: number; lastAt: number }>();

  /** Records an occurrence of a problem, and reports whether it is lasting. Kinds are never forgotten, so there must be few of them. */
  isLasting(kind: string, nowMs: number): boolean {
    const period = this.#seen.get(kind);
    if (period === undefined || nowMs > period.lastAt + lastingMs.quiet) {
      this.#seen.set(kind, { since: nowMs, lastAt: nowMs });
      return false;
    }
    period.lastAt = nowMs;
    return nowMs >= period.since + lastingMs.after;
  }
}

/** Events about attempts that are repeated. */
export interface Series {
  /** Maps the event of a failed attempt to the name of the field that identifies its object, or to '' if there is only one object. */
  readonly tries: Readonly<Record<string, string>>;
  /** Maps an event of success to the failure event whose series it ends. The success is logged only if such a failure was logged. */
  readonly successes: Readonly<Record<string, string>>;
}

/** The rate limit for warnings, most of which unauthenticated clients can cause. */
export const warningsMax = { burst: 30, perS: 1, kindsMax: 256 } as const;

/**
 * Wraps a logger with rate limits. Each kind of warning is throttled, and the next one that passes counts the omitted ones in
 * `suppressed`. The events in `series` are logged with growing pauses instead, at any level.
 * @param now returns a monotonic time, ms
 */
export function boundedReport(report: Report, series: Series, now: () => number): Report {
  const warnings = new Throttle(warningsMax);
  const repeats = new Repeats();
  // Counts the event. Returns undefined if it is suppressed, and otherwise how many were suppressed before it.
  const pass = (event: string, fields: object, isWarning: boolean): number | undefined => {
    const failureEvent = series.successes[event];
    if (failureEvent !== undefined) return repeats.end(failureEvent);
    if (event in series.tries) return repeats.pass(seriesOf(series, event, fields), now());
    return isWarning ? warnings.pass(event, now()) : 0;
  };
  return (event, fields, level = 'info') => {
    const suppressedCount = pass(event, fields, level === 'warn');
    if (suppressedCount === undefined) return;
    report(
      event,
      suppressedCount === 0 ? fields : { ...fields, suppressed: suppressedCount },
      level,
    );
  };
}

/** Returns the name of a failure's series: the event, followed by the ID of its object if it has one. */
function seriesOf({ tries }: Series, event: string, fields: object): string {
  const value = (fields as Readonly<Record<string, unknown>>)[tries[event] ?? ''];
  return typeof value === 'string' ? `${event} ${value}` : event;
}
