/** The table of a service's tasks: a row for each slot with its earlier tasks, failing slots first. */

import { cellState, type ServiceDetails, type PageTask } from '../model/protocol.ts';
import type { State } from '../model/state.ts';
import { cellsOf, doesRun, shortName } from '../model/tally.ts';
import { type Sign, signOf } from '../model/verdict.ts';
import { tagOf } from '../model/words.ts';

export interface SlotRow {
  readonly key: string;
  readonly name: string;
  /** The task's state, as a symbol and in words. */
  readonly sign: Sign;
  readonly words: string;
  /** The image tag. */
  readonly tag: string;
  readonly since: number;
  readonly node: number;
  /** ID of the newest task in the slot. */
  readonly task?: string;
  readonly error?: string;
  /** Earlier tasks of the slot, newest first. */
  readonly before: readonly Previous[];
}

export interface Previous {
  readonly sign: Sign;
  readonly words: string;
}

/** Indexed by `cellState`. The first three are a running task, and one that runs the new or the old version during an update. */
const words = ['running', 'running', 'running', 'starting', 'pending', 'failed', 'node is down'];
const BEFORE_MAX = 5;

/**
 * Returns a row for each of the service's cells. A cell is the index of one task in the parallel arrays of `state.cells`.
 * @param number The service's index in `state.services`.
 * @param details The task history. Without it, the rows lack task IDs, errors and earlier tasks.
 */
export function slotRows(
  state: State,
  number: number,
  details: ServiceDetails | undefined,
): readonly SlotRow[] {
  const service = state.services[number];
  if (!service) return [];
  const { cells, nodes } = state;
  const isPerNode = service.mode === 'global' || service.mode === 'global-job';
  const newestFirst = (details?.tasks ?? []).toSorted((a, b) => b.createdAt - a.createdAt);
  const tasks = Map.groupBy(newestFirst, ({ slot, node }) => (isPerNode ? node : slot));
  const rows = cellsOf(cells, number).map((cell): SlotRow & { readonly isBad: boolean } => {
    const slot = cells.slot[cell] ?? 0;
    const node = cells.node[cell] ?? -1;
    const taskState = cells.state[cell] ?? cellState.runs;
    const [newest, ...older] = tasks.get(isPerNode ? nodes[node]?.id : slot) ?? [];
    const host = nodes[node]?.name;
    const numbered = [shortName(service), slot || host].filter(Boolean).join('.');
    // `last`: the task still runs the version from before the update.
    const imageBeforeUpdate = taskState === cellState.last ? service.update?.from : undefined;
    return {
      // The jobs of a template (`service.jobs`) all have the same slots, so the cell identifies their rows.
      key: service.jobs ? String(cell) : slotKeyOf(slot, node, taskState),
      name: (isPerNode && host) || numbered,
      sign: signOf[taskState] ?? 'runs',
      words: words[taskState] ?? '',
      node,
      // A job may have an earlier image than its template.
      tag: service.jobs ? '' : tagOf(newest?.image ?? imageBeforeUpdate ?? service.image),
      since: (cells.since[cell] ?? 0) * 1000,
      ...(newest && { task: newest.id }),
      ...(newest?.error !== undefined && { error: newest.error }),
      before: older.slice(0, BEFORE_MAX).map(describeEarlierTask),
      isBad: !doesRun(taskState) && taskState !== cellState.lost,
    };
  });
  return rows.toSorted((a, b) => Number(b.isBad) - Number(a.isBad));
}

/** Returns a row's key. The slot alone is not unique for a global service (slot 0), or for a `lost` task and its replacement. */
function slotKeyOf(slot: number, node: number, taskState: number): string {
  const isSlotUnique = slot > 0 && taskState !== cellState.lost;
  return isSlotUnique ? `${slot}@` : `${slot}@${node}`;
}

function describeEarlierTask({ state, exitCode, error }: PageTask): Previous {
  if (state === 'orphaned') return { sign: 'lost', words: state };
  if (state !== 'failed' && state !== 'rejected') return { sign: 'runs', words: state };
  if (exitCode !== undefined)
    return { sign: 'failed', words: `${state} with exit code ${exitCode}` };
  return { sign: 'failed', words: error === undefined ? state : `${state}: ${error}` };
}

/** Returns the newest failed task, whose log is shown first. */
export function lastFailed(tasks: readonly PageTask[]): PageTask | undefined {
  return tasks.filter(({ state }) => state === 'failed').toSorted((a, b) => b.since - a.since)[0];
}
