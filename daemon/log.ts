import { type DestinationStream, type Logger, type LoggerOptions, pino } from 'pino';
import { boundedLines } from '../bus/nats/server-lines.ts';
import { printableJson } from '../domain/common/printable.ts';
import { isRecord } from '../domain/common/same-data.ts';
import type { Report } from '../lib/report.ts';
import { boundedReport, type Series } from '../lib/throttle.ts';
import { logOutput } from './log-output.ts';

export type { Logger };

const secretFields = [
  'token',
  'joinToken',
  'unlockKey',
  'key',
  'password',
  'registryAuth',
  'serviceAuth',
];

/** Writes JSON lines, by default to stdout. Fields that could hold secrets are redacted. */
export function createLogger(level: string, destination: DestinationStream = logOutput()): Logger {
  const options: LoggerOptions = {
    level,
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
    // the log contains names and addresses of unauthenticated clients, and the output of nats-server
    hooks: { streamWrite: printableJson },
    formatters: { level: (label) => ({ level: label }) },
    redact: { paths: secretFields.flatMap((name) => [name, `*.${name}`]), censor: '[redacted]' },
  };
  return pino(options, destination);
}

/** The log events of attempts that are retried automatically. `boundedReport` treats their repetitions as one series. */
const series: Series = {
  // Each event of a failed attempt, with the log field that tells its targets apart, or '' if there is only one target.
  tries: {
    bus_not_reached: '',
    hello_refused: '',
    hello_unanswered: '',
    log_not_created: 'error',
    not_described: '',
    manager_not_enrolled: '',
    seat_not_told: 'by',
    state_not_fetched: 'from',
    traces_not_sent: '',
  },
  // A success is logged only if the failure that it ends was logged.
  successes: { bus_reached: 'bus_not_reached' },
};

/** What a supervisor's decision means for the reader of the log. */
const exitTodo: Readonly<Record<string, string>> = {
  restart: 'no action needed: it restarts automatically. If this repeats, check the error',
  escalate: 'no action needed: its parent component restarts automatically',
  forget: 'no action needed: its parent actor handles this',
};

const monotonicNow = (): number => performance.now();

/** Returns a logger for one actor, rate-limited by `boundedReport`. */
export function actorLog(logger: Logger, bindings: object): Report {
  const child = logger.child(bindings);
  const write: Report = (event, fields, level = 'info') => {
    // Return early, because every command produces a line at a level that most daemons do not log.
    if (!child.isLevelEnabled(level)) return;
    child[level](withErrorTexts(event === 'child_exit' ? withTodo(fields) : fields), event);
  };
  return boundedReport(write, series, monotonicNow);
}

export const warning =
  (report: Report): Report =>
  (event, fields) =>
    report(event, fields, 'warn');

function withTodo(fields: object): object {
  const { decision } = fields as { readonly decision?: string };
  return { ...fields, todo: exitTodo[decision ?? ''] };
}

/** Returns a logger for nats-server's output, rate-limited by `boundedLines`. */
export const serverLog = (
  logger: Logger,
  now: () => number = monotonicNow,
): ReturnType<typeof boundedLines> =>
  boundedLines((level, line) => logger[level](line, 'nats_server'), now);

/** Replaces each Error in the fields with its message, because JSON would show nothing of it. */
function withErrorTexts(fields: object, depth = 3): object {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]: [string, unknown]) => {
      if (value instanceof Error) return [name, value.message];
      return [name, isRecord(value) && depth > 0 ? withErrorTexts(value, depth - 1) : value];
    }),
  );
}
