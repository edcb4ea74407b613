import { expect, test } from '@jest/globals';
import { findListeners } from '../../../../../actors/manager/leader/port-check.ts';
import { BusError } from '../../../../../bus/ports.ts';
import { descriptionFrom } from '../../../../../bus/description.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { NodeDescription } from '../../../../../domain/model/objects.ts';
import {
  newMeshPorts,
  refuseHeldPorts,
} from '../../../../../domain/orchestration/network/host-listeners.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { portProblems } from '../../../../../domain/monitoring/problems/ports.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import {
  clusterOf,
  specOf,
  type SpecPatch,
  type World,
} from '../../../domain/orchestration/planners/world.ts';

const publishing = (PublishedPort: number, more: object = {}): SpecPatch => ({
  EndpointSpec: {
    Mode: 'vip',
    Ports: [{ Protocol: 'tcp', PublishMode: 'ingress', TargetPort: 80, PublishedPort, ...more }],
  },
});

function swarm(): World {
  const world = clusterOf(2);
  world.send('network.create', { spec: { Name: 'ingress', Driver: 'overlay', Ingress: true } });
  return world;
}
const create = (world: World, patch: SpecPatch): unknown =>
  world.send('service.create', { spec: specOf('git', patch) }, { newId: () => 'git' });

/** The refusal of port 22 if n2 replies with this; '' for none. */
function refusal(reply: unknown, world = swarm()): Promise<string> {
  const request = async (subject: string): Promise<unknown> => {
    if (reply instanceof Error) throw reply;
    return subject.includes('.n2.') ? reply : { ok: true, held: [] };
  };
  const ports = { bus: { request }, clock: new VirtualClock(), view: world.store };
  return findListeners(ports, [{ key: 'tcp/22', bind: '' }])
    .then(refuseHeldPorts)
    .then(() => '', String);
}
const held = (program: string, key = 'tcp/22'): object => ({ ok: true, held: [{ key, program }] });

test('a listener is refused with its node and program', async () => {
  expect(await refusal(held('sshd'))).toMatch(
    /port 22\/tcp is already in use on node \S*2 \(sshd\)/,
  );
});

test.each([
  new BusError('timeout', ''),
  { ok: false, error: { code: 'InvalidArgument', message: '' } },
  { held: 'tcp/22' },
  held('sshd', 'tcp/23'),
  held('sshd', 'tcp/22; drop'),
  null,
])('a missing, malformed or unrelated reply refuses nothing: %j', async (reply) => {
  expect(await refusal(reply)).toBe('');
});

test('a node’s text is cut to one short line', async () => {
  const text = await refusal(held(`\u001b[2J\n${'x'.repeat(1e5)}`));
  expect(text).toContain('already in use');
  expect(text).not.toMatch(new RegExp(`\\p{Cc}|x{${limits.programNameMax + 1}}`, 'u'));
});

test('the host-mode port of a task is not the host’s', async () => {
  const world = swarm();
  create(world, { ...publishing(22, { PublishMode: 'host' }), Mode: { Global: {} } });
  world.run(1_000);
  expect(await refusal(held('docker-proxy'), world)).toBe('');
});

const bound = { Labels: { 'natswarm.publish.bind': '127.0.0.1' } };
test.each<readonly [SpecPatch, SpecPatch, readonly string[]]>([
  [{}, publishing(22), ['tcp/22']],
  [publishing(22), publishing(22, { TargetPort: 81 }), []],
  [publishing(22), publishing(22, { Protocol: 'udp' }), ['udp/22']],
  [publishing(22), { ...publishing(22), ...bound }, []],
  [{ ...publishing(22), ...bound }, publishing(22), ['tcp/22']],
  [{}, publishing(22, { PublishMode: 'host' }), []],
  [{}, { ...publishing(22), Labels: { 'natswarm.publish.take-over': 'true' } }, []],
])('only new ports of the mesh are checked: %#', (before, after, keys) => {
  const world = swarm();
  create(world, before);
  const fields = { spec: specOf('git', after) };
  const ports = newMeshPorts(world.store, [{ op: 'patch', kind: 'service', id: 'git', fields }]);
  expect(ports.map(({ key }) => key)).toEqual(keys);
});

test('the swarm’s own ports are refused, unless a service has them already', () => {
  const world = swarm();
  const manager = {
    addr: '[fd00::1]:2400',
    bus: 'h:7946',
    route: 'h:7947',
    reachability: 'reachable',
  } as const;
  create(world, publishing(2400));
  world.apply([patchNode('n1', { role: 'manager', manager })]);
  const update = (patch: SpecPatch) => (): unknown =>
    world.send('service.update', {
      id: 'git',
      version: world.service('git').meta.version,
      spec: specOf('git', patch),
    });
  update(publishing(2400, { TargetPort: 81 }))();
  update(publishing(2400, { PublishMode: 'host' }))();
  for (const patch of [
    publishing(2400),
    publishing(7946),
    publishing(7948, { PublishMode: 'host' }),
    publishing(7946, { Protocol: 'udp' }),
  ])
    expect(update(patch)).toThrow('is reserved');
});

test('a port that a node leaves to its host is a problem of the service', () => {
  const world = swarm();
  create(world, publishing(22));
  const stored = world.store.node('n2')?.description as NodeDescription;
  const { wireguardKey: _, ...own } = stored;
  expect(descriptionFrom({ ...own, sparedPorts: ['tcp/22'] })).toBeDefined();
  expect(descriptionFrom({ ...own, sparedPorts: ['<b>'] })).toBeUndefined();
  world.apply([patchNode('n2', { description: { ...own, sparedPorts: ['tcp/22', 'tcp/9'] } })]);
  expect(portProblems(world.store)).toMatchObject([
    {
      kind: 'port-in-use',
      name: 'git',
      what: expect.stringContaining(`22/tcp of ${own.hostname}`),
    },
  ]);
});
