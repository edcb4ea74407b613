// Durable consumers and standby actors on a real bus.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { assign, createMachine } from 'xstate';
import { type ConsumeOptions, Swarm } from '../../sdk/mod.ts';
import { connectPlain, letIn } from '../support/bus-clients.ts';
import { until } from '../support/engine.ts';
import { fullTest } from '../support/full-test.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';

let manager: OneManager;
let identity: string;
const open: { close(): Promise<void> }[] = [];

beforeAll(async () => {
  manager = await startManager('consumers');
  identity = await letIn(manager.daemon.socket, manager.dir, 'program', 'read');
});
afterAll(async () => {
  await Promise.all(open.map((one) => one.close()));
  await manager?.stop();
});

/** One more copy of the program. */
async function copy(): Promise<{ readonly swarm: Swarm; readonly warnings: readonly string[] }> {
  const warnings: string[] = [];
  const swarm = await Swarm.connect(identity, { onWarning: (text) => warnings.push(text) });
  open.push(swarm);
  return { swarm, warnings };
}

/** Its tasks are created in one record of the log, and no node runs them. */
async function create(Name: string, Replicas: number): Promise<void> {
  const Placement = { Constraints: ['node.labels.is==nowhere'] };
  const TaskTemplate = { ContainerSpec: { Image: 'none' }, Placement };
  const spec = { Name, TaskTemplate, Mode: { Replicated: { Replicas } } };
  expect((await manager.daemon.api('POST', '/services/create', spec)).status).toBe(201);
}

/** Consumes the new tasks of the service with this name. Resolves when the copy knows its role. */
async function consume(
  name: string,
  handle: (slot: unknown) => unknown,
  more: ConsumeOptions = {},
) {
  const { swarm, warnings } = await copy();
  const roles: string[] = [];
  const onRole = (role: string): unknown => roles.push(role);
  const options = { types: ['natswarm.task.pending'], services: [name], onRole, ...more } as const;
  const ended = swarm.consume(name, options, ({ data }) =>
    handle((data as Readonly<Record<string, unknown>>)['slot']),
  );
  await Promise.race([ended, until(() => roles.length > 0, 15_000, 'a role')]);
  return { swarm, warnings, roles, ended };
}

async function inspected(name: string): Promise<Record<string, unknown> | undefined> {
  const { body } = await manager.daemon.api('GET', '/natswarm/clients/program');
  const { Consumers } = body as { readonly Consumers: Record<string, unknown>[] };
  return Consumers.find(({ Name }) => Name === name);
}

test('a standby continues in the middle of a record, and repeats nothing', async () => {
  const [first, second] = [[], []] as [unknown[], unknown[]];
  const end = new AbortController();
  const holder = await consume('shared', (slot) => first.push(slot) === 3 && end.abort(), {
    signal: end.signal,
  });
  const standby = await consume('shared', (slot) => second.push(slot));
  await create('shared', 8);
  await until(() => second.length === 5, 15_000, 'the other events');
  await holder.ended;
  expect([first, second]).toEqual([
    [1, 2, 3],
    [4, 5, 6, 7, 8],
  ]);
  expect([holder.roles, standby.roles]).toEqual([['holder'], ['standby', 'holder']]);
});

test('a failing handler is retried, and the operator sees the holder, the lag and the error', async () => {
  const handled: unknown[] = [];
  let isBroken = true;
  const { warnings } = await consume('failing', (slot) => {
    if (isBroken && slot === 2) throw new Error('the ticket system is down');
    handled.push(slot);
  });
  await until(() => warnings.length > 0, 15_000, 'the check of the filter');
  await create('failing', 4);
  await until(() => warnings.length >= 4, 15_000, 'three attempts');
  expect(warnings[0]).toBe('the filter names the service failing, which does not exist yet');
  expect(warnings[2]).toMatch(/attempt 2\), and retries in 0.5 s: .*the ticket system is down$/);
  const { stdout } = await manager.daemon.natswarm({}, 'client', 'inspect', 'program');
  expect(stdout).toContain('the ticket system is down');
  expect(await inspected('failing')).toMatchObject({
    Lag: 3,
    Holder: { ID: expect.stringContaining(`/${process.pid}/`) },
  });
  isBroken = false;
  await until(async () => (await inspected('failing'))?.['Lag'] === 0, 15_000, 'no lag');
  expect(handled).toEqual([1, 2, 3, 4]);
  expect(await inspected('failing')).not.toHaveProperty('Failure');
});

/** A client without the SDK. */
async function plain(dir = identity) {
  const { id, bus } = await connectPlain(dir);
  open.push(bus);
  const ask = async (operation: string, body: object) =>
    (
      await bus.request(`natswarm.v1.client.${id}.${operation}`, JSON.stringify(body), {
        timeout: 9_000,
      })
    ).json<{
      readonly result: { readonly Held: boolean; readonly events: readonly { id: string }[] };
      readonly error?: { readonly code: string; readonly reason?: string };
      readonly index: number;
    }>();
  return ask;
}

