// The scenes that the live page is looked at in.

import type { PastEvent, PageService } from '../../../dashboard/model/protocol.ts';
import { cellState } from '../../../dashboard/model/protocol.ts';
import type { ApiDomain } from '../../../domain/model/api-domain.ts';
import type { LocalVolume } from '../../../domain/interface/operations/local-volume.ts';
import { randomFrom } from './random.ts';
import {
  addCell,
  DAY,
  type Draft,
  draft,
  HOUR,
  idOf,
  MINUTE,
  nodeRow,
  noon,
  numberOf,
  paint,
  serviceRow,
} from './swarm.ts';

const before = (minutes: number): number => noon - minutes * MINUTE;

/** An event of a service, by its name. */
function changed(swarm: Draft, name: string, minutes: number, more: Partial<PastEvent>): void {
  const id = swarm.services[numberOf(swarm, name)]?.id ?? name;
  const event = { at: before(minutes), kind: 'service', action: 'updated', id, name } as const;
  swarm.events.push({ ...event, by: 'client deployer', ...more });
}
const images = (name: string, from: string, to: string): Partial<PastEvent> => ({
  previousImage: `${name}:${from}`,
  image: `${name}:${to}`,
});

function failed(swarm: Draft, name: string, minutes: number, slot: number, exitCode = 1): void {
  const id = swarm.services[numberOf(swarm, name)]?.id ?? name;
  const event = { kind: 'task', action: 'failed', previousState: 'running' } as const;
  swarm.events.push({
    ...event,
    at: before(minutes),
    id,
    name,
    slot,
    exitCode,
    task: `t${minutes}`,
  });
}

function nodeEvent(swarm: Draft, node: number, minutes: number, action: 'down' | 'ready'): void {
  const { id = '', name = '' } = swarm.nodes[node] ?? {};
  const previousState = action === 'down' ? 'ready' : 'down';
  swarm.events.push({ at: before(minutes), kind: 'node', action, previousState, id, name });
}

/** Three nodes, twenty tasks, one update under way. */
export function small(): Draft {
  const size = { cpus: 8, memory: 32 * 1024 ** 3, manager: 'reachable' } as const;
  const nodes = ['oslo', 'bergen', 'tromso'].map((name, i) => nodeRow(name, i, size));
  const api = { changedAt: noon - 17 * HOUR };
  const update = {
    state: 'updating',
    startedAt: before(2),
    from: 'registry.example/shop/web:2.3.1',
  } as const;
  const services = [
    serviceRow(['shop', 'api', 4, '5.11'], 0, api),
    serviceRow(['shop', 'cache', 1, '8.0'], 1),
    serviceRow(['shop', 'db', 1, '17.2'], 2, { changedAt: noon - 31 * DAY }),
    serviceRow(['shop', 'proxy', 3, '3.2'], 3, {
      mode: 'global',
      ports: '*:443->8443/tcp, *:80->8080/tcp',
    }),
    serviceRow(['shop', 'web', 6, '2.4.0'], 4, {
      changedAt: before(2),
      update,
      ports: '*:8080->80/tcp',
    }),
    serviceRow(['shop', 'worker', 3, '5.11'], 5, api),
    serviceRow(['tools', 'backup', 1, '1.4'], 6, {
      mode: 'replicated-job',
      done: 1,
      lastRunAt: noon - 11 * HOUR,
      nextRunAt: noon + 13 * HOUR,
    }),
    serviceRow(['tools', 'grafana', 1, '12.1'], 7, { ports: '*:3000->3000/tcp' }),
    serviceRow(['tools', 'registry', 1, '3.0'], 8, { ports: '*:5000->5000/tcp' }),
  ];
  const swarm = draft('oslo', nodes, services, 7);
  paint(
    swarm,
    (service) => service === 4,
    (slot) => {
      if (slot <= 3) return { state: cellState.next, since: before(2 - slot * 0.4) };
      return slot === 4
        ? { state: cellState.starts, since: before(0.1) }
        : { state: cellState.last, since: noon - 9 * DAY };
    },
  );
  changed(swarm, 'shop_api', 17 * 60, images('api', '5.10', '5.11'));
  changed(swarm, 'shop_worker', 17 * 60, images('worker', '5.10', '5.11'));
  failed(swarm, 'shop_api', 17 * 60 - 6, 2, 137);
  swarm.events.push({
    at: noon - 9.6 * HOUR,
    kind: 'secret',
    action: 'created',
    id: idOf('file', 1),
    name: 'proxy-certificate',
    by: `node ${idOf('node', 1)}`,
    via: 'user anna',
  });
  changed(swarm, 'shop_web', 2, images('web', '2.3.1', '2.4.0'));
  return swarm;
}

