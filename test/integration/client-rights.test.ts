// Programs on the bus: what each may do and hear, what it asks for in parts, and the actors that it runs.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { assign, setup } from 'xstate';
import { type ActorView, Swarm } from '../../sdk/mod.ts';
import { letIn as letClientIn, Programs } from '../support/bus-clients.ts';
import type { Daemon } from '../support/daemon.ts';
import { type CommandResult, until } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';

let manager: OneManager;
let programs: Programs;
let dir: string;
let daemon: Daemon;
let admin: Swarm;

const natswarm = (...args: string[]): Promise<CommandResult> => daemon.natswarm({}, ...args);
const letIn = (name: string, ...rights: string[]): Promise<Swarm> =>
  programs.letIn(name, ...rights);
const spec = (Name: string, Replicas: number) => ({
  Name,
  TaskTemplate: { ContainerSpec: { Image: 'none' } },
  Mode: { Replicated: { Replicas } },
});

beforeAll(async () => {
  manager = await startManager('client-rights');
  ({ daemon, dir } = manager);
  programs = new Programs(manager);
  admin = await letIn('admin', 'admin');
});
afterAll(async () => {
  await programs?.close();
  await manager?.stop();
});

test('a figure is taken only from a client with the right, as a number, and for a service that scales by it', async () => {
  const meter = await letIn('meter', 'service.load:queue', 'service.load:fixed', 'read');
  const Labels = { 'natswarm.scale.max': '2', 'natswarm.scale.target': '10' };
  for (const name of ['queue', 'other'])
    await admin.request('service.create', { spec: { ...spec(name, 0), Labels } });
  await admin.request('service.create', { spec: spec('fixed', 0) });
  const before = await admin.service('queue').get();
  await meter.service('queue').sendLoad(2.5);
  expect(await admin.service('queue').get()).toMatchObject({ Version: before['Version'] });
  const refusal = (id: string, load: unknown) =>
    meter.request('service.load', { id, load }).catch((error: unknown) => error);
  expect(await refusal('other', 1)).toMatchObject({ code: 'PermissionDenied' });
  expect(await refusal('fixed', 1)).toMatchObject({
    message: expect.stringContaining('set the labels natswarm.scale.target'),
  });
  for (const load of [-1, '5', null, [1], undefined])
    expect(await refusal('queue', load)).toMatchObject({ code: 'InvalidArgument' });
  await meter.close();
  for (const name of ['queue', 'other', 'fixed']) await admin.service(name).remove();
});

test('a client has the rights that it was given by name, and is shown with them', async () => {
  const scaler = await letIn('scaler', 'service.scale:web', 'events:task');
  const denied = { code: 'PermissionDenied' };
  for (const name of ['web', 'web2'])
    await admin.request('service.create', { spec: spec(name, 0) });
  await scaler.service('web').scale(1);
  await expect(scaler.service('web2').scale(1)).rejects.toMatchObject(denied);
  await expect(scaler.service('web').patch({ Labels: {} })).rejects.toMatchObject(denied);
  for await (const { type } of scaler.events({ after: 0 })) {
    expect(type).toMatch(/^natswarm\.task\./);
    break;
  }
  const [shown] = JSON.parse((await natswarm('client', 'inspect', 'scaler')).stdout);
  expect(shown).toMatchObject({
    Spec: { Name: 'scaler', Allow: ['service.scale:web', 'events:task'] },
    Events: ['natswarm.v1.event.task.*.*.*'],
  });
  const context = JSON.parse(await readFile(join(dir, 'scaler', 'nats.json'), 'utf8'));
  expect(context).toMatchObject({
    url: expect.stringMatching(/^tls:\/\/swarm-manager:\d+$/),
    key: join(dir, 'scaler', 'key.pem'),
    inbox_prefix: `_INBOX_${shown.ID}`,
  });
  const wrong = await natswarm('client', 'create', 'x', join(dir, 'x'), '--allow', 'service.dance');
  expect(wrong).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('unknown right "service.dance"'),
  });
  await scaler.close();
  for (const name of ['web', 'web2']) await admin.service(name).remove();
});

test('client create warns that changing one service is root on the nodes', async () => {
  const create = (name: string, right: string): Promise<CommandResult> =>
    natswarm('client', 'create', name, join(dir, name), '--allow', 'read', right);
  expect(await create('wide', 'service:web')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/with service:web, .* root on every node/),
  });
  expect(await create('narrow', 'service.scale:web')).toMatchObject({ code: 0, stderr: '' });
});

