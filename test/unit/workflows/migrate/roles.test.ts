import { describe, expect, test } from '@jest/globals';
import { hostnameOf } from '../../../../domain/model/api-node.ts';
import type { ApiMount, ApiNode, ApiService, Spec } from '../../../../domain/model/docker-api.ts';
import {
  constraintsOf,
  fittingNodes,
  holdsOf,
  withConstraints,
} from '../../../../workflows/migrate/hold.ts';
import { heldSpec, roleAdvice, stackFileAdvice } from '../../../../workflows/migrate/roles.ts';
import { type SwarmExport, translate, withHolds } from '../../../../workflows/migrate/translate.ts';
import { node, service, swarm } from './found.ts';

/** Returns h1, h2 and so on, with one letter for each role: `mw` is a manager and a worker. */
const nodesWith = (roles: string): readonly ApiNode[] =>
  roles.split('').map((role, i) =>
    node(`h${i + 1}`, {
      Spec: { Role: role === 'm' ? 'manager' : 'worker', Availability: 'active', Labels: {} },
    }),
  );
const everyAssignment = (count: number): readonly string[] =>
  count === 0 ? [''] : everyAssignment(count - 1).flatMap((rest) => [`m${rest}`, `w${rest}`]);

const volume: ApiMount = { Type: 'volume', Source: 'db', Target: '/data' };
const mounting = (mount: ApiMount, spec: Partial<Spec> = {}): ApiService =>
  service('app', { Mounts: [mount] }, spec);
const publishing = (PublishMode: 'host' | 'ingress'): ApiService =>
  service(
    'app',
    {},
    { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 80, PublishMode }] } },
  );

/** Returns today's export and one without holds, as 0.3.0 writes it if the service runs on all nodes of its role. */
function exportsOf(
  app: ApiService,
  constraints: readonly string[],
  roles: string,
  on: readonly string[],
): readonly [SwarmExport, SwarmExport] {
  const found = swarm({
    nodes: nodesWith(roles),
    services: [{ ...app, Spec: withConstraints(app.Spec, constraints) }],
    tasks: on.map((name) => ({ ServiceID: app.ID, NodeID: `id-${name}` })),
    networks: [{ Id: 'id-host', Name: 'host', Driver: 'host', Scope: 'swarm' }],
  });
  const { moved } = translate(found);
  return [withHolds(moved, holdsOf(found)), moved];
}
const imported = (moved: SwarmExport): Spec => heldSpec(moved.Services[0]!, moved);

function expectHeldOn(moved: SwarmExport, hosts: readonly string[]): void {
  const app = { ...service('app'), Spec: imported(moved) };
  for (const roles of everyAssignment(moved.Nodes.length))
    expect(fittingNodes(app, nodesWith(roles)).map(hostnameOf)).toEqual(hosts);
}

describe.each<[string, ApiService]>([
  ['a service with a volume', mounting(volume)],
  ['a service with a read-only volume', mounting({ ...volume, ReadOnly: true })],
  ['a service with a bind mount', mounting({ Type: 'bind', Source: '/srv/db', Target: '/data' })],
  ['a global service with a volume', mounting(volume, { Mode: { Global: {} } })],
  ['a job with a volume', mounting(volume, { Mode: { ReplicatedJob: {} } })],
  ['a global job with a volume', mounting(volume, { Mode: { GlobalJob: {} } })],
  ['a service with a host port', publishing('host')],
  ['a service on the host network', service('app', {}, {}, { Networks: [{ Target: 'id-host' }] })],
])('%s', (_, app) => {
  test.each([
    [['node.role==manager'], 'mw', ['h1']],
    [['Node.Role != Worker'], 'mw', ['h1']],
    [['node.role == worker'], 'mw', ['h2']],
    [['node.role!=manager', 'node.platform.os==linux'], 'mww', ['h2', 'h3']],
    [['node.role==manager'], 'mmww', ['h1', 'h2']],
    [['node.role==worker', 'node.id==id-h3'], 'mww', ['h3']],
  ])('and %j in the swarm %s stays on %j under any roles', (constraints, roles, on) => {
    for (const moved of exportsOf(app, constraints, roles, on)) expectHeldOn(moved, on);
  });
});

test('a host port stays on the one manager that serves it', () => {
  expectHeldOn(exportsOf(publishing('host'), ['node.role==manager'], 'mmw', ['h2'])[0], ['h2']);
});

test('a service without tasks stays on the only node of its role', () => {
  for (const moved of exportsOf(mounting(volume), ['node.role==manager'], 'mw', []))
    expectHeldOn(moved, ['h1']);
});

test.each<[string, ApiService, string[], string]>([
  ['a host port without a role constraint', publishing('host'), [], 'mw'],
  ['a host port in a swarm of managers', publishing('host'), ['node.role==manager'], 'mm'],
  [
    'a host port that is already pinned',
    publishing('host'),
    ['node.role==manager', 'node.hostname==h1'],
    'mw',
  ],
  ['a CSI volume', mounting({ ...volume, Type: 'cluster' }), ['node.role==manager'], 'mw'],
  ['an ingress port', publishing('ingress'), ['node.role==manager'], 'mw'],
  [
    'a socket',
    mounting({ Type: 'bind', Source: '/var/run/docker.sock', Target: '/s' }),
    ['node.role==manager'],
    'mw',
  ],
  ['a volume on the only node', mounting(volume), ['node.role==manager'], 'm'],
])('%s keeps its constraints', (_, app, constraints, roles) => {
  for (const moved of exportsOf(app, constraints, roles, ['h1']))
    expect(constraintsOf(imported(moved))).toEqual(constraints);
});

test.each<[string, ApiService, string[]]>([
  [
    'unpins a host port',
    publishing('host'),
    [
      "docker service update --constraint-add 'node.role==manager' --constraint-rm 'node.hostname==h1' app",
    ],
  ],
  [
    'leaves a replica with its data',
    mounting(volume),
    ["docker service update --constraint-add 'node.role==manager' app"],
  ],
  ['does not run a job again', mounting(volume, { Mode: { ReplicatedJob: {} } }), []],
])('the advice restores the roles first, and %s', (_, app, releases) => {
  for (const moved of exportsOf(app, ['node.role==manager'], 'mw', ['h1'])) {
    const advice = roleAdvice(moved, nodesWith('wm'), [imported(moved)]).join('\n');
    expect(advice.match(/docker .*/g)).toEqual([
      'docker node promote h1',
      'docker node demote h2',
      ...releases,
    ]);
    expect(advice).toContain('before you redeploy app');
    expect(roleAdvice(moved, nodesWith('mw'), moved.Services)).toEqual([]);
  }
});

test('the advice names the constraints for the stack file, but only of services with data', () => {
  for (const moved of exportsOf(mounting(volume), ['node.role==manager'], 'mw', ['h1']))
    expect(stackFileAdvice(moved).slice(1)).toEqual(['  app: node.hostname==h1']);
  for (const moved of exportsOf(publishing('host'), ['node.role==manager'], 'mw', ['h1']))
    expect(stackFileAdvice(moved)).toEqual([]);
});
