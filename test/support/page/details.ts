// What the server of the page answers about one thing, made from a scene.

import type {
  Action,
  FileRow,
  PageLogLine,
  NetworkDetails,
  NodeDetails,
  Preview,
  ServiceDetails,
  PageTask,
  Why,
} from '../../../dashboard/model/protocol.ts';
import { cellState } from '../../../dashboard/model/protocol.ts';
import type { ApiDomain } from '../../../domain/model/api-domain.ts';
import type { LocalVolume } from '../../../domain/interface/operations/local-volume.ts';
import type { ResponseOf } from '../../../domain/interface/operations/mod.ts';
import { byMemory, type UsageOverview } from '../../../domain/monitoring/usage/overview.ts';
import { DAY, type Draft, idOf, MINUTE, noon } from './swarm.ts';

const dockerStates = ['running', 'running', 'running', 'starting', 'pending', 'failed', 'running'];

function taskOf({ services, nodes }: Draft, cell: Draft['cells'][number]): PageTask {
  const [number, service, slot, node, state, since] = cell;
  const owner = services[service];
  const place = nodes[node];
  const old = state === cellState.last ? owner?.update?.from : undefined;
  return {
    id: idOf('task', number),
    service: owner?.id ?? '',
    name: `${owner?.name}.${slot > 0 ? slot : place?.id}`,
    slot,
    ...(place && { node: place.id }),
    image: old ?? owner?.image ?? '',
    state: dockerStates[state] ?? 'running',
    desired: 'running',
    since: since * 1000,
    createdAt: since * 1000,
    ...(state === cellState.failed && { exitCode: 1, error: 'task: non-zero exit (1)' }),
  };
}

/** Tasks that were in the slot before: a failed one has failed before. */
function earlier(task: PageTask, count: number): readonly PageTask[] {
  return Array.from({ length: count }, (_, i) => {
    const isFailed = task.state === 'failed' && i < 3;
    const at = task.createdAt - (i + 1) * MINUTE;
    const base = { ...task, id: `${task.id}${i}`, createdAt: at, since: at, desired: 'shutdown' };
    return { ...base, state: isFailed ? 'failed' : 'shutdown' };
  });
}

export function serviceDetails(swarm: Draft, id: string): ServiceDetails | undefined {
  const number = swarm.services.findIndex((each) => each.id === id);
  const service = swarm.services[number];
  if (!service) return undefined;
  const tasks = swarm.cells
    .filter(([, owner, , , state]) => owner === number && state !== cellState.lost)
    .map((cell) => taskOf(swarm, cell))
    .flatMap((task) => [task, ...earlier(task, task.state === 'failed' ? 4 : task.slot % 3)]);
  const isShop = service.stack === 'shop';
  return {
    id,
    name: service.name,
    version: 12,
    createdAt: noon - 90 * DAY,
    image: service.image,
    reasons: [],
    tasks,
    env: isShop ? ['DATABASE_URL', 'LOG_LEVEL', 'TZ'] : ['TZ'],
    secrets: isShop ? ['db-password', 'session-key'] : [],
    configs: [],
    networks: service.networks ?? [],
    mounts: [],
    constraints: service.name === 'shop_search' ? ['node.labels.disk==ssd'] : [],
    limits: { cpus: 0.5, memory: 512 * 1024 ** 2 },
    reserved: {},
    updates: { parallelism: 1, delayMs: 10_000, onFailure: 'pause', order: 'stop-first' },
    labels: [{ name: 'com.docker.stack.namespace', value: service.stack ?? '' }, { name: 'team' }],
    ...(service.update?.from !== undefined && {
      rollback: { image: service.update.from, fields: [] },
    }),
  };
}

export function nodeDetails(swarm: Draft, id: string): NodeDetails | undefined {
  const node = swarm.nodes.find((each) => each.id === id);
  if (!node) return undefined;
  return {
    id,
    name: node.name,
    version: 7,
    message: '',
    reasons: [],
    tasks: [],
    os: 'linux',
    architecture: 'x86_64',
    engine: '28.5.2',
    labels: [{ name: 'disk' }],
  };
}

export function networkDetails(swarm: Draft, id: string): NetworkDetails | undefined {
  const network = swarm.networks.find((each) => each.id === id);
  if (!network) return undefined;
  const flags = { isEncrypted: network.name === 'data', isInternal: false };
  return { ...network, driver: 'overlay', subnets: ['10.0.9.0/24'], ...flags };
}

