/**
 * The input for drawing the dashboard's map, which shows tasks as cells in rows.
 * The number of a node, service or cell is its index in the state's arrays.
 */

import { cellState, type PageNode } from '../../model/protocol.ts';
import type { Load, State } from '../../model/state.ts';
import type { Layout } from './layout.ts';
import type { MapRow, MapRows } from './rows.ts';

/** The scheduler's verdict on one node for the selected pending task. */
export interface Note {
  readonly text: string;
  /** The node can run the task, or comes closest to it among the nodes that refuse it for the same reason. */
  readonly isNearest?: true;
}

export interface Scene {
  readonly state: State;
  readonly rows: MapRows;
  readonly layout: Layout;
  readonly width: number;
  readonly now: number;
  /** Numbers of the highlighted services; absent for none. */
  readonly focus?: ReadonlySet<number> | undefined;
  readonly node?: number | undefined;
  readonly cursor?: { readonly row: number; readonly cell: number } | undefined;
  /** The reserved share of each node's memory, by its number. */
  readonly reserved: readonly number[];
  /** Down nodes that the user has muted. */
  readonly muted: ReadonlySet<number>;
  /** Why each node refuses the selected task, by the node's number. */
  readonly notes?: ReadonlyMap<number, Note> | undefined;
  /** Samples of the last hour by the node's number, oldest first. */
  readonly history: ReadonlyMap<number, readonly Load[]>;
}

export const isDown = (node: PageNode | null | undefined): boolean =>
  node !== null && node !== undefined && node.state !== 'ready';

const worstFirst = [cellState.failed, cellState.waits, cellState.starts];

/** Returns the worst state of a row's tasks. A node that is down counts as a failed task. */
export function worstOf(state: State, row: MapRow, node: PageNode | null | undefined): number {
  if (isDown(node)) return cellState.failed;
  const states = new Set(row.cells.map((cell) => state.cells.state[cell]));
  return worstFirst.find((each) => states.has(each)) ?? cellState.runs;
}

/** Returns the node's role as in the docker CLI, or '' for a worker. */
export const roleOf = (state: State, number: number, node: PageNode): string =>
  state.swarm.leader === number ? 'leader' : node.manager === undefined ? '' : 'manager';

/** Describes a node's availability, or returns '' if it is active. A node counts as drained only once its tasks have stopped. */
export function availabilityOf({ availability, stopping }: PageNode): string {
  if (availability === undefined) return '';
  return { pause: 'paused', drain: stopping ? 'draining' : 'drained' }[availability];
}
