/** Reconstructs the tasks of each slot by undoing the events of tasks. */

import { type CellState, cellState, type PastEvent } from '../../model/protocol.ts';
import type { Cells } from '../../model/state.ts';
import { doesRun } from '../../model/tally.ts';

/** The cell for Docker's state of a task; undefined if it had ended or did not exist yet. */
function cellStateOf(state: string | undefined): CellState | undefined {
  if (state === 'running') return cellState.runs;
  if (state === 'new' || state === 'pending') return cellState.waits;
  if (state === 'failed' || state === 'rejected') return cellState.failed;
  if (state === 'orphaned') return cellState.lost;
  const starting = ['assigned', 'accepted', 'preparing', 'ready', 'starting'];
  return starting.includes(state ?? '') ? cellState.starts : undefined;
}

export interface Cell {
  readonly service: number;
  readonly slot: number;
  readonly node: number;
  readonly state: CellState;
  /** Seconds since 1970. */
  readonly since: number;
}

/** The simultaneous tasks of a slot: the old one may stop while the new one starts. */
interface Slot {
  /** The present cell, until an event identifies its task. */
  now?: Cell | undefined;
  readonly tasks: Map<string, Cell>;
}

/** A global service has a slot on each node. */
const keyOf = (service: number, slot: number, node: number): string =>
  slot > 0 ? `${service}.${slot}` : `${service}@${node}`;

export class SlotsThen {
  readonly #slots = new Map<string, Slot>();

  constructor(cells: Cells) {
    cells.service.forEach((service, i) => {
      const [slot = 0, node = -1, since = 0] = [cells.slot[i], cells.node[i], cells.since[i]];
      const shown = cells.state[i] ?? cellState.runs;
      // not a task, but a mark on a node that is down
      if (service < 0 || shown === cellState.lost) return;
      const state = doesRun(shown) ? cellState.runs : shown;
      const now = { service, slot, node, state, since };
      this.#slots.set(keyOf(service, slot, node), { now, tasks: new Map() });
    });
  }

  /** @param place numbers of the event's service and node */
  undo(event: PastEvent, place: { readonly service: number; readonly node: number }): void {
    const { service } = place;
    const { slot: number = 0, task = '', action, previousState } = event;
    const key = keyOf(service, number, place.node);
    const slot = this.#slots.get(key) ?? { tasks: new Map<string, Cell>() };
    this.#slots.set(key, slot);
    const node = place.node < 0 ? (slot.now?.node ?? -1) : place.node;
    if (cellStateOf(action) === slot.now?.state) slot.now = undefined;
    const state = cellStateOf(previousState);
    if (state === undefined) slot.tasks.delete(task);
    else slot.tasks.set(task, { service, slot: number, node, state, since: event.at / 1000 });
  }

  /** One cell for each slot that had a task, preferably a running one. */
  cells(): readonly Cell[] {
    return [...this.#slots.values()].flatMap(({ now, tasks }) => {
      const all = [...tasks.values(), ...(now ? [now] : [])];
      const found = all.find(({ state }) => doesRun(state)) ?? all.at(-1);
      return found ? [found] : [];
    });
  }
}
