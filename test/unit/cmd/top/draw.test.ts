import { stripVTControlCharacters } from 'node:util';
import { expect, test } from '@jest/globals';
import { fromWhole } from '../../../../dashboard/model/state.ts';
import { cellState, type ProblemRow } from '../../../../dashboard/model/protocol.ts';
import { draw, type Snapshot, type Size } from '../../../../cmd/top/draw.ts';
import { initialSelection, type Selection } from '../../../../cmd/top/selection.ts';
import { widthOf } from '../../../../cmd/top/text.ts';
import type { UsageOverview } from '../../../../domain/monitoring/usage/overview.ts';
import {
  anySwarm,
  type Draft,
  draft,
  MINUTE,
  nodeRow,
  noon,
  paint,
  serviceRow,
  wholeOf,
} from '../../../support/page/swarm.ts';

const GiB = 1024 ** 3;
const live = { kind: 'live' } as const;
const terminal: Size = { columns: 80, rows: 24 };
const pipe: Size = { columns: Number.POSITIVE_INFINITY, rows: Number.POSITIVE_INFINITY };
const seen = (swarm: Draft): Snapshot => ({ state: fromWhole(wholeOf(swarm)), connection: live });
const linesOf = (swarm: Draft, size: Size, look?: Partial<Selection>): readonly string[] =>
  draw(seen(swarm), size, {
    hasColours: false,
    ...(look && { selection: { ...initialSelection, ...look } }),
  });

const trouble = (n: number): ProblemRow => ({
  key: `t${n}`,
  kind: 'service-short',
  severity: 'warning',
  services: [0],
  title: `web${n}`,
  what: 'has 1/2 replicas running',
  since: noon - 3 * MINUTE,
  why: '1 task is waiting for a node with 4 GiB free.',
});

function shop(): Draft {
  const nodes = [
    nodeRow('alpha', 0, { manager: 'reachable' }),
    nodeRow('beta', 1, { availability: 'drain' }),
    nodeRow('gamma', 2, { state: 'down' }),
  ];
  const web = serviceRow(['shop', 'web', 2, '2.4.0'], 0, {
    reservedCpus: 0.25,
    reservedMemory: GiB,
  });
  const swarm = draft('alpha', nodes, [web, serviceRow(['shop', 'api', 1, '1.0'], 1)], 1);
  paint(
    swarm,
    (service) => service === 0,
    (slot) => ({ state: slot === 2 ? cellState.waits : cellState.runs, node: slot === 2 ? -1 : 0 }),
  );
  paint(
    swarm,
    (service) => service === 1,
    () => ({ state: cellState.runs, node: 1 }),
  );
  swarm.load = [
    [0, 0.123, 0.5, 0.71],
    [1, 0.9, 0.1, 0.2],
    [2, 0.5, 0.5, 0.5],
  ];
  swarm.troubles = [trouble(1)];
  return swarm;
}

test('a pipe gets one table: what is wrong, nodes with their load, services with their tasks', () => {
  expect(linesOf(shop(), pipe)).toEqual([
    '✕ 1 problem. 2 of 3 nodes ready, 2 of 3 tasks running',
    '✕ web1 has 1/2 replicas running  3 min',
    '  1 task is waiting for a node with 4 GiB free.',
    '',
    'NODE   STATE          CPU  MEMORY  DISK  TASKS',
    'alpha  ready, leader  12%     50%   71%    1/1',
    'beta   ready, drain   90%     10%   20%    1/1',
    'gamma  down             -       -     -    0/0',
    '',
    'SERVICE   TASKS  CPU  MEMORY  RESERVED          VERSION  STATE',
    'shop_api    1/1    -       -  -                 1.0',
    'shop_web    1/2    -       -  0.25 CPUs, 1 GiB  2.4.0',
  ]);
});

const small = { cpu: 1.5, memory: GiB / 4 };
const large = { cpu: 0.004, memory: 3 * GiB };
const overview: UsageOverview = {
  services: [
    { name: 'shop_api', used: large, unknownTasks: 0 },
    { name: 'shop_web', used: small, unknownTasks: 1 },
  ],
  tasks: [
    { id: 'a', name: 'shop_api.1', service: 'shop_api', node: 'beta', used: large },
    { id: 'b', name: 'shop_web.1', service: 'shop_web', node: 'alpha', used: small },
    { id: 'c', name: 'shop_web.2', service: 'shop_web', node: 'gam\x1b[2Jma' },
  ],
  silentNodes: ['gam\x1b[2Jma'],
};
const measured = (
  size: Size,
  look?: Partial<Selection>,
  more?: Partial<Snapshot>,
): readonly string[] =>
  draw({ ...seen(shop()), usage: { overview }, ...more }, size, {
    hasColours: false,
    ...(look && { selection: { ...initialSelection, ...look } }),
  });