export const filesOf = ({ services }: Draft): readonly FileRow[] =>
  services.length === 0
    ? []
    : [
        {
          kind: 'secret',
          id: idOf('file', 1),
          name: 'db-password',
          changedAt: noon - 30 * DAY,
          services: services.filter(({ stack }) => stack === 'shop').map(({ id }) => id),
        },
      ];

const failedLines = [
  ['api 2.4.1 starts'],
  ['connected to postgres 17.2, schema 411'],
  ['error: column tax_region does not exist', true],
  ['  at prices.load (prices.js:88)', true],
  ['cannot start without prices, giving up', true],
] as const;
const usualLines = [
  'GET /cart 200 11 ms',
  'GET / 200 4 ms',
  'GET /item/81 200 9 ms',
  'POST /order 201 38 ms',
  'pool: 4 of 20 connections',
  'GET /item/7 404 3 ms',
];

export function taskLog(task: string): readonly PageLogLine[] {
  const at = noon - 13_000;
  return failedLines.map(([text, isError], i) => ({
    at: at + i * 300,
    task,
    text,
    ...(isError && { isError }),
  }));
}

export function serviceLog({ services }: Draft, id: string, tail: number): readonly PageLogLine[] {
  const name = services.find((each) => each.id === id)?.name ?? '';
  const evil = name.includes('<') ? '\u001b[31m<script>alert(4)</script>\u202E' : '';
  return Array.from({ length: tail }, (_, i) => ({
    at: noon - (tail - i) * 1900,
    task: `${name}.${1 + (i % 5)}`,
    text: `${evil}${usualLines[(i * 5 + (i >> 2)) % usualLines.length]}`,
  }));
}

/** As of a task that needs 16 GiB and an SSD. */
export function whyOf({ nodes }: Draft, task: string): Why {
  const free = (n: number): number => (n === 7 ? 11.2 : 2.1 + ((n * 37) % 71) / 10);
  const isDown = (n: number): boolean => nodes[n]?.state !== 'ready';
  const all = nodes.map((_, n) => n);
  const idsOf = (of: readonly number[], lacks: (n: number) => string) =>
    of.map((n) => ({ id: nodes[n]?.id ?? '', lacks: lacks(n) }));
  const small = all.filter((n) => !isDown(n) && n % 7 !== 3);
  return {
    task,
    message:
      'no suitable node (insufficient resources on 25 nodes; scheduling constraints not satisfied on 4 nodes; 1 node not available for new tasks)',
    filters: [
      {
        filter: 'room',
        text: 'less than 16 GiB free',
        nodes: small.map((n) => ({
          id: nodes[n]?.id ?? '',
          lacks: `${free(n).toFixed(1)} GiB free`,
          missing: 16 - free(n),
        })),
      },
      {
        filter: 'rule',
        text: 'node.labels.disk==ssd',
        nodes: idsOf(
          all.filter((n) => !isDown(n) && n % 7 === 3),
          () => 'no label disk=ssd',
        ),
      },
      { filter: 'state', text: 'not ready', nodes: idsOf(all.filter(isDown), () => 'down') },
    ],
    fits: [],
  };
}