/** The README's screenshot: a small swarm without problems. */
export function healthy(): Draft {
  const size = { cpus: 4, memory: 16 * 1024 ** 3, manager: 'reachable' } as const;
  const nodes = [1, 2, 3].map((n, i) => nodeRow(`server-${n}`, i, size));
  const services = [
    serviceRow(['shop', 'api', 4, '5.11'], 0, { changedAt: before(17 * 60) }),
    serviceRow(['shop', 'db', 1, '17.2'], 1, { changedAt: noon - 31 * DAY }),
    serviceRow(['shop', 'web', 6, '2.4.0'], 2, { changedAt: before(40) }),
    serviceRow(['shop', 'worker', 3, '5.11'], 3, { changedAt: before(17 * 60) }),
    serviceRow(['tools', 'grafana', 1, '12.1'], 4),
  ];
  const swarm = draft('server-1', nodes, services, 7);
  changed(swarm, 'shop_api', 17 * 60, images('api', '5.10', '5.11'));
  changed(swarm, 'shop_web', 40, images('web', '2.3.1', '2.4.0'));
  const site = (ID: string, Service: string, Port: number): ApiDomain => ({
    ID,
    Routes: [{ Path: '/', Service, Port, Status: 'ok' }],
    Status: 'ok',
    ExpiresAt: new Date(noon + 64 * DAY).toISOString(),
  });
  const volume = (ID: string, user: string, Size: number): LocalVolume => {
    const [, , , node = 0] = swarm.cells.find(([, of]) => of === numberOf(swarm, user)) ?? [];
    const { id: NodeID = '', name: Hostname = '' } = nodes[node] ?? {};
    const copy = { NodeID, Hostname, State: 'live', Available: true, Size, Users: [user] } as const;
    const LastBackupAt = new Date(before(11 * 60)).toISOString();
    return { ID, Orphaned: false, Warnings: [], LastBackupAt, Copies: [copy] };
  };
  swarm.domains = [
    site('shop.example.org', 'shop_web', 80),
    site('grafana.example.org', 'tools_grafana', 3000),
  ];
  swarm.volumes = [
    volume('shop_data', 'shop_db', 3.2e9),
    volume('tools_grafana', 'tools_grafana', 4.8e7),
  ];
  return swarm;
}

const middle: readonly (readonly [string, string, number, string])[] = [
  ['auth', 'directory', 2, '1.19'],
  ['auth', 'login', 8, '4.7'],
  ['auth', 'tokens', 6, '4.7'],
  ['data', 'clickhouse', 4, '26.2'],
  ['data', 'etl', 10, '0.88'],
  ['data', 'ingest', 22, '3.14'],
  ['data', 'kafka', 5, '4.1'],
  ['data', 'postgres', 3, '17.2'],
  ['data', 'redis', 6, '8.0'],
  ['data', 'reports', 4, '2.9'],
  ['media', 'captions', 4, '1.3'],
  ['media', 'origin', 10, '7.0'],
  ['media', 'thumbs', 14, '2.20'],
  ['media', 'transcode', 28, '6.1'],
  ['media', 'upload', 8, '2.20'],
  ['ops', 'alerts', 2, '0.29'],
  ['ops', 'backup', 1, '1.4'],
  ['ops', 'grafana', 1, '12.1'],
  ['ops', 'logs', 29, '3.5'],
  ['ops', 'metrics', 29, '1.10'],
  ['ops', 'proxy', 29, '3.2'],
  ['ops', 'registry', 2, '3.0'],
  ['shop', 'admin', 2, '2.4'],
  ['shop', 'api', 12, '2.4.1'],
  ['shop', 'cart', 8, '1.31'],
  ['shop', 'checkout', 8, '1.31'],
  ['shop', 'images', 10, '1.8'],
  ['shop', 'mail', 2, '1.2'],
  ['shop', 'payments', 6, '3.0.4'],
  ['shop', 'prices', 6, '0.42'],
  ['shop', 'search', 12, '9.1'],
  ['shop', 'session', 4, '1.31'],
  ['shop', 'stock', 6, '1.31'],
  ['shop', 'web', 30, '2.4'],
  ['site', 'blog', 3, '1.0'],
  ['site', 'docs', 2, '5.2'],
  ['site', 'forms', 2, '0.9'],
  ['site', 'status', 1, '1.1'],
  ['site', 'www', 60, '8.3'],
];

