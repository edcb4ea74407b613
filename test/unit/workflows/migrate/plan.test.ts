import { expect, test } from '@jest/globals';
import type { FoundSwarm } from '../../../../workflows/migrate/found.ts';
import { holdsOf } from '../../../../workflows/migrate/hold.ts';
import { planLines } from '../../../../workflows/migrate/plan.ts';
import { translate } from '../../../../workflows/migrate/translate.ts';
import { node, service, swarm } from './found.ts';

const linesOf = (found: FoundSwarm): readonly string[] =>
  planLines(found, translate(found), holdsOf(found));
const manager = { Role: 'manager', Availability: 'active', Labels: {} } as const;
const task = (name: string, on: string) => ({ ServiceID: `id-${name}`, NodeID: `id-${on}` });

test('shows the order of nodes, and what stands still when', () => {
  const found = swarm({
    nodes: [
      node('h1', { Spec: manager, ManagerStatus: { Leader: true } }),
      node('h2', { Spec: manager }),
      node('h3'),
    ],
    services: [
      service('agent', {}, { Mode: { Global: {} } }),
      service('db', { Mounts: [{ Type: 'volume', Source: 'db', Target: '/data' }] }),
      service('idle'),
      service('one'),
      service('web'),
    ],
    tasks: [
      ...['h1', 'h2', 'h3'].map((on) => task('agent', on)),
      task('db', 'h2'),
      task('one', 'h3'),
      task('web', 'h1'),
    ],
  });
  expect(linesOf(found)).toEqual([
    'To move: 5 services, 0 networks, 0 secrets, 0 configs.',
    'Nodes, in this order: h3, h2, h1.',
    '',
    'SERVICE  RUNS ON     STANDS STILL',
    'agent    h1, h2, h3  on each node while that one is switched',
    'db       h2          while h2 is switched',
    'idle     -           does not run',
    'one      h3          while h3 is switched',
    'web      h1          no, served by other nodes',
    '',
    'Kept on the nodes that have their data, by constraints:',
    '  db: node.hostname==h2',
    '',
    'Otherwise than before:',
    ...['7947/tcp', '--no-encrypt', 'ingress network', 'join tokens'].map((text) =>
      expect.stringContaining(text),
    ),
  ]);
});

test('on a single host everything stands still', () => {
  const found = swarm({
    nodes: [node('h1', { Spec: manager })],
    services: [service('web')],
    tasks: [task('web', 'h1'), task('web', 'h1')],
  });
  expect(linesOf(found)).toContain('web      h1       while h1 is switched');
});
