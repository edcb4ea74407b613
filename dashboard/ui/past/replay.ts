/** Reconstructs a past state by undoing the events since then. Load is not stored; troubles are computed. */

import type { PageNode, PastEvent, PageService, TroubleRow } from '../../model/protocol.ts';
import { cellState } from '../../model/protocol.ts';
import type { State } from '../../model/state.ts';
import { numberOf } from '../../model/state.ts';
import { doesRun, isJob, shortName } from '../../model/tally.ts';
import { many } from '../../model/words.ts';
import { isDown } from './events.ts';
import { type Cell, SlotsThen } from './slots-then.ts';

/** @param events since `at`, newest first; older ones show since when a node was down */
export function stateAt(present: State, events: readonly PastEvent[], at: number): State {
  const nodes = [...present.nodes];
  const services = [...present.services];
  const later = events.filter((event) => event.at > at);
  for (const event of later) {
    if (event.kind === 'node') undoNode(nodes, event);
    else if (event.kind === 'service') undoService(services, event);
  }
  const slots = new SlotsThen(present.cells);
  const numbers = {
    service: numbersOf(services, present.services),
    node: numbersOf(nodes, present.nodes),
  };
  for (const event of later) {
    const service = event.kind === 'task' ? numbers.service.get(event.id) : undefined;
    if (service !== undefined)
      slots.undo(event, { service, node: numbers.node.get(event.node ?? '') ?? -1 });
  }
  nodes.forEach((node, number) => {
    const down = node && isDown(node.state) ? lastDown(events, node.id, at) : undefined;
    if (node && down !== undefined) nodes[number] = { ...node, since: down };
  });
  return settle({ present, nodes, services, at }, slots.cells());
}

type Rows = readonly ({ readonly id: string } | null)[];

/** Numbers by ID, for present and past objects. */
const numbersOf = (...lists: readonly Rows[]): ReadonlyMap<string, number> =>
  new Map(lists.flatMap((rows) => rows.flatMap((row, number) => (row ? [[row.id, number]] : []))));

const lastDown = (events: readonly PastEvent[], id: string, at: number): number | undefined =>
  events.find((event) => event.id === id && event.at <= at && isDown(event.action))?.at;

function undoNode(nodes: (PageNode | null)[], event: PastEvent): void {
  const { id, name, action, previousState } = event;
  const number = numberOf(nodes, id);
  const node = nodes[number];
  if (action === 'removed' && !node)
    nodes.push({ id, name, state: 'down', addr: '', cpus: 0, memory: 0 });
  if (!node) return;
  if (action === 'created') nodes[number] = null;
  else if (isDown(previousState) || previousState === 'ready') {
    const { since: _, ...rest } = node;
    nodes[number] = { ...rest, state: previousState as PageNode['state'] };
  }
}

function undoService(services: (PageService | null)[], event: PastEvent): void {
  const { id, name, action, previousImage, previousReplicas } = event;
  const number = numberOf(services, id);
  const service = services[number];
  if (action === 'removed' && !service) {
    const image = previousImage ?? event.image ?? '';
    const wanted = previousReplicas ?? event.replicas ?? 0;
    services.push({ id, name, mode: 'replicated', wanted, image, changedAt: Number.NaN });
  }
  if (!service) return;
  if (action === 'created') {
    services[number] = null;
    return;
  }
  const { update: _, ...rest } = service;
  services[number] = {
    ...rest,
    ...(previousImage !== undefined && { image: previousImage }),
    ...(previousReplicas !== undefined && { wanted: previousReplicas }),
  };
}

interface Then {
  readonly present: State;
  readonly nodes: readonly (PageNode | null)[];
  readonly services: readonly (PageService | null)[];
  readonly at: number;
}

function settle({ present, nodes, services, at }: Then, all: readonly Cell[]): State {
  const list = all
    .filter(({ service, slot, since }) => {
      const owner = services[service];
      // The history has no events of dispatched jobs, so only their present tasks are known.
      if (owner?.jobs) return since * 1000 <= at;
      return owner && (owner.mode !== 'replicated' || slot <= owner.wanted);
    })
    .map((cell) => {
      const isLost = isDown(nodes[cell.node]?.state) && doesRun(cell.state);
      // unknown if the state has changed since
      const since = cell.since * 1000 > at ? Number.NaN : cell.since;
      return { ...cell, since, ...(isLost && { state: cellState.lost }) };
    });
  const column = <Key extends keyof Cell>(key: Key): readonly Cell[Key][] =>
    list.map((cell) => cell[key]);
  const cells = {
    service: column('service'),
    slot: column('slot'),
    node: column('node'),
    state: column('state'),
    since: column('since'),
  };
  const then: State = {
    ...present,
    nodes,
    services,
    cells,
    at,
    load: new Map(),
    troubles: [],
    notices: [],
  };
  return { ...then, troubles: troublesThen(then) };
}

/** The troubles that tasks and nodes show: missing tasks, and nodes that were down. */
function troublesThen({ nodes, services, cells, at }: State): readonly TroubleRow[] {
  const running: number[] = [];
  cells.service.forEach((service, i) => {
    const state = cells.state[i] ?? cellState.waits;
    // tasks that were lost with a node are the node's trouble
    if (doesRun(state) || state === cellState.lost) running[service] = (running[service] ?? 0) + 1;
  });
  const short = services.flatMap((service, number) => {
    const count = running[number] ?? 0;
    if (!service || isJob(service) || count >= service.wanted) return [];
    const what = `had ${count} of ${many(service.wanted, 'task')}`;
    const since =
      Math.min(
        ...cells.since.filter(
          (_, i) => cells.service[i] === number && !doesRun(cells.state[i] ?? 0),
        ),
      ) * 1000;
    return {
      key: `past ${service.id}`,
      kind: 'service-short',
      severity: count === 0 ? 'critical' : 'warning',
      services: [number],
      title: shortName(service),
      what,
      since: Number.isFinite(since) ? since : at,
      why: '',
    };
  });
  const down = nodes.flatMap((node, number) => {
    if (!node || !isDown(node.state)) return [];
    const had = cells.node.filter((each) => each === number).length;
    const why = had > 0 ? `It had ${many(had, 'task')}.` : '';
    return {
      key: `past ${node.id}`,
      kind: 'node-down',
      severity: 'warning',
      nodes: [number],
      title: node.name,
      what: `was ${node.state}`,
      since: node.since ?? at,
      why,
    };
  });
  return [...short, ...down];
}
