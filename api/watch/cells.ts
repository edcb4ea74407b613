import { isGlobal, isJob, jobRunOf } from '../../domain/model/mode.ts';
import type { Node, Service, Task } from '../../domain/model/objects.ts';
import { endedItself } from '../../domain/model/task-phase.ts';
import { isUnhealthy } from '../../domain/model/task-status.ts';
import { DirtyCheck } from '../../domain/orchestration/planners/dirty.ts';
import {
  newestOf,
  type Slot,
  type SlotKey,
  slotsOf,
} from '../../domain/orchestration/replicas/slot.ts';
import { isActive, isPaused } from '../../domain/orchestration/planners/update-state.ts';
import type { View } from '../../domain/store/view.ts';
import { isTerminal, isWanted } from '../../domain/common/task-state.ts';
import { type CellState, cellState } from './rows.ts';

/** A cell of the dashboard's map: a slot of a service, or the slot's former task on a node that is down. */
export interface Cell {
  /** As in Docker: 0 for a global service, and for the first task of a job. */
  readonly slot: number;
  /** The ID of the task's node, or '' if it has none. */
  readonly nodeId: string;
  readonly state: CellState;
  /** When the cell entered its state, ms since 1970. */
  readonly since: number;
}

const hasFailed = ({ status: { state } }: Task): boolean =>
  state === 'failed' || state === 'rejected';

/**
 * Returns the keys that a task's slot may have. A global service's slots are keyed by node ID and all others by slot number. Slot 0
 * occurs in both global services and jobs, so both keys are returned for it.
 */
export const slotKeysOf = ({ slot, nodeId }: Task): readonly SlotKey[] =>
  slot === 0 ? [slot, nodeId] : [slot];

/**
 * Returns the cells of each slot of a service: first the current task's, if any, then those of tasks on nodes that are down. A restart
 * changes a cell and does not add one.
 * @param onlySlots the slots to include, or undefined for all
 */
export function cellsOf(
  service: Service,
  view: Pick<View, 'node' | 'tasksOfService'>,
  onlySlots?: ReadonlySet<SlotKey>,
): ReadonlyMap<SlotKey, readonly Cell[]> {
  const keyOf = isGlobal(service) ? (t: Task) => t.nodeId : (t: Task) => t.slot;
  const tasks: Task[] = [];
  for (const task of view.tasksOfService(service.id))
    if (onlySlots === undefined || onlySlots.has(keyOf(task))) tasks.push(task);
  const replicas = service.spec.Mode.Replicated?.Replicas ?? Number.POSITIVE_INFINITY;
  const run = isJob(service) ? jobRunOf(service) : undefined;
  const runningStateOf = runningStateClassifier(service);
  const cells = new Map<SlotKey, readonly Cell[]>();
  for (const slot of slotsOf(service, tasks).values()) {
    const slotCells: Cell[] = [];
    const shown = shownTask(slot, replicas);
    // A job shows only the tasks of its latest run.
    const isCurrent = shown !== undefined && (run === undefined || shown.run === run);
    if (isCurrent) {
      const state = stateOf(shown, slot, view.node(shown.nodeId), runningStateOf);
      if (state) slotCells.push({ slot: shown.slot, nodeId: shown.nodeId, ...state });
    }
    for (const task of slot.tasks) {
      const lostCell = task === shown ? undefined : lostCellOf(task, view);
      if (lostCell !== undefined) slotCells.push(lostCell);
    }
    cells.set(slot.key, slotCells);
  }
  return cells;
}

/** Returns the task that represents the slot: the newest task that should run, or else a failed task that was not replaced. */
function shownTask(slot: Slot, replicas: number): Task | undefined {
  const wanted = slot.tasks.findLast(({ desired }) => isWanted(desired));
  if (wanted !== undefined) return wanted;
  const newest = newestOf(slot);
  // A string key is a global service's node. A slot numbered above the replica count is left over from scaling down.
  const isInUse = typeof slot.key === 'string' || slot.key <= replicas;
  return newest !== undefined && isInUse && hasFailed(newest) ? newest : undefined;
}

/** Returns a function that gives a running task's cell state: `last` (old version) or `next` (new) during an update, otherwise `runs`. */
function runningStateClassifier(
  service: Service,
): (task: Task, node: Node | undefined) => CellState {
  if (!isActive(service) && !isPaused(service)) return () => cellState.runs;
  const check = new DirtyCheck(service);
  return (task, node) => (check.isDirty(task, node) ? cellState.last : cellState.next);
}

/**
 * Returns a task's cell state and when that state began. The first matching rule decides:
 * - The task failed or was rejected: `failed`.
 * - The task completed: no cell (undefined).
 * - The task is unfinished on a node that is down: `lost`.
 * - The task is unhealthy: `failed`.
 * - The task is running: the state that `runningStateOf` returns.
 * - The task waits out the restart delay after its predecessor failed: `failed`.
 * - Otherwise `waits` without a node, and `starts` with a node.
 */
function stateOf(
  task: Task,
  slot: Slot,
  node: Node | undefined,
  runningStateOf: ReturnType<typeof runningStateClassifier>,
): Pick<Cell, 'state' | 'since'> | undefined {
  const { status, desired, runningAt } = task;
  if (hasFailed(task)) return { state: cellState.failed, since: status.at };
  if (status.state === 'complete') return undefined;
  if (node?.status.state === 'down' && !isTerminal(status.state))
    return { state: cellState.lost, since: downSince(node) ?? status.at };
  if (isUnhealthy(task)) return { state: cellState.failed, since: status.at };
  if (status.state === 'running')
    return { state: runningStateOf(task, node), since: runningAt ?? status.at };
  const predecessor = slot.tasks[slot.tasks.indexOf(task) - 1];
  // A task that waits out the restart delay shows the failure of its predecessor.
  const isDelayed = desired === 'ready' && predecessor !== undefined;
  if (isDelayed && endedItself(predecessor) && hasFailed(predecessor))
    return { state: cellState.failed, since: predecessor.status.at };
  const hasNoNode = status.state === 'new' || status.state === 'pending';
  return { state: hasNoNode ? cellState.waits : cellState.starts, since: status.at };
}

/** Returns the extra cell of a task that was replaced but could not be stopped, because its node is down. Other tasks have none. */
function lostCellOf(
  { slot, status, desired, nodeId }: Task,
  view: Pick<View, 'node'>,
): Cell | undefined {
  if (desired !== 'shutdown' || isTerminal(status.state)) return undefined;
  const node = view.node(nodeId);
  if (node?.status.state !== 'down') return undefined;
  const since = downSince(node) ?? status.at;
  return since === undefined ? undefined : { slot, nodeId, state: cellState.lost, since };
}

/** Returns when the node was declared down, or undefined if it is not down or the time is unknown. */
export const downSince = ({ outages, status }: Node): number | undefined =>
  status.state === 'down' ? outages?.at(-1)?.at : undefined;
