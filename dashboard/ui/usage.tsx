/** The CPU and memory usage of services and tasks. Nodes measure it only while one of these sections is visible. */

import { signal, useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { errorText } from '../../domain/common/errors.ts';
import type { ServiceUsage, UsageOverview, Used } from '../../domain/monitoring/usage/overview.ts';
import { numberOf } from '../model/state.ts';
import { silentNodesNote, usageEveryMs, usageWords } from '../model/usage-words.ts';
import { hrefOf, isLive, isPast, server, shown } from './model.ts';
import { ShowMore } from './parts.tsx';
import { repeat } from './repeat.ts';

interface Measured {
  readonly overview?: UsageOverview;
  readonly error?: string;
}

/** Polls the usage while the tab is visible. Unlike `useFetch`, it drops values that are out of date. */
function useUsage(query: string): Measured {
  const measured = useSignal<Measured>({});
  useEffect(() => {
    measured.value = {};
    if (!isLive.value) return undefined;
    const load = async (scope: AbortSignal): Promise<void> => {
      measured.value = { overview: await server.get<UsageOverview>(`usage?${query}`, scope) };
    };
    const fail = (error: unknown): void => {
      measured.value = { error: errorText(error) };
    };
    return repeat(load, { everyMs: usageEveryMs, fail });
  }, [query, isLive.value]);
  return isLive.value ? measured.value : { error: 'the dashboard is not live' };
}

interface Row extends Partial<ServiceUsage> {
  readonly key: string;
  readonly name: string;
  /** The service to which the row links. */
  readonly service?: string;
}

const SHOWN = 5;

/** The column by which all usage tables are sorted, the largest value first. */
const sortedBy = signal<keyof Used>('memory');

const sorted = (rows: readonly Row[]): readonly Row[] =>
  rows.toSorted((a, b) => (b.used?.[sortedBy.value] ?? -1) - (a.used?.[sortedBy.value] ?? -1));

const SortHeader = ({ by, title }: { readonly by: keyof Used; readonly title: string }) => (
  <th scope="col" aria-sort={sortedBy.value === by ? 'descending' : 'none'}>
    <button type="button" onClick={() => (sortedBy.value = by)}>
      {title}
    </button>
  </th>
);

/** Returns the note below the table, which says why values are missing, or '' if none are. */
function noteOf({ overview, error }: Measured): string {
  if (overview) return silentNodesNote(overview);
  return error ? `Usage is unknown: ${error}` : 'Measuring…';
}

/** Renders a usage table. `query` selects what is measured, and `column` is the title of the names' column. */
function Usage(props: {
  readonly query: string;
  readonly column: string;
  readonly rowsOf: (overview: UsageOverview) => readonly Row[];
}) {
  const measured = useUsage(props.query);
  const { overview } = measured;
  const isOpen = useSignal(false);
  const rows = overview ? sorted(props.rowsOf(overview)) : [];
  const note = noteOf(measured);
  return (
    <section class="usage" aria-labelledby="usage">
      <h3 id="usage">CPU and memory</h3>
      {rows.length > 0 && (
        <table aria-labelledby="usage">
          <thead>
            <tr>
              <th scope="col">{props.column}</th>
              <SortHeader by="cpu" title="CPU" />
              <SortHeader by="memory" title="Memory" />
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, isOpen.value ? rows.length : SHOWN).map((row) => (
              <UsageRow key={row.key} row={row} />
            ))}
          </tbody>
        </table>
      )}
      <ShowMore hidden={rows.length - SHOWN} isOpen={isOpen} />
      {(note !== '' || rows.length === 0) && <p class="quiet">{note || 'No running tasks.'}</p>}
    </section>
  );
}

function UsageRow({ row }: { readonly row: Row }) {
  const services = shown.value?.services ?? [];
  const service = row.service === undefined ? undefined : services[numberOf(services, row.service)];
  const [cpu, memory] = usageWords(row) ?? ['unknown', 'unknown'];
  return (
    <tr>
      <td>
        {service ? <a href={hrefOf({ kind: 'service', id: service.id })}>{row.name}</a> : row.name}
      </td>
      <td>{cpu}</td>
      <td>{memory}</td>
    </tr>
  );
}

const serviceRows = ({ services }: UsageOverview): readonly Row[] =>
  services.map((sum) => ({ ...sum, key: sum.name, service: sum.name }));

const totalAndTaskRows = ({ services, tasks }: UsageOverview): readonly Row[] => [
  ...(tasks.length > 1 ? services.map((sum) => ({ ...sum, key: '', name: 'All tasks' })) : []),
  ...tasks.map(({ id, name, used }) => ({ key: id, name, ...(used && { used }) })),
];

const taskRows = ({ tasks }: UsageOverview): readonly Row[] =>
  tasks.map((task) => ({ ...task, key: task.id }));

/** Renders the usage of all services. A past state has none. */
export const SwarmUsage = () =>
  isPast.value ? null : <Usage query="sums=1" column="Service" rowsOf={serviceRows} />;

/** Renders the usage of a service's tasks, and their total if there are several. */
export const UsageOfService = ({ name }: { readonly name: string }) =>
  isPast.value ? null : (
    <Usage query={`service=${encodeURIComponent(name)}`} column="Task" rowsOf={totalAndTaskRows} />
  );

/** Renders the usage of the tasks on one node. */
export const UsageOfNode = ({ id }: { readonly id: string }) =>
  isPast.value ? null : (
    <Usage query={`node=${encodeURIComponent(id)}`} column="Task" rowsOf={taskRows} />
  );
