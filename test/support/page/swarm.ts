// Made-up swarms for the live page, from one node to thousands: the same seed is the same swarm.

import type {
  CellRow,
  CellState,
  PageNode,
  PastEvent,
  PageService,
  ProblemRow,
  Whole,
} from '../../../dashboard/model/protocol.ts';
import { cellState } from '../../../dashboard/model/protocol.ts';
import type { ApiDomain } from '../../../domain/model/api-domain.ts';
import { randomFrom } from './random.ts';
import type { LocalVolume } from '../../../domain/interface/operations/local-volume.ts';

/** The time of all scenes. */
export const noon = Date.UTC(2026, 2, 12, 14, 32, 7);
export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
const GB = 1024 ** 3;

/** A swarm that can still be changed. */
export interface Draft {
  /** Without them, those of `details.ts` are shown. */
  domains?: readonly ApiDomain[];
  volumes?: readonly LocalVolume[];
  nodes: PageNode[];
  services: PageService[];
  networks: { id: string; name: string }[];
  cells: CellRow[];
  troubles: ProblemRow[];
  load: [number, number, number, number][];
  events: PastEvent[];
  hostname: string;
  leader: number | undefined;
  isEncrypted?: boolean;
}

export const idOf = (kind: string, number: number): string =>
  `${kind}${String(number).padStart(4, '0')}`.padEnd(25, 'x');

export const nodeRow = (name: string, number: number, more: Partial<PageNode> = {}): PageNode => ({
  id: idOf('node', number),
  name,
  state: 'ready',
  addr: `10.0.${4 + Math.floor(number / 200)}.${(number % 200) + 11}`,
  cpus: 16,
  memory: 64 * GB,
  ...more,
});

/** `shop web 6 2.4.0`, and what is unusual of it. */
export const serviceRow = (
  [stack, name, wanted, tag]: readonly [string, string, number, string],
  number: number,
  more: Partial<PageService> = {},
): PageService => ({
  id: idOf('service', number),
  name: `${stack}_${name}`,
  stack,
  mode: 'replicated',
  wanted,
  image: `registry.example/${stack}/${name}:${tag}`,
  changedAt: noon - 9 * DAY,
  ...more,
});

/** Spreads tasks as the scheduler does: to the node that has the fewest. */
export function place(
  { nodes, services }: Pick<Draft, 'nodes' | 'services'>,
  random: () => number,
): CellRow[] {
  const cells: CellRow[] = [];
  const total = nodes.map(() => 0);
  const add = (service: number, slot: number, node: number): void => {
    total[node] = (total[node] ?? 0) + 1;
    const since = Math.floor((services[service]?.changedAt ?? noon) / 1000);
    cells.push([cells.length, service, slot, node, cellState.runs, since]);
  };
  services.forEach((service, number) => {
    if (service.mode === 'global') {
      nodes.forEach(({ state }, node) => state === 'ready' && add(number, 0, node));
      return;
    }
    if (service.mode !== 'replicated') return;
    const own = nodes.map(() => 0);
    for (let slot = 1; slot <= service.wanted; slot += 1) {
      const cost = (node: number): number => (own[node] ?? 0) * 1000 + (total[node] ?? 0);
      const first = Math.floor(random() * nodes.length);
      let best = -1;
      for (let i = 0; i < nodes.length; i += 1) {
        const node = (first + i) % nodes.length;
        if (nodes[node]?.state !== 'ready') continue;
        if (best < 0 || cost(node) < cost(best)) best = node;
      }
      own[best] = (own[best] ?? 0) + 1;
      add(number, slot, best);
    }
  });
  return cells;
}

export const loadOf = (nodes: readonly PageNode[], random: () => number): Draft['load'] =>
  nodes.flatMap(({ state }, node) =>
    state === 'ready'
      ? [[node, 0.18 + random() * 0.42, 0.38 + random() * 0.3, 0.2 + random() * 0.3]]
      : [],
  );

/** Every service is on its stack's network; some are on `edge`, too. */
const isPublic = /_(proxy|web|www|login|upload|api|grafana)$/;

export function draft(
  hostname: string,
  nodes: PageNode[],
  rows: PageService[],
  seed: number,
): Draft {
  const random = randomFrom(seed);
  const names = ['edge', ...new Set(rows.flatMap(({ stack }) => stack ?? []))];
  const networks = names.map((name, i) => ({ id: idOf('network', i), name }));
  const services = rows.map((service): PageService => {
    const own = networks.findIndex(({ name }) => name === service.stack);
    const ids = [isPublic.test(service.name) ? 0 : own, own].map((i) => networks[i]?.id ?? '');
    return { ...service, networks: [...new Set(ids)] };
  });
  return {
    hostname,
    nodes,
    services,
    networks,
    leader: 0,
    troubles: [],
    events: [],
    cells: place({ nodes, services }, random),
    load: loadOf(nodes, random),
  };
}

/** Changes the cells that a test is about. */
export function paint(
  swarm: Draft,
  isMeant: (service: number, slot: number, node: number) => boolean,
  change: (slot: number) => { state: CellState; since?: number; node?: number } | undefined,
): void {
  swarm.cells = swarm.cells.map((row): CellRow => {
    const [cell, service, slot, node, , since] = row;
    const to = isMeant(service, slot, node) ? change(slot) : undefined;
    if (!to) return row;
    const at = to.since === undefined ? since : Math.floor(to.since / 1000);
    return [cell, service, slot, to.node ?? node, to.state, at];
  });
}

export const addCell = (
  { cells }: Draft,
  ...row: readonly [number, number, number, CellState, number]
) => cells.push([cells.length, row[0], row[1], row[2], row[3], Math.floor(row[4] / 1000)]);

export const numberOf = ({ services }: Draft, name: string): number =>
  services.findIndex((service) => service.name === name);

export function wholeOf(swarm: Draft): Whole {
  const column = (place_: 1 | 2 | 3 | 4 | 5): number[] => swarm.cells.map((row) => row[place_]);
  return {
    kind: 'whole',
    index: 481_220,
    stream: 'a',
    at: noon,
    swarm: {
      id: idOf('swarm', 1),
      hostname: swarm.hostname,
      version: '0.1.0',
      ...(swarm.leader !== undefined && { leader: swarm.leader }),
      ...(swarm.isEncrypted && { encrypted: true }),
    },
    nodes: swarm.nodes,
    services: swarm.services,
    networks: swarm.networks,
    notices: [],
    cells: {
      service: column(1),
      slot: column(2),
      node: column(3),
      state: column(4) as CellState[],
      since: column(5),
    },
    troubles: swarm.troubles,
    load: swarm.load,
  };
}

/** Any size, for tests of the map: zones of equal size, some services on each node. */
export function anySwarm(nodeCount: number, taskCount: number, seed = 1): Draft {
  const random = randomFrom(seed);
  const zones = nodeCount > 100 ? ['fra-a', 'fra-b', 'ams-a', 'ams-b'] : [];
  const nodes = Array.from({ length: nodeCount }, (_, i) => {
    const zone = zones[Math.floor((i * zones.length) / nodeCount)];
    const name = `${zone ?? 'node'}-${String(i + 1).padStart(3, '0')}`;
    return nodeRow(name, i, zone === undefined ? {} : { zone });
  });
  const services: PageService[] = [];
  for (let left = taskCount; left > 0;) {
    const wanted = Math.min(left, 1 + Math.floor(random() ** 3 * 190));
    services.push(serviceRow(['all', `s${services.length}`, wanted, '1.0'], services.length));
    left -= wanted;
  }
  return draft('any', nodes, services, seed);
}