test('a plain client consumes, and cannot acknowledge after its lease has expired', async () => {
  const ask = await plain();
  const hold = async (holder: string, leaseMs: number): Promise<boolean> => {
    const filter = { services: ['plain'], types: ['natswarm.task.pending'] };
    return (await ask('consumer.hold', { id: 'plain', holder, leaseMs, ...filter })).result.Held;
  };
  const pull = async (holder: string) =>
    (await ask('consumer.pull', { id: 'plain', holder, waitMs: 5_000 })).result.events;
  expect([await hold('a', 3_000), await hold('b', 60_000)]).toEqual([true, false]);
  await create('plain', 2);
  const events = await pull('a');
  await until(() => hold('b', 60_000), 15_000, 'the takeover');
  const ack = (holder: string) =>
    ask('consumer.ack', { id: 'plain', holder, event: events[0]?.id });
  expect((await ack('a')).error).toMatchObject({ reason: 'not-holder' });
  expect(await pull('b')).toEqual(events);
  await ack('b');
  expect(await pull('b')).toEqual(events.slice(1));
  await ask('consumer.release', { id: 'plain', holder: 'b' });
  const removed = await manager.daemon.natswarm({}, 'client', 'rm-consumer', 'program', 'plain');
  expect([removed.code, await inspected('plain')]).toEqual([0, undefined]);
});

test('malformed requests are refused, and no client reaches the consumers or events of another', async () => {
  const ask = await plain(await letIn(manager.daemon.socket, manager.dir, 'other', 'events:node'));
  const codeOf = async (operation: string, fields: object) =>
    (await ask(operation, { id: 'own', holder: 'h', ...fields })).error?.code;
  for (const fields of [
    { id: '../program/consumer/shared' },
    { holder: 'a\nb' },
    { leaseMs: 1 },
    { leaseMs: 1e12 },
    { types: [] },
    { types: 'natswarm.node.*' },
    { types: Array.from({ length: 1_000 }, () => 'natswarm.node.*') },
    { after: 1e12 },
    { types: ['natswarm.node.down'], services: ['web'] },
    { after: '1.2' },
    { after: '9.1.0' },
  ])
    expect([fields, await codeOf('consumer.hold', fields)]).toEqual([fields, 'InvalidArgument']);
  expect(await codeOf('consumer.hold', { types: ['natswarm.task.failed'] })).toBe(
    'PermissionDenied',
  );
  expect(await codeOf('consumer.ack', { id: 'shared', event: '1.1.0' })).toBe('FailedPrecondition');
  expect((await ask('consumer.remove', { id: 'shared' })).error?.code).toBe('NotFound');
  const forgotten = await ask('client.forget', { id: 'program', name: 'shared' });
  expect(forgotten.error?.code).toBe('Unimplemented');
  expect(await codeOf('consumer.hold', { services: ['shared'], after: 1 })).toBeUndefined();
  const pulled = await ask('consumer.pull', { id: 'own', holder: 'h', waitMs: 0 });
  expect(pulled.result.events.filter(({ id }) => !id.endsWith('gap'))).toEqual([]);
});

test('a filter that the permissions do not cover is refused, in a consumer and in a stream', async () => {
  const dir = await letIn(manager.daemon.socket, manager.dir, 'narrow', 'service:web');
  const swarm = await Swarm.connect(dir);
  open.push(swarm);
  const denied = { code: 'PermissionDenied' };
  for (const filter of [
    { types: ['natswarm.node.down'] },
    { services: ['db'] },
    { stacks: ['ops'] },
  ] as const) {
    await expect(swarm.consume('own', filter, () => undefined)).rejects.toMatchObject(denied);
    await expect(swarm.events(filter).next()).rejects.toMatchObject(denied);
  }
});

const counter = createMachine({
  types: {} as { context: { count: number }; input: { count: number } },
  context: ({ input }) => input,
  on: { add: { actions: assign({ count: ({ context }) => context.count + 1 }) } },
});
const counted = ({ context: { count } }: { context: { count: number } }) => ({ count });

test('of two standby actors one acts, and the other continues with its state', async () => {
  const [first, second] = [await copy(), await copy()];
  const starts: unknown[] = [];
  const input = (kept?: object) => ({ count: 0, ...kept, start: starts.push(kept) });
  for (const { swarm } of [first, second])
    await swarm.run('counter', counter, { input, keep: counted, show: counted, standby: true });
  const sender = await Swarm.connect(
    await letIn(manager.daemon.socket, manager.dir, 'sender', 'actors'),
  );
  open.push(sender);
  const remote = sender.actor('program/counter');
  for (let n = 0; n < 3; n++) await remote.send({ type: 'add' });
  await first.swarm.close();
  await until(() => starts.length === 2, 30_000, 'the standby');
  expect(starts).toEqual([undefined, { count: 3 }]);
  await remote.send({ type: 'add' });
  expect(await remote.view()).toMatchObject({ shown: { count: 4 } });
  expect([...first.warnings, ...second.warnings]).toEqual([]);
});

test('two copies that run an actor without standby are both warned', async () => {
  const copies = [await copy(), await copy()];
  for (const { swarm } of copies) await swarm.run('twin', counter, { input: () => ({ count: 0 }) });
  await until(() => copies.every(({ warnings }) => warnings.length > 0), 15_000, 'the warnings');
  for (const { warnings } of copies)
    expect(warnings).toEqual([expect.stringContaining('standby: true')]);
});

fullTest(
  'a stalled consumer is a problem until it continues, and a crash of the only manager loses no event',
  async () => {
    const { swarm } = await consume('stalled', () => undefined);
    await swarm.close();
    await create('stalled', 2);
    await manager.daemon.mustDocker('service', 'ps', 'stalled');
    await manager.daemon.kill();
    await manager.daemon.start();
    const isListed = async (): Promise<boolean> =>
      (await manager.daemon.natswarm({}, 'doctor')).stdout.includes('Consumer stalled of program');
    await until(isListed, 120_000, 'the problem');
    const slots: unknown[] = [];
    const { warnings } = await consume('stalled', (slot) => slots.push(slot));
    await until(async () => slots.length === 2 && !(await isListed()), 15_000, 'its end');
    expect([slots, warnings]).toEqual([[1, 2], []]);
  },
);
