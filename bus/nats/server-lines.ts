import { Lasting, Throttle, warningsMax } from '../../lib/throttle.ts';
import type { LogLevel } from './server.ts';

/**
 * Errors that nats-server logs while servers find each other, or before the auth callout is served. They belong to every start
 * of several managers, and to changes of the managers; they are reported when they last.
 */
const transientErrors: Readonly<Record<string, RegExp>> = {
  routes:
    /certificate not pinned|TLS route handshake error|Error trying to connect to route|Error flushing: |routing to be established|(?:contact|not current) with (?:a|the) meta leader/,
  authentication: /- authentication error$|Readloop processing time/,
};
/** Harmless lines: warnings about snapshots that took no time, and about nodes that probe for a server and hang up at its greeting. */
const harmless =
  /^Metalayer blocking snapshot (starting|took 0\.)| - TLS handshake error: (EOF|.*(connection reset by peer|broken pipe))$/;

/** One line of nats-server; `suppressed`: how many similar lines were dropped before it. */
export interface ServerLine {
  readonly line: string;
  readonly suppressed?: number;
}

/**
 * Returns a logger for nats-server's output that rate-limits each kind of warning and error. Transient errors and all other lines
 * are logged at debug level.
 * @param now a monotonic clock, in ms
 */
export function boundedLines(
  write: (level: LogLevel, line: ServerLine) => void,
  now: () => number,
): (level: LogLevel, line: string) => void {
  const throttles = { warn: new Throttle(warningsMax), error: new Throttle(warningsMax) };
  const lasting = new Lasting();
  return (level, line) => {
    // Info lines, such as the server's banner, are also logged at debug level.
    if (level !== 'warn' && level !== 'error') return write('debug', { line });
    const transientKind = transientKindOf(line);
    const isProblem =
      transientKind === undefined ? !harmless.test(line) : lasting.isLasting(transientKind, now());
    if (!isProblem) return write('debug', { line });
    // The throttle returns undefined for a line to drop, and otherwise how many it has dropped before this one.
    const suppressed = throttles[level].pass(kindOfLine(line), now());
    if (suppressed === undefined) return;
    write(level, suppressed === 0 ? { line } : { line, suppressed });
  };
}

/** Returns the key of the first pattern in `transientErrors` that matches the line, if any. */
function transientKindOf(line: string): string | undefined {
  for (const [kind, pattern] of Object.entries(transientErrors))
    if (pattern.test(line)) return kind;
  return undefined;
}

/** Returns a line's first three words, skipping a connection prefix such as `127.0.0.1:4222 - cid:7 - `. */
const kindOfLine = (line: string): string =>
  line
    .replace(/^\S+ - [a-z]+:\S+ - /, '')
    .split(' ', 3)
    .join(' ');
