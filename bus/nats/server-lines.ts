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
  const kinds = { warn: new Throttle(warningsMax), error: new Throttle(warningsMax) };
  const lasting = new Lasting();
  const shouldReport = (line: string): boolean => {
    const [kind] = Object.entries(transientErrors).find(([, pattern]) => pattern.test(line)) ?? [];
    return kind === undefined ? !harmless.test(line) : lasting.isLasting(kind, now());
  };
  return (level, line) => {
    // Info lines, such as the server's banner, are also logged at debug level.
    if ((level !== 'warn' && level !== 'error') || !shouldReport(line))
      return write('debug', { line });
    const suppressed = kinds[level].pass(kindOfLine(line), now());
    if (suppressed !== undefined) write(level, suppressed === 0 ? { line } : { line, suppressed });
  };
}

/** Returns a line's first three words, skipping a connection prefix such as `127.0.0.1:4222 - cid:7 - `. */
const kindOfLine = (line: string): string =>
  line
    .replace(/^\S+ - [a-z]+:\S+ - /, '')
    .split(' ', 3)
    .join(' ');