function thirtyNodes(down: number | undefined): Draft {
  const random = randomFrom(11);
  const nodes = Array.from({ length: 30 }, (_, i) =>
    nodeRow(`node-${String(i + 1).padStart(2, '0')}`, i, {
      ...(i < 3 && { manager: 'reachable' as const }),
      ...(i === down && { state: 'down' as const, since: before(11) }),
    }),
  );
  const services = middle.map((row, i): PageService => {
    const changedAt = noon - (20 + Math.floor(random() * 400)) * HOUR;
    const isGlobal = /^(logs|metrics|proxy)$/.test(row[1]);
    const wanted = down === undefined ? 30 : 29;
    return serviceRow(row, i, {
      changedAt,
      reservedMemory: (1 + Math.floor(random() * 4)) * 1024 ** 3,
      ...(isGlobal && { mode: 'global' as const, wanted }),
      ...(row[1] === 'backup' && {
        mode: 'replicated-job' as const,
        done: 1,
        lastRunAt: noon - 11 * HOUR,
        nextRunAt: noon + 13 * HOUR,
      }),
    });
  });
  return draft('production', nodes, services, 11);
}

/** Thirty nodes, four hundred tasks, and nothing is wrong. */
export function fine(): Draft {
  const swarm = thirtyNodes(undefined);
  changed(swarm, 'site_www', 204, images('www', '8.2', '8.3'));
  return swarm;
}

