/** The state of the swarm, from the lines of the stream. */

import type { Changes, LoadRow, Whole } from './protocol.ts';

/** The task slots ("cells"), stored as one array per field and indexed by the cell's number. An unused cell has the service -1. */
export type Cells = Whole['cells'];

export interface Load {
  readonly cpu: number;
  readonly memory: number;
  readonly disk: number;
}

export interface State extends Omit<Whole, 'kind' | 'load'> {
  /** By the node's number. */
  readonly load: ReadonlyMap<number, Load>;
}

/** Builds the state from a `whole` line, which is a full snapshot. Later `changes` lines carry only the differences. */
export function fromWhole(whole: Whole): State {
  const { kind: _, load, ...rest } = whole;
  return { ...rest, load: withLoad(new Map(), load) };
}

export const toWhole = ({ load, ...rest }: State): Whole => ({
  kind: 'whole',
  ...rest,
  load: [...load].map(([node, { cpu, memory, disk }]) => [node, cpu, memory, disk]),
});

/** Returns the state after these changes. Unchanged parts stay the same objects, so they are not rendered again. */
export const withChanges = (state: State, changes: Changes): State => ({
  index: changes.index,
  stream: state.stream,
  at: changes.at,
  swarm: changes.swarm ?? state.swarm,
  nodes: withRows(state.nodes, changes.nodes),
  services: withRows(state.services, changes.services),
  networks: changes.networks ?? state.networks,
  cells: withCells(state.cells, changes.cells),
  troubles: changes.troubles ?? state.troubles,
  notices: changes.notices ?? state.notices,
  load: changes.load ? withLoad(state.load, changes.load) : state.load,
});

/** Applies `[number, row]` changes. A removed row becomes null, because a row's index is the number by which cells refer to it. */
function withRows<Row>(
  rows: readonly (Row | null)[],
  changes: readonly (readonly [number, Row?])[] = [],
): readonly (Row | null)[] {
  if (changes.length === 0) return rows;
  const next = [...rows];
  for (const [place, row] of changes) {
    while (next.length < place) next.push(null);
    next[place] = row ?? null;
  }
  return next;
}

/** Applies changes to a copy of the cells. A change that has only the cell's number marks it as unused. */
function withCells(cells: Cells, changes: Changes['cells'] = []): Cells {
  if (changes.length === 0) return cells;
  const next = {
    service: [...cells.service],
    slot: [...cells.slot],
    node: [...cells.node],
    state: [...cells.state],
    since: [...cells.since],
  };
  for (const [cell, service = -1, slot = 0, node = -1, state = 0, since = 0] of changes) {
    while (next.service.length < cell) {
      next.service.push(-1);
      next.slot.push(0);
      next.node.push(-1);
      next.state.push(0);
      next.since.push(0);
    }
    next.service[cell] = service;
    next.slot[cell] = slot;
    next.node[cell] = node;
    next.state[cell] = state;
    next.since[cell] = since;
  }
  return next;
}

function withLoad(load: ReadonlyMap<number, Load>, rows: readonly LoadRow[]) {
  const next = new Map(load);
  for (const [node, cpu, memory, disk] of rows) next.set(node, { cpu, memory, disk });
  return next;
}

/** Returns the number (index) of the row with this ID, or else this name; -1 if there is none. */
export const numberOf = (
  rows: readonly ({ readonly id: string; readonly name: string } | null)[],
  key: string,
): number => {
  const byId = rows.findIndex((row) => row?.id === key);
  return byId >= 0 ? byId : rows.findIndex((row) => row?.name === key);
};
