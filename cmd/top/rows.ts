// Turns the swarm's state into the rows of the tables of `natswarm top`.
//
// The state is the dashboard's. A node or service is identified by its number, which is its index in `nodes` or `services`, and an unused
// number holds null. The state's `cells`, unlike a row's `cells`, describes all tasks as parallel arrays: task `i` has the state
// `cells.state[i]`, runs on `nodes[cells.node[i]]`, and belongs to `services[cells.service[i]]`. An unused index has the service -1.
import type { State } from '../../dashboard/model/state.ts';
import {
  countRunning,
  doesRun,
  isJob,
  isUpdating,
  templateTitle,
} from '../../dashboard/model/tally.ts';
import { usageWords } from '../../dashboard/model/usage-words.ts';
import { bytes, jobCountWords, percent, tagOf } from '../../dashboard/model/words.ts';
import { cellState, type PageNode, type PageService } from '../../dashboard/model/protocol.ts';
import type { ServiceUsage, UsageOverview } from '../../domain/monitoring/usage/overview.ts';
import type { Sort } from './selection.ts';
import { clean } from './text.ts';

export interface Row {
  readonly cells: readonly string[];
  /** Highlighted, because it needs attention. */
  readonly isWrong: boolean;
  /** Values for sorting in descending order. */
  readonly amounts: Readonly<Partial<Record<Sort, number>>>;
}

interface Tasks {
  running: number;
  wanted: number;
}

const unknown = '-';
const unknownUsage = [unknown, unknown] as const;

export const nodeTitles = ['NODE', 'STATE', 'CPU', 'MEMORY', 'DISK', 'TASKS'] as const;

/** Returns a row for each node, with its load and its running and desired tasks. */
export function nodeRows(state: State): readonly Row[] {
  const { nodes, load, swarm } = state;
  const tasks = countTasksByNode(state);
  return nodes.flatMap((node, number) => {
    if (node === null) return [];
    // the last report of a lost node is outdated
    const nodeLoad = node.state === 'ready' ? load.get(number) : undefined;
    const share = (value: number | undefined): string =>
      value === undefined ? unknown : percent(value);
    const { running, wanted } = tasks[number] ?? { running: 0, wanted: 0 };
    return {
      cells: [
        clean(node.name),
        stateOf(node, number === swarm.leader),
        share(nodeLoad?.cpu),
        share(nodeLoad?.memory),
        share(nodeLoad?.disk),
        `${running}/${wanted}`,
      ],
      isWrong: node.state !== 'ready' || node.manager === 'unreachable',
      amounts: { ...nodeLoad, tasks: running },
    };
  });
}

/** Counts the running and desired tasks by node number. Lost tasks are not counted. */
function countTasksByNode({ nodes, cells }: State): readonly Tasks[] {
  const tasks = nodes.map((): Tasks => ({ running: 0, wanted: 0 }));
  cells.node.forEach((node, cell) => {
    const counts = tasks[node];
    const state = cells.state[cell] ?? cellState.waits;
    const isUnused = (cells.service[cell] ?? -1) < 0;
    if (counts === undefined || isUnused || state === cellState.lost) return;
    counts.wanted += 1;
    if (doesRun(state)) counts.running += 1;
  });
  return tasks;
}

function stateOf({ state, availability, manager, stopping }: PageNode, isLeader: boolean): string {
  const role = isLeader ? 'leader' : roleOf(manager);
  return [state, availability, stopping && `${stopping} stopping`, role].filter(Boolean).join(', ');
}

/** Returns the word for a manager that is not the leader, or undefined for a worker. */
function roleOf(manager: PageNode['manager']): string | undefined {
  if (!manager) return undefined;
  return manager === 'unreachable' ? 'unreachable' : 'manager';
}

export const serviceTitles = [
  'SERVICE',
  'TASKS',
  'CPU',
  'MEMORY',
  'RESERVED',
  'VERSION',
  'STATE',
] as const;

/** Returns a row for each service, with its running and desired tasks and their used and reserved resources. */
export function serviceRows(state: State, usage?: UsageOverview): readonly Row[] {
  const { services, cells } = state;
  const sums = new Map(usage?.services.map((sum) => [sum.name, sum]));
  const running = countRunning(cells);
  const placed = countPlacedTasks(state);
  return services.flatMap((service, number) => {
    if (service === null) return [];
    const runningCount = running[number] ?? 0;
    const cpu = (service.reservedCpus ?? 0) * (placed[number] ?? 0);
    const memory = (service.reservedMemory ?? 0) * (placed[number] ?? 0);
    const sum: Partial<ServiceUsage> = sums.get(service.name) ?? {};
    return {
      cells: [
        clean(service.name),
        `${runningCount}/${service.wanted}`,
        ...(usageWords(sum) ?? unknownUsage),
        reserved(cpu, memory),
        clean(tagOf(service.image)),
        progressOf(service),
      ],
      isWrong: !isJob(service) && !isUpdating(service) && runningCount < service.wanted,
      amounts: { ...sum.used, tasks: runningCount },
    };
  });
}

/** Counts the running and starting tasks, which are those that hold a reservation, by service number. */
function countPlacedTasks({ services, cells }: State): readonly number[] {
  const placed = services.map(() => 0);
  cells.service.forEach((service, cell) => {
    const state = cells.state[cell] ?? cellState.waits;
    if (service >= 0 && (doesRun(state) || state === cellState.starts))
      placed[service] = (placed[service] ?? 0) + 1;
  });
  return placed;
}

export const taskTitles = ['TASK', 'NODE', 'CPU', 'MEMORY'] as const;

export const taskRows = (usage: UsageOverview | undefined): readonly Row[] =>
  (usage?.tasks ?? []).map((task) => ({
    cells: [clean(task.name), clean(task.node), ...(usageWords(task) ?? unknownUsage)],
    isWrong: false,
    amounts: { ...task.used },
  }));

function reserved(cpu: number, memory: number): string {
  const parts = [cpu > 0 && `${Math.round(cpu * 100) / 100} CPUs`, memory > 0 && bytes(memory)];
  return parts.filter(Boolean).join(', ') || unknown;
}

function progressOf(service: PageService): string {
  if (service.jobs) return `${templateTitle(service)}: ${jobCountWords(service.jobs).join(', ')}`;
  if (isJob(service)) return `job, ${service.done ?? 0} done`;
  const { state } = service.update ?? {};
  return state === undefined || state === 'completed' ? '' : state.replace('_', ' ');
}