export function previewOf({ services, nodes, cells }: Draft, action: Action): Preview {
  const none = { created: [], removed: [], replaced: [], waiting: [], reasons: [], version: 12 };
  if (action.do === 'rebalance')
    return { ...none, counts: countsOf({}), command: 'natswarm rebalance' };
  if (action.do === 'release-rollback')
    return { ...none, counts: countsOf({}), command: `natswarm release rollback ${action.stack}` };
  if ('node' in action) {
    const number = nodes.findIndex(({ id }) => id === action.node);
    const own = cells.filter(([, , , node]) => node === number);
    const replaced =
      action.do === 'drain'
        ? own.map(([, service, slot]) => ({
            name: `${services[service]?.name}.${slot}`,
            from: action.node,
            to: nodes[0]?.id ?? '',
          }))
        : [];
    const availability = { drain: 'drain', pause: 'pause', activate: 'active' }[action.do];
    return {
      ...none,
      replaced,
      counts: countsOf({ replaced: replaced.length }),
      command: `docker node update --availability ${availability} ${nodes[number]?.name}`,
    };
  }
  const service = services.find(({ id }) => id === action.service);
  const name = service?.name ?? '';
  if (action.do === 'scale') {
    const more = Math.max(0, (action.replicas ?? 0) - (service?.wanted ?? 0));
    const created = Array.from({ length: Math.min(50, more) }, (_, i) => ({
      name: `${name}.${(service?.wanted ?? 0) + i + 1}`,
      to: nodes[(i * 7 + 3) % nodes.length]?.id ?? '',
    }));
    return {
      ...none,
      created,
      counts: countsOf({ created: more }),
      command: `docker service scale ${name}=${action.replicas}`,
    };
  }
  const number = services.findIndex(({ id }) => id === action.service);
  const replaced = cells
    .filter(
      ([, owner, , , state]) =>
        owner === number && (action.do !== 'rollback' || state !== cellState.last),
    )
    .map(([, , slot, node]) => ({
      name: `${name}.${slot}`,
      from: nodes[node]?.id ?? '',
      to: nodes[node]?.id ?? '',
    }));
  const commands = {
    image: `update --image ${action.image}`,
    rollback: 'rollback',
    restart: 'update --force',
  };
  return {
    ...none,
    replaced,
    counts: countsOf({ replaced: replaced.length }),
    command: `docker service ${commands[action.do]} ${name}`,
  };
}

const countsOf = (counts: Partial<Preview['counts']>): Preview['counts'] => ({
  created: 0,
  removed: 0,
  replaced: 0,
  waiting: 0,
  ...counts,
});

const copy = { Available: true, Size: 3.2e9 };
export const volumes: readonly LocalVolume[] = [
  {
    ID: 'shop_data',
    Orphaned: false,
    Warnings: [],
    Copies: [
      { ...copy, NodeID: 'a', Hostname: 'node-2', State: 'live', Users: ['shop_db'] },
      { ...copy, NodeID: 'b', Hostname: 'node-1', State: 'moved', Users: [] },
    ],
  },
  {
    ID: 'monitoring_prometheus-data',
    Orphaned: false,
    Warnings: [],
    LastBackupAt: new Date(noon - 2 * DAY).toISOString(),
    Copies: [
      {
        ...copy,
        NodeID: 'c',
        Hostname: 'ip-10-0-12-134.eu-west-1.internal',
        State: 'live',
        Users: ['monitoring_grafana'],
      },
    ],
  },
];

export const domains: readonly ApiDomain[] = [
  {
    ID: 'shop.example.org',
    Routes: [
      { Path: '/', Service: 'shop_web', Port: 80, Status: 'ok' },
      { Path: '/api', Service: 'shop_api', Port: 80, Status: 'ok' },
    ],
    ExpiresAt: '2027-03-01T00:00:00Z',
    Status: 'ok',
  },
  {
    ID: 'documentation.staging.example.org',
    Routes: [{ Path: '/', Service: 'docs', Port: 80, Status: 'error' }],
    Status: 'error',
    Error:
      'another server responds at documentation.staging.example.org; point all of its DNS records to the swarm’s nodes (404: <h1>Not Found</h1>)',
  },
];

const release = { Commit: '3f9c2a71be04', CreatedAt: new Date(noon - DAY).toISOString() };
export const releases: ResponseOf<'release.list'> = [
  {
    ID: 'shop',
    Current: 41,
    Drift: [{ Mark: '~', Text: 'service shop_web', Details: [] }],
    Releases: [
      {
        ...release,
        ID: 'b',
        Number: 42,
        Author: '<b>ci</b>',
        Outcome: 'rolled-back',
        Images: { shop_api: 'shop/api:2.5' },
        Failure: { What: 'failed', Services: [{ Name: 'shop_api', Text: '' }] },
      },
      {
        ...release,
        ID: 'a',
        Number: 41,
        Author: 'ci',
        Outcome: 'succeeded',
        Images: { shop_api: 'shop/api:2.4' },
      },
    ],
  },
];

/** Sums for the overview. page-usage.test.ts covers tasks, with the real server. */
export function usageOf({ services }: Draft, query: URLSearchParams): UsageOverview {
  const sums = services.flatMap((service) => {
    if (!service || !query.has('sums')) return [];
    const used = { cpu: service.wanted * 0.03, memory: service.wanted * 9e7 };
    return { name: service.name, used, unknownTasks: 0 };
  });
  return { services: sums.sort(byMemory), tasks: [], silentNodes: [] };
}