test('a list comes in parts, and with the fields that are wanted', async () => {
  const names = ['a', 'b', 'c', 'd', 'e'];
  for (const name of names)
    await admin.request('service.create', { spec: spec(`part-${name}`, 0) });
  const found: string[] = [];
  let next: string | undefined;
  let parts = 0;
  do {
    const asked = {
      filters: { name: ['part-'] },
      limit: 2,
      fields: ['Spec'],
      ...(next && { next }),
    };
    const answer = await admin.ask('service.list', asked);
    const services = answer.result as readonly {
      readonly ID: string;
      readonly Spec: { readonly Name: string };
    }[];
    expect(services.map((service) => Object.keys(service))).toEqual(
      services.map(() => ['ID', 'Spec']),
    );
    found.push(...services.map(({ Spec }) => Spec.Name));
    ({ next } = answer);
    parts += 1;
  } while (next !== undefined);
  expect(parts).toBe(3);
  expect(found.toSorted()).toEqual(names.map((name) => `part-${name}`));
  expect((await admin.list('service', { name: ['part-'] }, ['Version'])).items).toHaveLength(5);
  for (const name of names) await admin.service(`part-${name}`).remove();
});

/** Counts, and fails when it is told to. */
const counter = setup({
  types: { context: {} as { n: number }, input: {} as { from: number } },
  actions: {
    fail: () => {
      throw new Error('as it was told');
    },
  },
}).createMachine({
  context: ({ input }) => ({ n: input.from }),
  initial: 'open',
  states: {
    open: {
      on: {
        add: { actions: assign({ n: ({ context }) => context.n + 1 }) },
        close: 'closed',
        fail: { actions: 'fail' },
      },
    },
    closed: {},
  },
});

test('an actor of one program is run under supervision, and reached by another one with the right to it', async () => {
  const owner = await letIn('shop.counter', 'read');
  const other = await letIn('cashier', 'actors');
  const failures: string[] = [];
  await owner.run('till', counter, {
    input: () => ({ from: 5 }),
    show: ({ context }) => context,
    onFailure: (error) => failures.push(String(error)),
  });
  const till = other.actor('shop.counter/till');
  const end = new AbortController();
  const seen: ActorView[] = [];
  const following = (async () => {
    for await (const view of till.follow(end.signal)) seen.push(view);
  })();
  await until(() => seen.length > 0, 20_000, 'the first view');
  await till.send({ type: 'add' });
  expect(await till.view()).toEqual({ status: 'active', value: 'open', shown: { n: 6 } });

  await till.send({ type: 'fail' });
  const isBack = async (): Promise<boolean> =>
    (await till.view().catch(() => undefined))?.status === 'active';
  await until(isBack, 20_000, 'the next incarnation');
  expect(await till.view()).toMatchObject({ shown: { n: 5 } });
  expect(failures).toEqual(['Error: as it was told']);
  const tree = await natswarm('tree', '--cluster');
  expect(tree.stdout).toMatch(
    /program shop\.counter\n.*\n *till +open +\d+s +1 +- +as it was told/,
  );

  await till.send({ type: 'close' });
  await until(() => seen.at(-1)?.value === 'closed', 20_000, 'the last view');
  end.abort();
  await following;
  await expect(other.actor('shop.counter/none').view()).rejects.toMatchObject({ code: 'NotFound' });
  await expect(owner.actor('cashier/any').view()).rejects.toMatchObject({
    code: 'PermissionDenied',
  });
  await owner.stop('till');
  await expect(till.view()).rejects.toMatchObject({ code: 'NotFound' });
  await Promise.all([owner.close(), other.close()]);
});

test('what an actor is to know again is there when it has failed, and when its program runs anew', async () => {
  const options = {
    input: (kept?: object) => ({ from: (kept as { readonly n: number } | undefined)?.n ?? 1 }),
    keep: ({ context }: { readonly context: { readonly n: number } }) => ({ n: context.n }),
    show: ({ context }: { readonly context: { readonly n: number } }) => context,
  };
  const dirOfKeeper = await letClientIn(daemon.socket, dir, 'keeper', 'actors');
  const first = await Swarm.connect(dirOfKeeper);
  await first.run('till', counter, options);
  const till = admin.actor('keeper/till');
  for (let n = 0; n < 4; n++) await till.send({ type: 'add' });
  await till.send({ type: 'fail' });
  const shown = async (): Promise<unknown> => (await till.view().catch(() => undefined))?.shown;
  await until(async () => (await shown()) !== undefined, 20_000, 'the next incarnation');
  expect(await shown()).toEqual({ n: 5 });
  await first.close();
  const second = await Swarm.connect(dirOfKeeper);
  await second.run('till', counter, options);
  expect(await shown()).toEqual({ n: 5 });
  await second.close();
});