/** A node is down, a service finds no place, an update is stopped. */
export function medium(): Draft {
  const down = 16;
  const swarm = thirtyNodes(down);
  const search = numberOf(swarm, 'shop_search');
  const api = numberOf(swarm, 'shop_api');
  const edit = (number: number, more: Partial<PageService>): void => {
    const service = swarm.services[number];
    if (service) swarm.services[number] = { ...service, ...more };
  };
  edit(search, { changedAt: before(26) });
  edit(api, {
    changedAt: before(23),
    update: {
      state: 'paused',
      startedAt: before(23),
      completedAt: before(18),
      from: 'registry.example/shop/api:2.4.0',
    },
  });
  paint(
    swarm,
    (service) => service === search,
    (slot) =>
      slot > 9
        ? { state: cellState.waits, since: before(26), node: -1 }
        : { state: cellState.runs, since: noon - 12 * DAY },
  );
  paint(
    swarm,
    (service) => service === api,
    (slot) => {
      if (slot < 6) return { state: cellState.next, since: before(23 - slot) };
      return slot === 6
        ? { state: cellState.failed, since: before(0.2) }
        : { state: cellState.last, since: noon - 6 * DAY };
    },
  );
  const moved = swarm.cells
    .filter(
      ([, service, slot, , state], i) =>
        slot > 0 && state === cellState.runs && service !== search && i % 31 === 5,
    )
    .slice(0, 11);
  for (const [, service, slot] of moved) {
    paint(
      swarm,
      (s, n) => s === service && n === slot,
      () => ({ state: cellState.runs, since: before(11) }),
    );
    addCell(swarm, service, slot, down, cellState.lost, before(11));
  }
  for (const name of ['logs', 'metrics', 'proxy'])
    addCell(swarm, numberOf(swarm, `ops_${name}`), 0, down, cellState.lost, before(11));
  swarm.load = swarm.load.map(([node, ...rest]) =>
    node === 22 ? [node, 0.97, 0.91, 0.5] : [node, ...rest],
  );
  swarm.troubles = [
    {
      key: 'a',
      kind: 'service-short',
      severity: 'warning',
      services: [search],
      title: 'search',
      what: 'has 9/12 replicas running',
      since: before(26),
      why: '3 tasks are waiting for a node with 16 GiB of memory free (largest available: 11.2 GiB, on node-08).',
    },
    {
      key: 'b',
      kind: 'update-stopped',
      remedy: 'service-rollback',
      severity: 'warning',
      services: [api],
      title: 'api',
      what: 'update stopped at 5 of 12',
      since: before(18),
      why: 'api.6 exited with code 1. Update again, or use docker service rollback shop_api.',
    },
    {
      key: 'c',
      kind: 'node-down',
      severity: 'warning',
      nodes: [down],
      title: 'node-17',
      what: 'is down',
      since: before(11),
      why: 'Silent since 14:21. Its 11 tasks run on other nodes.',
    },
  ];
  nodeEvent(swarm, 8, 11.5 * 60, 'down');
  nodeEvent(swarm, 8, 11.4 * 60, 'ready');
  for (let i = 0; i < 13; i += 1) failed(swarm, 'media_transcode', 11.5 * 60 - i / 30, i + 1, 137);
  changed(swarm, 'media_thumbs', 366, images('thumbs', '2.19', '2.20'));
  changed(swarm, 'media_upload', 366, images('upload', '2.19', '2.20'));
  changed(swarm, 'site_www', 204, images('www', '8.2', '8.3'));
  changed(swarm, 'shop_search', 26, {
    previousReplicas: 9,
    replicas: 12,
    by: `node ${idOf('node', 0)}`,
  });
  changed(swarm, 'shop_api', 23, images('api', '2.4.0', '2.4.1'));
  for (const minutes of [18.4, 18.2, 18]) failed(swarm, 'shop_api', minutes, 6);
  nodeEvent(swarm, down, 11, 'down');
  failed(swarm, 'shop_api', 0.2, 6);
  return swarm;
}

