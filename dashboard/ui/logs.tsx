import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { errorText } from '../../domain/common/errors.ts';
import type { PageLogLine, PageService, PageTask } from '../model/protocol.ts';
import { inTimeOrder, lastOf, withHostnames } from './lines.ts';
import { access, hrefOf, isLive, isPast, nodeName, server, shown } from './model.ts';
import { Gone, Title } from './parts.tsx';
import { repeat } from './repeat.ts';
import { numberOf } from '../model/state.ts';
import { shortName } from '../model/tally.ts';
import { clock, plain } from '../model/words.ts';

const LINES_MAX = 2000;

/** The pause before a log whose stream has ended is opened again, ms. */
const REOPEN_MS = 2000;

interface Log {
  readonly lines: readonly PageLogLine[];
  readonly error?: string;
  /** All requested lines have arrived. A log that is followed has no such point. */
  readonly isComplete?: true;
}

/**
 * Follows a log and keeps its newest lines. Lines that arrive together are rendered once. A reopened stream sends the log's last lines
 * again, so the lines of a new stream replace the lines shown so far.
 */
function useLines(path: string): Log {
  // The lines are stored with their path, so that those of the previous log are never shown for a new one.
  const log = useSignal<Log & { readonly path?: string }>({ lines: [] });
  useEffect(() => {
    if (log.peek().path !== path) log.value = { lines: [], path };
    if (!isLive.value) return undefined;
    let lines: PageLogLine[] = [];
    let timer: ReturnType<typeof setTimeout> | undefined;
    const flush = (): void => {
      timer = undefined;
      lines = inTimeOrder(lines).slice(-LINES_MAX);
      log.value = { ...log.peek(), lines: [...lines] };
    };
    const onOpen = (): void => {
      lines = [];
      log.value = { lines: log.peek().lines, path };
    };
    const read = async (scope: AbortSignal): Promise<void> => {
      for await (const line of server.lines<PageLogLine>(`${path}&follow=1`, scope, onOpen)) {
        lines.push(line);
        timer ??= setTimeout(flush, 100);
      }
    };
    const stop = repeat(read, {
      everyMs: REOPEN_MS,
      fail: (error) => (log.value = { ...log.peek(), error: errorText(error) }),
    });
    return () => {
      stop();
      clearTimeout(timer);
    };
  }, [path, isLive.value]);
  return log.value.path === path ? log.value : { lines: [] };
}

const Line = ({ line, hasTask }: { readonly line: PageLogLine; readonly hasTask: boolean }) => (
  <span class={line.isError ? 'line err' : 'line'}>
    {line.at !== undefined && <time>{clock(line.at, true)}</time>}
    {hasTask && <span class="quiet"> {line.task}</span>} {plain(withHostnames(line, nodeName))}
    {line.isCut && <b class="quiet"> … [truncated]</b>}
    {'\n'}
  </span>
);

const LAST_LINES_COUNT = 8;
const POLL_MS = 3000;

/**
 * Polls the last lines of a log. A browser opens at most six connections to a server, and the state's stream already holds one.
 * Following the log would hold another connection.
 * @param isGrowing false for the log of a task that has ended
 */
function useLastLines(path: string, isGrowing: boolean): Log {
  const log = useSignal<Log & { readonly path?: string }>({ lines: [] });
  useEffect(() => {
    if (log.peek().path !== path) log.value = { lines: [], path };
    if (!isLive.value) return undefined;
    const read = async (scope: AbortSignal): Promise<void> => {
      const lines: PageLogLine[] = [];
      for await (const line of server.lines<PageLogLine>(`${path}?tail=${LAST_LINES_COUNT}`, scope))
        lines.push(line);
      log.value = { path, lines: lastOf(lines, LAST_LINES_COUNT), isComplete: true };
    };
    return repeat(read, {
      everyMs: isGrowing ? POLL_MS : undefined,
      fail: (error) => (log.value = { ...log.peek(), error: errorText(error) }),
    });
  }, [path, isLive.value]);
  return log.value.path === path ? log.value : { lines: [] };
}

