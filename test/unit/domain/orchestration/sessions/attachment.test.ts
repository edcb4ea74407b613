import { expect, test } from '@jest/globals';
import { Allocator } from '../../../../../domain/orchestration/allocator/allocator.ts';
import { attachmentFor } from '../../../../../domain/orchestration/sessions/attachment.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { tableOf } from '../../../../../domain/orchestration/network/table.ts';
import { planService } from '../../../../../domain/orchestration/planners/plan-service.ts';
import { Scheduler } from '../../../../../domain/orchestration/scheduler/schedule.ts';
import { NetworkWorld } from '../allocator/world.ts';

const names = ['db', 'store'];

test('a container gets its address, is found by its names, and is forgotten when it has ended', () => {
  const world = new NetworkWorld();
  const [node] = world.store.list('node');
  const nodeId = node?.id ?? '';
  const network = world.network('open', { Attachable: true });
  const ask = { networks: [network], names };
  const { changes, result: id } = attachmentFor(world.store, world.ctx(), nodeId, ask);
  world.apply(changes);
  expect(planService(world.store, id, world.ctx()).changes).toEqual([]);
  world.apply(new Allocator(world.store).pass(world.store, world.ctx()).changes);
  world.apply(new Scheduler(world.store).pass(world.store, world.ctx()).changes);
  expect(world.store.task(id)).toMatchObject({ status: { state: 'assigned' }, nodeId });
  const address = '10.0.1.2';
  expect(tableOf(world.store, network)).toContainEqual(
    expect.objectContaining({ kind: 'task', id, address, name: 'db', aliases: ['store'] }),
  );
  expect(planService(world.store, id, world.ctx()).changes).toEqual([]);
  const status = { state: 'complete', at: 0, message: 'gone' } as const;
  world.apply([{ op: 'patch', kind: 'task', id, fields: { status } }]);
  expect(planService(world.store, id, world.ctx()).changes).toEqual([
    { op: 'delete', kind: 'task', id },
  ]);
});

test('a container gets the address that its user has chosen, as soon as that is free', () => {
  const world = new NetworkWorld();
  const nodeId = world.store.list('node')[Symbol.iterator]().next().value?.id ?? '';
  const network = world.network('open', { Attachable: true });
  const attach = (address: string): string => {
    const ask = { networks: [network], names, addresses: [address] };
    const { changes, result } = attachmentFor(world.store, world.ctx(), nodeId, ask);
    world.apply(changes);
    world.apply(new Allocator(world.store).pass(world.store, world.ctx()).changes);
    return result;
  };
  const addressOf = (id: string) => world.store.task(id)?.addresses?.[0]?.address;
  const first = attach('10.0.1.77');
  const second = attach('10.0.1.77');
  expect([first, second, attach('')].map(addressOf)).toEqual(['10.0.1.77', undefined, '10.0.1.78']);
  expect(world.store.task(second)?.status.err).toBe(
    'the address 10.0.1.77 is in use on network open',
  );
  const status = { state: 'complete', at: 0, message: 'gone' } as const;
  world.apply([{ op: 'patch', kind: 'task', id: first, fields: { status } }]);
  world.apply(new Allocator(world.store).pass(world.store, world.ctx()).changes);
  expect(addressOf(second)).toBe('10.0.1.77');
});

test.each([
  ['10.0.2.5', 'no configured subnet or ip-range contain the IP address 10.0.2.5'],
  ['10.0.1.1', "the IP address 10.0.1.1 is the gateway's"],
  [
    '10.0',
    '* invalid IPv4 address: 10.0\n* no configured subnet or ip-range contain the IP address 10.0',
  ],
])('the address %s is refused', (address, why) => {
  const world = new NetworkWorld();
  const network = world.network('open', { Attachable: true });
  const ask = { networks: [network], names, addresses: [address] };
  expect(() => attachmentFor(world.store, world.ctx(), 'n1', ask)).toThrow(
    `invalid config for network open: invalid endpoint settings:\n${why}`,
  );
});

test('networks that are not attachable, unknown ones and too many containers are refused', () => {
  const world = new NetworkWorld();
  const closed = world.network('closed');
  const open = world.network('open', { Attachable: true });
  const attach = (networkId: string) =>
    attachmentFor(world.store, world.ctx(), 'n1', { networks: [networkId], names });
  expect(() => attach(closed)).toThrow('network closed not manually attachable');
  expect(() => attach('nope')).toThrow('network nope not found');
  for (let n = 0; n < limits.attachmentsPerNodeMax; n++) world.apply(attach(open).changes);
  expect(() => attach(open)).toThrow('which is the maximum');
});

test('on a network of the driver macvlan the engine gives the address', () => {
  const world = new NetworkWorld();
  const lan = world.network('lan', { Attachable: true, Driver: 'macvlan', Scope: 'swarm' });
  const ask = { networks: [lan], names, addresses: ['192.168.7.9'] };
  const { changes, result } = attachmentFor(world.store, world.ctx(), 'n1', ask);
  world.apply(changes);
  world.apply(new Allocator(world.store).pass(world.store, world.ctx()).changes);
  world.apply(new Scheduler(world.store).pass(world.store, world.ctx()).changes);
  expect(world.store.task(result)).toMatchObject({
    status: { state: 'assigned' },
    addresses: [],
    spec: { Networks: [{ Target: lan, Aliases: names }] },
  });
  expect(world.store.task(result)?.spec.Networks?.[0]).not.toHaveProperty('Address');
});

test.each([
  ['fd00:9::7', '10.9.0.7'],
  ['10.9.0.7 fd00:9::7', '10.9.0.7'],
])('a container that wants %s gets %s, and its counterpart', (wanted, address) => {
  expect(attachWith(wanted)).toMatchObject({ Address: address });
});

test.each([
  ['10.9.0.7 fd00:9::8', 'on network dual, fd00:9::7 belongs to 10.9.0.7: leave --ip or --ip6 out'],
  ['fd00:8::7', 'no configured subnet or ip-range contain the IP address fd00:8::7'],
  ['fd00:9::1', "the IP address 10.9.0.1 is the gateway's"],
  ['fd00:9::1:0:7', 'no configured subnet or ip-range contain the IP address'],
])('the addresses %s are refused', (wanted, text) => {
  expect(() => attachWith(wanted)).toThrow(text);
});

function attachWith(wanted: string) {
  const world = new NetworkWorld();
  const Config = [{ Subnet: '10.9.0.0/24' }, { Subnet: 'fd00:9::/64' }];
  const network = world.network('dual', { Attachable: true, IPAM: { Config } });
  const ask = { networks: [network], names, addresses: [wanted] };
  const [change] = attachmentFor(world.store, world.ctx(), 'n1', ask).changes;
  const { object } = change as { readonly object: Pick<Task, 'spec'> };
  return object.spec.Networks?.[0];
}
