import { backoffMs } from './async.ts';
import type { Report } from './report.ts';

// Rate limits for log messages.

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
  left: number;
  /** When the bucket was last refilled, ms. */
  at: number;
  /** The number of events that were suppressed since the last one that passed. */
  held: number;
}

/** A token bucket for each kind of event, so that unauthenticated clients cannot fill a disk with logs. `nowMs` must not go back. */
export class Throttle {
  readonly #options: ThrottleOptions;
  readonly #kinds = new Map<string, Bucket>();

  constructor(options: ThrottleOptions) {
    this.#options = options;
  }

  /** Counts an event. Returns undefined if it is suppressed, and otherwise how many were suppressed since the last one that passed. */
  pass(name: string, nowMs: number): number | undefined {
    const { burst, perS } = this.#options;
    const kind = this.#kind(name, nowMs);
    kind.left = Math.min(burst, kind.left + ((nowMs - kind.at) / 1_000) * perS);
    kind.at = nowMs;
    if (kind.left < 1) {
      kind.held += 1;
      return undefined;
    }
    kind.left -= 1;
    const { held } = kind;
    kind.held = 0;
    return held;
  }

  #kind(name: string, nowMs: number): Bucket {
    const { burst, kindsMax } = this.#options;
    const key = this.#kinds.has(name) || this.#kinds.size < kindsMax ? name : '';
    const known = this.#kinds.get(key) ?? { left: burst, at: nowMs, held: 0 };
    this.#kinds.set(key, known);
    return known;
  }
}

interface Attempts {
  nextAt: number;
  reports: number;
  /** The number held back since the last report. */
  held: number;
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
    const known = this.#series.get(key);
    if (known === undefined || nowMs > known.nextAt + 2 * pauses.maxMs) {
      this.#series.set(key, { nextAt: nowMs + pauses.firstMs, reports: 1, held: 0 });
      return 0;
    }
    if (nowMs < known.nextAt) {
      known.held += 1;
      return undefined;
    }
    const { held } = known;
    known.nextAt = nowMs + backoffMs(pauses, ++known.reports);
    known.held = 0;
    return held;
  }

  /** Ends a series after a success. Returns how many failures were suppressed, or undefined if none was reported since the last success. */
  end(name: string): number | undefined {
    const held = this.#series.get(name)?.held;
    this.#series.delete(name);
    return held;
  }
}

/** A problem is lasting if it occurs for `after` ms, without a pause of `quiet` ms. */
const lastingMs = { after: 30_000, quiet: 30_000 } as const;

/** Distinguishes lasting problems from short ones. The caller gives the time, ms, which must not go back. */
export class Lasting {
  readonly #seen = new Map<string, { readonly since: number; last: number }>();

  /** Records an occurrence of a problem, and reports whether it is lasting. Kinds are never forgotten, so there must be few of them. */
  isLasting(kind: string, nowMs: number): boolean {
    const known = this.#seen.get(kind);
    if (known === undefined || nowMs > known.last + lastingMs.quiet) {
      this.#seen.set(kind, { since: nowMs, last: nowMs });
      return false;
    }
    known.last = nowMs;
    return nowMs >= known.since + lastingMs.after;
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
  const suppressed = (event: string, fields: object, isWarning: boolean): number | undefined => {
    const tried = series.successes[event];
    if (tried !== undefined) return repeats.end(tried);
    if (event in series.tries) return repeats.pass(seriesOf(series, event, fields), now());
    return isWarning ? warnings.pass(event, now()) : 0;
  };
  return (event, fields, level = 'info') => {
    const suppressedCount = suppressed(event, fields, level === 'warn');
    if (suppressedCount === undefined) return;
    report(
      event,
      suppressedCount === 0 ? fields : { ...fields, suppressed: suppressedCount },
      level,
    );
  };
}

function seriesOf({ tries }: Series, event: string, fields: object): string {
  const value = (fields as Readonly<Record<string, unknown>>)[tries[event] ?? ''];
  return typeof value === 'string' ? `${event} ${value}` : event;
}