/** Renders the last log lines of a service or, given `task`, of that ended task, followed by its exit code or error. */
export function LastLines(props: {
  readonly service: PageService;
  readonly task: PageTask | undefined;
}) {
  const { service, task } = props;
  const path = task
    ? `tasks/${encodeURIComponent(task.id)}`
    : `services/${encodeURIComponent(service.id)}`;
  const { lines, error, isComplete } = useLastLines(`${path}/logs`, task === undefined);
  const end = task?.exitCode === undefined ? task?.error : `exit code ${task.exitCode}`;
  return (
    <section>
      <h3>
        Last log lines{task && ` of ${task.name}`}
        <a href={hrefOf({ kind: 'logs', id: service.id })}>All logs</a>
      </h3>
      <pre class="log" tabIndex={0} aria-label="Last log lines">
        {lines.map((line, i) => (
          <Line key={i} line={line} hasTask={task === undefined} />
        ))}
        {lines.length === 0 && error === undefined && (
          <span class="quiet">{isComplete ? 'No log lines.\n' : 'Loading…\n'}</span>
        )}
        {end !== undefined && <b>{plain(end)}</b>}
      </pre>
      {error !== undefined && <p class="error">{error}</p>}
    </section>
  );
}

/** Renders a service's log, newest lines last. It stays scrolled to the end until the user scrolls up. */
export function Logs({ id }: { readonly id: string }) {
  const state = shown.value;
  const service = state?.services[numberOf(state.services, id)];
  if (!state) return null;
  if (!service) return <Gone what="service" />;
  return (
    <>
      <a class="back" href={hrefOf({ kind: 'service', id: service.id })}>
        ‹ {shortName(service)}
      </a>
      <Title name={`${shortName(service)}, logs`}>All tasks, oldest lines first</Title>
      {access.value.hasLogs ? (
        <AllLines id={service.id} />
      ) : (
        <p>
          This dashboard was started with --no-logs. On a manager: docker service logs{' '}
          {service.name}
        </p>
      )}
      {isPast.value && <p class="quiet">Logs are always current.</p>}
    </>
  );
}

function AllLines({ id }: { readonly id: string }) {
  const { lines, error } = useLines(`services/${encodeURIComponent(id)}/logs?tail=200`);
  const text = useRef<HTMLPreElement>(null);
  const isAtEnd = useRef(true);
  const filterText = useSignal('');
  useEffect(() => {
    const pane = text.current?.closest('main');
    if (pane && isAtEnd.current) pane.scrollTop = pane.scrollHeight;
  }, [lines]);
  useEffect(() => {
    const pane = text.current?.closest('main');
    const watch = (): void => {
      if (pane) isAtEnd.current = pane.scrollTop + pane.clientHeight > pane.scrollHeight - 40;
    };
    pane?.addEventListener('scroll', watch);
    return () => pane?.removeEventListener('scroll', watch);
  }, []);
  const words = filterText.value.toLowerCase();
  const found = lines.filter(({ text: line, task }) =>
    `${task} ${line}`.toLowerCase().includes(words),
  );
  return (
    <>
      <input
        type="search"
        class="filter"
        placeholder="Filter lines …"
        aria-label="Filter lines"
        value={filterText.value}
        onInput={(event) => (filterText.value = event.currentTarget.value)}
      />
      <pre class="log" ref={text} tabIndex={0} aria-label="Log">
        {found.map((line, i) => (
          <Line key={i} line={line} hasTask />
        ))}
      </pre>
      {error !== undefined && <p class="error">{error}</p>}
      {found.length === 0 && error === undefined && (
        <p class="quiet">
          {lines.length > 0 ? 'No line matches the filter.' : 'Waiting for log lines…'}
        </p>
      )}
    </>
  );
}