test('a pipe gets the usage of services and tasks, and unknown usage is not shown as zero', () => {
  const lines = measured(pipe);
  expect(lines[3]).toMatch(/^Usage is unknown on gamma:/);
  expect(lines.slice(-8)).toEqual([
    'SERVICE   TASKS      CPU    MEMORY  RESERVED          VERSION  STATE',
    'shop_api    1/1     0.4%     3 GiB  -                 1.0',
    'shop_web    1/2  ≥150.0%  ≥256 MiB  0.25 CPUs, 1 GiB  2.4.0',
    '',
    'TASK        NODE      CPU   MEMORY',
    'shop_api.1  beta     0.4%    3 GiB',
    'shop_web.1  alpha  150.0%  256 MiB',
    'shop_web.2  gamma       -        -',
  ]);
});

test.each([
  [{ sort: 'cpu' }, ['shop_web', 'shop_api']],
  [{ sort: 'memory' }, ['shop_api', 'shop_web']],
  [{ sort: 'cpu', showsTasks: true }, ['shop_web.1', 'shop_api.1', 'shop_web.2']],
  [{ search: 'web', showsTasks: true }, ['shop_web.1', 'shop_web.2']],
] as const)('a terminal with %j lists by usage, not by reservation', (look, names) => {
  expect(measured(terminal, look).flatMap((line) => /^shop_\S+/.exec(line) ?? [])).toEqual(names);
});

test('usage is unknown after a failed request, which is explained', () => {
  const lines = measured(pipe, undefined, { usage: { error: 'no leader' } });
  expect(lines).toContain('Usage is unknown: no leader');
  expect(lines.at(-1)).toMatch(/^shop_web +1\/2 +- +- /);
});

test.each([
  ['name', ['alpha', 'beta', 'gamma'], ['shop_api', 'shop_web']],
  ['cpu', ['beta', 'alpha', 'gamma'], ['shop_web', 'shop_api']],
  ['disk', ['alpha', 'beta', 'gamma'], ['shop_api', 'shop_web']],
] as const)('sorted by %s', (sort, nodes, services) => {
  const lines = measured(terminal, { sort });
  const names = lines.map((line) => /^\w+/.exec(line)?.[0]);
  expect(names.filter((name) => /^(alpha|beta|gamma)$/.test(name ?? ''))).toEqual(nodes);
  expect(names.filter((name) => name?.startsWith('shop_'))).toEqual(services);
  expect(lines.at(-1)).toContain(`sort: ${sort}`);
});

test('a search leaves the rows with that in their names', () => {
  const text = linesOf(shop(), terminal, { search: 'WEB' }).join('\n');
  expect(text).toContain('shop_web');
  expect(text).not.toMatch(/shop_api|alpha/);
  expect(text).toContain('search: WEB');
});

test.each([
  [80, 24],
  [300, 100],
  [2_000, 1_500],
  [20, 6],
  [1, 1],
])('1,000 nodes and eight troubles fit into %i × %i', (columns, rows) => {
  const swarm = anySwarm(1_000, 3_000);
  swarm.troubles = Array.from({ length: 8 }, (_, n) => trouble(n));
  const lines = linesOf(swarm, { columns, rows }, {});
  expect(lines).toHaveLength(rows);
  for (const line of lines) expect(widthOf(line)).toBeLessThanOrEqual(columns);
  // what is left out is counted
  if (columns === 80) expect(lines.filter((line) => /… \d+ more/.test(line))).toHaveLength(3);
});

test('names with wide letters, marks and control characters leave the columns in place', () => {
  const swarm = shop();
  const names = ['節点一', 'e\u0301te\u0301', '\x1b[31mred\x1b[0m\u202e\x07\n👩‍🚀'];
  swarm.nodes = swarm.nodes.map((node, n) => ({ ...node, name: names[n] ?? '' }));
  const lines = linesOf(swarm, pipe);
  const heading = lines.findIndex((line) => line.startsWith('NODE'));
  const at = lines[heading]?.indexOf('STATE');
  const rows = lines.slice(heading + 1, heading + 4);
  expect(rows.map((line) => widthOf(line.slice(0, line.search(/ready|down/))))).toEqual([
    at,
    at,
    at,
  ]);
  expect(rows.join('')).not.toMatch(/\p{Cc}|\u202e/u);
});

test('colours are extra: the text is the same without them', () => {
  const of = (hasColours: boolean): string =>
    draw(seen(shop()), terminal, { selection: initialSelection, hasColours }).join('\n');
  expect(of(true)).toContain('\x1b[31m');
  expect(stripVTControlCharacters(of(true))).toBe(of(false));
});

test('a lost connection is said on top, in the words of the page', () => {
  const status = { kind: 'status', at: noon, state: 'away', message: 'no answer' } as const;
  const lost = { ...seen(shop()), connection: { kind: 'status', status } as const };
  expect(draw(lost, terminal, { hasColours: false })[0]).toBe(
    '✕ The daemon is not responding. no answer',
  );
});
