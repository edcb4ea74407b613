import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { errorText } from '../../domain/errors.ts';
import type { PageLogLine, PageService, PageTask } from '../model/protocol.ts';
import { inTimeOrder } from './lines.ts';
import { access, hrefOf, isPast, server, shown } from './model.ts';
import { Gone, Title } from './parts.tsx';
import { numberOf } from '../model/state.ts';
import { shortName } from '../model/tally.ts';
import { clock, plain } from '../model/words.ts';

const LINES_MAX = 2000;

/** Follows a log and keeps its newest lines. Lines that arrive together are rendered once. */
function useLines(path: string): {
  readonly lines: readonly PageLogLine[];
  readonly error?: string;
} {
  const got = useSignal<{ lines: readonly PageLogLine[]; error?: string; path?: string }>({
    lines: [],
  });
  useEffect(() => {
    const scope = new AbortController();
    let waiting: PageLogLine[] = [];
    let timer: ReturnType<typeof setTimeout> | undefined;
    got.value = { lines: [], path };
    const flush = (): void => {
      timer = undefined;
      got.value = {
        ...got.value,
        lines: inTimeOrder([...got.value.lines, ...waiting]).slice(-LINES_MAX),
      };
      waiting = [];
    };
    const read = async (): Promise<void> => {
      for await (const line of server.lines<PageLogLine>(path, scope.signal)) {
        waiting.push(line);
        timer ??= setTimeout(flush, 100);
      }
    };
    read().catch((error: unknown) => {
      if (!scope.signal.aborted) got.value = { ...got.value, error: errorText(error) };
    });
    return () => {
      scope.abort();
      clearTimeout(timer);
    };
  }, [path]);
  return got.value.path === path ? got.value : { lines: [] };
}

const Line = ({ line, hasTask }: { readonly line: PageLogLine; readonly hasTask: boolean }) => (
  <span class={line.isError ? 'line err' : 'line'}>
    {line.at !== undefined && <time>{clock(line.at, true)}</time>}
    {hasTask && <span class="quiet"> {line.task}</span>} {plain(line.text)}
    {'\n'}
  </span>
);

const SHOWN = 8;

export function LastLines(props: {
  readonly service: PageService;
  readonly task: PageTask | undefined;
}) {
  const { service, task } = props;
  const path = task
    ? `tasks/${encodeURIComponent(task.id)}`
    : `services/${encodeURIComponent(service.id)}`;
  const { lines, error } = useLines(`${path}/logs?tail=${SHOWN}`);
  if (!access.value.hasLogs) return null;
  const end = task?.exitCode === undefined ? task?.error : `exit code ${task.exitCode}`;
  return (
    <section>
      <h3>
        Last log lines{task && ` of ${task.name}`}
        <a href={hrefOf({ kind: 'logs', id: service.id })}>All logs</a>
      </h3>
      <pre class="log" tabIndex={0} aria-label="Last log lines">
        {lines.slice(-SHOWN).map((line, i) => (
          <Line key={i} line={line} hasTask={task === undefined} />
        ))}
        {lines.length === 0 && (
          <span class="quiet">
            {error ?? 'No log lines.'}
            {'\n'}
          </span>
        )}
        {end !== undefined && <b>{plain(end)}</b>}
      </pre>
    </section>
  );
}

/** The service's log, newest lines last. It stays scrolled to the end until the user scrolls up. */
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
  const { lines, error } = useLines(`services/${encodeURIComponent(id)}/logs?tail=200&follow=1`);
  const text = useRef<HTMLPreElement>(null);
  const isAtEnd = useRef(true);
  const wanted = useSignal('');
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
  const words = wanted.value.toLowerCase();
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
        value={wanted.value}
        onInput={(event) => (wanted.value = event.currentTarget.value)}
      />
      <pre class="log" ref={text} tabIndex={0} aria-label="Log">
        {found.map((line, i) => (
          <Line key={i} line={line} hasTask />
        ))}
      </pre>
      {error !== undefined && <p class="error">{error}</p>}
      {found.length === 0 && error === undefined && <p class="quiet">No log lines.</p>}
    </>
  );
}