/** A thousand nodes, ten thousand tasks. */
export function large(): Draft {
  const random = randomFrom(3);
  const zones = ['fra-a', 'fra-b', 'ams-a', 'ams-b'];
  const down = [611, 612, 613, 614, 615, 616, 88];
  const nodes = Array.from({ length: 1000 }, (_, i) => {
    const zone = zones[Math.floor(i / 250)] ?? '';
    return nodeRow(`${zone}-${String((i % 250) + 1).padStart(3, '0')}`, i, {
      zone,
      cpus: 64,
      memory: 256 * 1024 ** 3,
      ...(i % 250 === 0 && { manager: 'reachable' as const }),
      ...(down.includes(i) && { state: 'down' as const, since: before(i === 88 ? 31 * 60 : 4) }),
    });
  });
  const stacks =
    'ads auth billing catalog chat feed geo mail maps media pay push rank search shop video'.split(
      ' ',
    );
  const parts = 'api cache events index jobs store sync web workers'.split(' ');
  const update = {
    state: 'updating',
    startedAt: before(41),
    from: 'registry.example/edge/proxy:3.2',
  } as const;
  const services = [
    serviceRow(['edge', 'proxy', 993, '3.3'], 0, { mode: 'global', changedAt: before(41), update }),
    serviceRow(['edge', 'telemetry', 993, '1.10'], 1, { mode: 'global' }),
  ];
  for (const stack of stacks)
    for (const part of parts) {
      const tag = `${1 + Math.floor(random() * 8)}.${Math.floor(random() * 40)}`;
      const changedAt = noon - Math.floor(2 + random() * 700) * HOUR;
      const wanted = `${stack}${part}` === 'rankindex' ? 192 : 6 + Math.floor(random() ** 3 * 175);
      services.push(serviceRow([stack, part, wanted, tag], services.length, { changedAt }));
    }
  const swarm = draft('eu-main', nodes, services, 3);
  const rank = numberOf(swarm, 'rank_index');
  paint(
    swarm,
    (service) => service === 0,
    () => ({ state: cellState.last }),
  );
  paint(
    swarm,
    (service, _, node) => service === 0 && node < 436,
    () => ({ state: cellState.starts, since: before(0.2) }),
  );
  paint(
    swarm,
    (service, _, node) => service === 0 && node < 431,
    () => ({ state: cellState.next, since: before(20) }),
  );
  let failing = 0;
  paint(
    swarm,
    (service) => service === rank,
    (slot) => {
      if (slot % 4 !== 0) return undefined;
      failing += 1;
      return { state: cellState.failed, since: before(0.4) };
    },
  );
  for (const node of down)
    for (let i = 0; i < 10; i += 1)
      addCell(swarm, 2 + ((node * 7 + i * 13) % 140), i + 1, node, cellState.lost, before(4));
  const { wanted = 0 } = swarm.services[rank] ?? {};
  swarm.troubles = [
    {
      key: 'a',
      kind: 'tasks-failing',
      severity: 'warning',
      services: [rank],
      title: 'rank_index',
      what: `is in a restart loop (${failing}/${wanted} tasks failing)`,
      since: before(17),
      why: 'They end with exit code 137 within a minute: out of memory. Raise the limit of 8 GiB, or roll back.',
    },
    {
      key: 'b',
      kind: 'node-down',
      severity: 'warning',
      nodes: down.slice(0, 6),
      title: '6 nodes',
      what: 'are down',
      since: before(4),
      why: 'ams-a-112 to ams-a-117 fell silent at once. Check their power and network.',
    },
    {
      key: 'c',
      kind: 'node-down',
      severity: 'warning',
      nodes: [88],
      title: 'fra-a-089',
      what: 'is down',
      since: before(31 * 60),
      why: 'Silent since yesterday.',
    },
  ];
  for (let i = 0; i < 9; i += 1)
    for (let k = 0; k < 14; k += 1) failed(swarm, 'rank_index', 17 - i * 2, k + 1, 137);
  changed(swarm, 'edge_proxy', 41, images('proxy', '3.2', '3.3'));
  changed(swarm, 'rank_index', 19, images('rank', '6.10', '6.11'));
  for (const node of down.slice(0, 6)) nodeEvent(swarm, node, 4, 'down');
  return swarm;
}

/** A swarm that was just made. */
export const empty = (): Draft =>
  draft('oslo', [nodeRow('oslo', 0, { manager: 'reachable', cpus: 2 })], [], 1);

/** Names, labels and texts that try to become markup, to run, or to hide. */
export function hostile(): Draft {
  const evil = '<img src=x onerror=alert(1)>';
  const nodes = [
    nodeRow(`${evil}node`, 0, { manager: 'reachable', zone: '"><script>' }),
    nodeRow('\u202Egnp.exe', 1),
    nodeRow('a'.repeat(200), 2),
  ];
  const services = [
    serviceRow([evil, 'web', 3, '1.0'], 0),
    {
      ...serviceRow(['x', 'y', 2, '1'], 1),
      name: '</table><script>alert(2)</script>',
      image: `javascript:alert(3)`,
    },
    serviceRow(['long', 'n'.repeat(300), 2, 'v'.repeat(100)], 2),
  ];
  const swarm = draft(`${evil}host`, nodes, services, 5);
  swarm.troubles = [
    {
      key: evil,
      kind: 'service-short',
      severity: 'warning',
      services: [0],
      title: evil,
      what: '<b>bold</b>',
      since: before(3),
      why: `${evil}${'w'.repeat(400)}`,
    },
  ];
  changed(swarm, services[1]?.name ?? '', 5, { by: evil });
  return swarm;
}

export const scenes = { small, healthy, medium, fine, large, empty, hostile };
export type SceneName = keyof typeof scenes;
