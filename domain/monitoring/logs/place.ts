import type { LogChunk } from './frames.ts';
import type { LogQuery } from './options.ts';

/** The engine's time of the last line of a stream, and how many lines had exactly that time. */
interface LastLine {
  readonly time: string;
  count: number;
}

/** The engine writes the two streams concurrently, so lines can be slightly out of order. */
const disorderNanos = 1_000_000_000n;
/** How far `atLastLines` goes back before the last lines. */
const shortOverlapNanos = 20_000_000n;
const space = 0x20;
/** Length of `2026-11-30T14:25:04.123456789Z`, or five characters more with a time zone. */
const timeLengthMin = 20;
const timeLengthMax = 35;

/**
 * The position of a log reader, with which reading can resume without missing or repeated lines. It uses the engine's timestamps, which
 * are always requested, and removed again unless the client wants them.
 */
export class LogPosition {
  readonly #requested: LogQuery;
  /** The last line that was read from each stream. */
  readonly #last = new Map<LogChunk['stream'], LastLine>();
  /**
   * Set while a resumed request may repeat lines. `lasts` has each stream's last line before the interruption. No line after the time
   * `until` can be a repeat.
   */
  #repeated:
    | { readonly lasts: Map<LogChunk['stream'], LastLine>; readonly until: bigint }
    | undefined;
  /** The time of the first line that the client got; undefined while it has none. */
  #firstTime: string | undefined;
  /** A time by the node's clock, ms, before which the client needs no lines. A request resumes there if no line has arrived yet. */
  #caughtUpAt: number | undefined;

  constructor(requested: LogQuery) {
    this.#requested = requested;
  }

  /**
   * Returns the options for the next request to the engine. A request that resumes overlaps the previous one by a second, and this
   * prepares `take` to drop the repeated lines.
   */
  begin(): LogQuery {
    const requested = { ...this.#requested, timestamps: true };
    if (this.#firstTime === undefined) {
      if (this.#caughtUpAt === undefined) return requested;
      return {
        ...requested,
        tail: 'all',
        since: latest(requested.since, BigInt(this.#caughtUpAt) * 1_000_000n),
      };
    }
    const newest = newestOf(this.#lastTimes);
    const lasts = new Map([...this.#last].map(([stream, last]) => [stream, { ...last }]));
    this.#repeated = { lasts, until: newest + disorderNanos };
    return { ...requested, tail: 'all', since: latest(requested.since, newest - disorderNanos) };
  }

  /**
   * Returns the options for a request that repeats only each stream's last line and the moment before it, because a second of a busy log
   * is a lot to repeat. It needs a line to have been taken. Call `begin` before taking the response's lines.
   */
  atLastLines(): LogQuery {
    const newest = newestOf(this.#lastTimes);
    const recent = this.#lastTimes.filter((time) => time > newest - disorderNanos);
    const oldest = recent.reduce((a, b) => (a < b ? a : b));
    const since = latest(this.#requested.since, oldest - shortOverlapNanos);
    return { ...this.#requested, timestamps: true, tail: 'all', since };
  }

  /** Reports whether a response that begins with this line skips no unread line. */
  isReachedFrom({ data }: LogChunk): boolean {
    return logNanosOf(timeOf(data) ?? '') <= newestOf(this.#lastTimes);
  }

  get #lastTimes(): readonly bigint[] {
    return [...this.#last.values()].map(({ time }) => logNanosOf(time));
  }

  /** Records that the node began to read at `at`, by its own clock. */
  opened(at: number): void {
    // With `--tail 0`, the client wants no line from before this moment.
    if (this.#requested.tail === '0') this.#caughtUpAt ??= at;
  }

  /** Records that there were no lines up to `at`, by the node's clock. */
  quiet(at: number): void {
    if (this.#firstTime === undefined) this.#caughtUpAt = at;
  }

  /** Advances the position past the line, and returns the line for the client. Returns undefined if the client already has the line. */
  take({ stream, data }: LogChunk, time = timeOf(data)): LogChunk | undefined {
    if (time === undefined) return { stream, data };
    if (this.#isRepeated(stream, time)) return undefined;
    this.#firstTime ??= time;
    const last = this.#last.get(stream);
    if (last?.time === time) last.count += 1;
    else this.#last.set(stream, { time, count: 1 });
    return { stream, data: this.#requested.timestamps ? data : data.subarray(time.length + 1) };
  }

  /** Reports whether the client already has this line. It also updates `#repeated`, so call it only once for each line. */
  #isRepeated(stream: LogChunk['stream'], text: string): boolean {
    if (this.#repeated === undefined) return false;
    const { lasts, until } = this.#repeated;
    const time = logNanosOf(text);
    if (time > until) {
      this.#repeated = undefined;
      return false;
    }
    const last = lasts.get(stream);
    // The client has no line of this stream yet. Skip only what is older than the first line that it got from the other stream.
    if (last === undefined) return time < logNanosOf(this.#firstTime ?? text);
    const order = time - logNanosOf(last.time);
    // Older lines are repeats. If the client has N lines with exactly the last line's time, the first N such lines are repeats too.
    if (order !== 0n || last.count === 0) return order < 0n;
    last.count -= 1;
    return true;
  }
}

const newestOf = (times: readonly bigint[]): bigint => times.reduce((a, b) => (a > b ? a : b));

/** The engine splits long lines into pieces of this size, each with a timestamp. */
export const pieceBytes = 16_384;

/** Returns the timestamp at the start of a line, or undefined if there is none. */
export function timeOf(data: Uint8Array): string | undefined {
  // This runs for every line. Views and iterators of bytes would take most of a manager's time.
  const codes: number[] = [];
  for (let at = 0; data[at] !== space; at++) {
    if (at === timeLengthMax || at === data.length) return undefined;
    codes.push(data[at] as number);
  }
  // A timestamp has the letter `T` (0x54) after its date.
  return codes.length < timeLengthMin || data[10] !== 0x54
    ? undefined
    : String.fromCharCode(...codes);
}

/** Parses RFC 3339 with up to nine decimals to nanoseconds since 1970; returns 0 for anything else. */
export function logNanosOf(time: string): bigint {
  const match = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(time);
  const seconds = Date.parse(`${match?.[1]}${match?.[3]}`) / 1_000;
  if (match === null || Number.isNaN(seconds)) return 0n;
  return BigInt(seconds) * 1_000_000_000n + BigInt((match[2] ?? '').padEnd(9, '0'));
}

/** Returns the later of the requested time and `nanos`, in the engine's format. */
function latest(since: string, nanos: bigint): string {
  const [, seconds = '0', decimals = ''] = /^\+?(\d+)(?:\.(\d{1,9}))?$/.exec(since) ?? [];
  const requested = BigInt(seconds) * 1_000_000_000n + BigInt(decimals.padEnd(9, '0'));
  const from = requested > nanos ? requested : nanos;
  return `${from / 1_000_000_000n}.${String(from % 1_000_000_000n).padStart(9, '0')}`;
}
