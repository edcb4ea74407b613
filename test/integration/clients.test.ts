// Programs that use the swarm over its bus: through the SDK, and with a NATS client alone.

import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Ajv } from 'ajv';
import { createActor, waitFor } from 'xstate';
import { type ChangeEvent, type Swarm, serviceActor } from '../../sdk/mod.ts';
import { connectPlain, Programs } from '../support/bus-clients.ts';
import { builtEntry, type Daemon } from '../support/daemon.ts';
import { type CommandResult, loadImages, run, SLEEP, until } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';

let manager: OneManager;
let programs: Programs;
let dir: string;
let daemon: Daemon;
let admin: Swarm;

const natswarm = (...args: string[]): Promise<CommandResult> => daemon.natswarm({}, ...args);
/** What asks over the bus, and no daemon. */
const byBus = (...args: string[]): Promise<CommandResult> =>
  run([process.execPath, builtEntry, ...args]);
const letIn = (name: string, ...rights: string[]): Promise<Swarm> =>
  programs.letIn(name, ...rights);
const spec = (Name: string, Replicas = 1, Labels = {}) => ({
  Name,
  Labels,
  TaskTemplate: { ContainerSpec: { Image: SLEEP, StopGracePeriod: 1e8 } },
  Mode: { Replicated: { Replicas } },
});

beforeAll(async () => {
  manager = await startManager('clients');
  ({ daemon, dir } = manager);
  await loadImages(manager.engine);
  programs = new Programs(manager);
  admin = await letIn('admin', 'admin');
});
afterAll(async () => {
  await programs?.close();
  await manager?.stop();
});

test('a program makes a service, changes it, and hears all that becomes of its tasks', async () => {
  const { index } = await admin.list('service');
  const end = new AbortController();
  const heard: ChangeEvent[] = [];
  const listening = (async () => {
    for await (const event of admin.events({ after: index, signal: end.signal })) heard.push(event);
  })();
  await admin.request('service.create', { spec: spec('web') });
  const web = admin.service('web');
  await web.scale(2);
  await web.patch({ Labels: { a: 'b' } });
  expect(await web.get()).toMatchObject({
    Spec: { Labels: { a: 'b' }, Mode: { Replicated: { Replicas: 2 } } },
  });
  const types = (): readonly string[] => heard.map(({ type }) => type);
  const runs = (): boolean =>
    types().filter((type) => type === 'natswarm.task.running').length === 2;
  await until(runs, 30_000, 'two running tasks');
  await web.remove();
  await until(
    () => types().filter((type) => type === 'natswarm.task.removed').length === 2,
    30_000,
    'their end',
  );
  end.abort();
  await listening;
  expect(types()[0]).toBe('natswarm.service.created');
  expect(types()).toContain('natswarm.service.removed');
  const ids = heard.map(({ id }) => id);
  expect(new Set(ids).size).toBe(ids.length);
  expect(heard.find(({ type }) => type === 'natswarm.task.running')?.data).toMatchObject({
    service: { name: 'web' },
    state: 'running',
    previousState: expect.any(String),
    image: SLEEP,
  });
  // A node tells only the newest of the steps that follow each other fast, so which ones are heard differs.
  const told = new Map<unknown, unknown>();
  for (const { type, data } of heard) {
    if (!type.startsWith('natswarm.task.')) continue;
    expect(data['previousState']).toBe(told.get(data['id']));
    told.set(data['id'], data['state']);
  }
  expect(told.size).toBe(2);

  // whoever comes late is told the same
  const late = new AbortController();
  const again: string[] = [];
  for await (const { id } of admin.events({ after: index, signal: late.signal }))
    if (again.push(id) === ids.length) break;
  expect(again).toEqual(ids);
});

test('Docker’s own events tell of tasks to those who ask for them', async () => {
  const events = (...filters: readonly string[]): Promise<string> =>
    daemon.mustDocker(
      'events',
      '--since=1h',
      '--until=0s',
      '--filter=scope=swarm',
      '--format={{.Type}} {{.Action}} {{.Actor.Attributes.name}}',
      ...filters,
    );
  await admin.request('service.create', { spec: spec('told') });
  const isTold = async (): Promise<boolean> =>
    (await events('--filter=type=task', '--filter=service=told')).includes('task running told.1');
  await until(isTold, 30_000, 'the event of the task');
  const others = await events();
  expect(others).toContain('service create told');
  expect(others).not.toContain('task ');
  await admin.service('told').scale(0);
  await admin.request('service.remove', { id: 'told' });
});

test('what the tasks of a service write, to those who may read it', async () => {
  const words = {
    Command: ['sh', '-c', 'echo one; echo two >&2; sleep 3; echo three; sleep 1000'],
  };
  const wordy = spec('wordy', 2);
  await admin.request('service.create', {
    spec: {
      ...wordy,
      TaskTemplate: { ContainerSpec: { ...wordy.TaskTemplate.ContainerSpec, ...words } },
    },
  });
  const reader = await letIn('reader', 'logs');
  const heard: string[] = [];
  for await (const { stream, text, task, node } of reader.service('wordy').logs()) {
    expect([task, node]).toEqual([
      expect.stringMatching(/^\w{25}$/),
      expect.stringMatching(/^\w{25}$/),
    ]);
    if (heard.push(`${stream} ${text}`) === 6) break;
  }
  expect(heard.toSorted()).toEqual(
    ['stderr two', 'stdout one', 'stdout three'].flatMap((line) => [line, line]),
  );
  const again: string[] = [];
  for await (const { text } of reader.service('wordy').logs({ tail: 1, isFollowing: false }))
    again.push(text);
  expect(again).toEqual(['three', 'three']);
  const looker = await letIn('looker', 'read');
  await expect(looker.service('wordy').logs().next()).rejects.toThrow(
    'it needs the permission "logs"',
  );
  await admin.service('wordy').scale(0);
  await admin.request('service.remove', { id: 'wordy' });
});

test('networks are those of the cluster', async () => {
  await admin.request('network.create', { spec: { Name: 'bus-made' } });
  const list = async (): Promise<readonly unknown[]> =>
    ((await admin.request('network.list')) as readonly { Name: string; Scope: string }[]).map(
      ({ Name, Scope }) => `${Name} ${Scope}`,
    );
  expect(await list()).toEqual(expect.arrayContaining(['bus-made swarm', 'ingress swarm']));
  expect(await list()).not.toContain('bridge local');
  expect(await admin.request('network.get', { id: 'bus-made' })).toMatchObject({
    Driver: 'overlay',
  });
  await expect(admin.request('network.remove', { id: 'bridge' })).rejects.toThrow(
    'network bridge not found',
  );
  await admin.request('network.remove', { id: 'bus-made' });
  expect(await list()).not.toContain('bus-made swarm');
});

test('a request that is sent again under its key is carried out once', async () => {
  const create = { spec: spec('once', 0), idempotencyKey: 'k' };
  const { ID } = (await admin.request('service.create', create)) as { ID: string };
  expect(await admin.request('service.create', create)).toEqual({ ID });
  const scale = (replicas: number) => ({ id: 'once', replicas, idempotencyKey: 'k' });
  await admin.request('service.scale', scale(1));
  await admin.request('service.scale', scale(0));
  expect(await admin.request('service.scale', scale(1))).toEqual({ ID });
  const { Spec } = await admin.service('once').get();
  expect(Spec).toMatchObject({ Mode: { Replicated: { Replicas: 0 } } });
  const owner = await letIn('owner', 'service:once');
  for (let time = 0; time < 2; time += 1)
    await owner.request('service.remove', { id: 'once', idempotencyKey: 'k' });
  await expect(owner.request('service.remove', { id: 'once' })).rejects.toMatchObject({
    name: 'SwarmError',
  });
  await owner.close();
});

test('a program may ask as much at once as it likes: the SDK lets no more on their way than managers take', async () => {
  const asked = Array.from({ length: 300 }, () => admin.list('node'));
  expect(await Promise.all(asked)).toHaveLength(300);
});

test('a service as an actor', async () => {
  await admin.request('service.create', { spec: spec('acted') });
  const actor = createActor(serviceActor, { input: { swarm: admin, name: 'acted' } }).start();
  await waitFor(actor, (state) => state.matches('converged'), { timeout: 30_000 });
  actor.send({ type: 'scale', replicas: 3 });
  await waitFor(actor, ({ context }) => context.view?.running === 3, { timeout: 30_000 });
  // an update that nobody has begun yet is waited for, too
  const TaskTemplate = { ContainerSpec: { Env: ['A=1'] } };
  actor.send({ type: 'patch', patch: { TaskTemplate, UpdateConfig: { Monitor: 1e8 } } });
  const updated = await waitFor(actor, (state) => state.matches('converged'), { timeout: 60_000 });
  expect(updated.context.view).toMatchObject({ running: 3, update: 'completed' });
  actor.send({ type: 'scale', replicas: -1 });
  const { context } = await waitFor(actor, (state) => state.context.error !== undefined, {
    timeout: 30_000,
  });
  expect(context.error).toMatchObject({ code: 'InvalidArgument' });
  actor.send({ type: 'remove' });
  const gone = await waitFor(actor, (state) => state.status === 'done', { timeout: 30_000 });
  expect(gone.value).toBe('gone');
});

test('who has the right to one service has no other, and is told so at once', async () => {
  await admin.request('service.create', { spec: spec('mine', 0) });
  await admin.request('service.create', {
    spec: spec('other', 0, { 'com.docker.stack.namespace': 'shop' }),
  });
  const idOfOther = (await admin.service('other').get()).ID;
  const one = await letIn('one', 'service:mine');
  const shop = await letIn('shop', 'stack:shop');
  await one.service('mine').scale(1);
  await shop.service('other').patch({ Labels: { a: 'b' } });
  const denied = {
    name: 'SwarmError',
    code: 'PermissionDenied',
    message: expect.stringContaining('it needs the permission'),
  };
  const attempts = [
    () => one.service('other').scale(1),
    () => one.service('other').get(),
    () => one.list('service'),
    () => one.list('secret'),
    () => one.request('service.list', { spec: { Name: 'mine' } }),
    () => one.request('service.create', { id: 'mine', spec: spec('new') }),
    () => one.request('service.create', { spec: { ...spec('mine'), name: 'other' } }),
    () => one.service('MINE').get(),
    () => one.service(idOfOther.slice(0, 5)).scale(1),
    () => shop.service('mine').remove(),
    () => shop.request('node.update', { id: 'self', version: 1, spec: {} }),
  ];
  for (const attempt of attempts) await expect(attempt()).rejects.toMatchObject(denied);
  const filters = { name: ['x'.repeat(2_000_000)] };
  await expect(admin.list('service', filters)).rejects.toMatchObject({ code: 'InvalidArgument' });
  await expect(one.request('service.dance')).rejects.toMatchObject({ code: 'Unimplemented' });
  expect((await natswarm('client', 'ls')).stdout).toMatch(/^one +\S+ +\S+ +service:mine$/m);
  await one.close();
  await shop.close();
  for (const name of ['mine', 'other']) await admin.service(name).remove();
});

test('without the SDK: a plain NATS client; it is cut off when it is removed', async () => {
  await (await letIn('plain', 'read')).close();
  const { id, bus } = await connectPlain(join(dir, 'plain'), { reconnect: false });
  const answer = await bus.request(`natswarm.v1.client.${id}.node.list`, '{}');
  expect(answer.json()).toMatchObject({ ok: true, result: [{ Status: { State: 'ready' } }] });
  const events = bus.subscribe('natswarm.v1.event.*.*.*.*');
  await bus.flush();
  await admin.request('service.create', { spec: spec('seen', 0) });
  for await (const message of events) {
    expect(message.subject).toBe('natswarm.v1.event.service.-.seen.created');
    expect(message.headers?.get('ce-type')).toBe('natswarm.service.created');
    expect(message.json()).toMatchObject({
      name: 'seen',
      command: 'service.create',
      by: 'client admin',
    });
    break;
  }
  expect(await natswarm('client', 'rm', 'plain')).toMatchObject({ code: 0 });
  await bus.closed();
  await admin.service('seen').remove();
});

test('tools of NATS find the managers, and how often each operation was asked for', async () => {
  await (await letIn('finder', 'read')).close();
  const { id, bus } = await connectPlain(join(dir, 'finder'));
  const ask = async (subject: string): Promise<Readonly<Record<string, unknown>>> =>
    (await bus.request(subject)).json();
  const ping = await ask('$SRV.PING');
  expect(ping).toMatchObject({ type: 'io.nats.micro.v1.ping_response', name: 'natswarm' });
  const info = await ask(`$SRV.INFO.natswarm.${String(ping['id'])}`);
  expect(info).toMatchObject({
    type: 'io.nats.micro.v1.info_response',
    id: ping['id'],
    endpoints: expect.arrayContaining([
      expect.objectContaining({ subject: 'natswarm.v1.client.*.task.list' }),
    ]),
  });
  const countOf = async (name: string): Promise<unknown> => {
    const { endpoints } = await ask('$SRV.STATS.natswarm');
    return (endpoints as readonly { name: string }[]).find((one) => one.name === name);
  };
  await bus.request(`natswarm.v1.client.${id}.task.get`, '{"id": "nothing"}');
  expect(await countOf('task-get')).toMatchObject({
    num_requests: 1,
    num_errors: 1,
    last_error: 'NotFound',
  });
  await expect(ask('$SRV.PING.other')).rejects.toThrow('timeout');
  await bus.close();
});

test('by hand: what there is to ask, a request, and waiting for a service', async () => {
  await (await letIn('hand', 'services')).close();
  const identity = join(dir, 'hand');
  const file = join(dir, 'by-hand.json');
  await writeFile(file, JSON.stringify(spec('by-hand')));
  const send = (...words: string[]) => byBus('send', identity, ...words);
  expect((await send()).stdout).toMatch(
    /^service\.scale +id replicas \[idempotencyKey\] +set the number/m,
  );
  expect((await send('service.create', `spec=@${file}`)).stdout).toContain('"ID"');
  expect(await byBus('watch', identity, 'by-hand')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/by-hand: 1\/1 tasks running\n$/),
  });
  const wrong: readonly (readonly [string[], string])[] = [
    [['service.dance'], 'unknown operation "service.dance"'],
    [['service.scale', 'id=by-hand'], 'replicas missing; fields are'],
    [['service.scale', 'id=by-hand', 'replicas=many'], '"replicas" must be JSON (integer)'],
    [['service.scale', 'id=by-hand', 'replicas=-1'], 'service.scale needs "replicas"'],
    [['service.scale', 'by-hand'], '"by-hand" is not FIELD=VALUE'],
    [['service.remove', 'id=nothing'], 'service nothing not found'],
  ];
  for (const [words, said] of wrong)
    expect(await send(...words)).toMatchObject({ code: 1, stderr: expect.stringContaining(said) });
  expect((await send('service.remove', 'id=by-hand')).code).toBe(0);
  expect(await byBus('watch', identity, 'by-hand')).toMatchObject({
    code: 1,
    stderr: 'natswarm: no such service: by-hand\n',
  });
});

test('a job is waited for by what it has done, a service by its ID, and an update that was taken back is a failure', async () => {
  await (await letIn('waiter', 'services')).close();
  const watch = (id: string): Promise<CommandResult> => byBus('watch', join(dir, 'waiter'), id);
  const Command = ['sh', '-c', 'exit 0'];
  const TaskTemplate = { ContainerSpec: { Image: SLEEP, Command } };
  const Mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } };
  const made = await admin.request('service.create', { spec: { Name: 'job', TaskTemplate, Mode } });
  expect(await watch((made as { readonly ID: string }).ID)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/: 2\/2 tasks running\n$/),
  });
  const UpdateConfig = { Monitor: 10e9, FailureAction: 'rollback' };
  await admin.request('service.create', { spec: { ...spec('back'), UpdateConfig } });
  expect((await watch('back')).code).toBe(0);
  // long enough for the program to see the update
  const fails = { Command: ['sh', '-c', 'sleep 3; exit 1'] };
  await admin.service('back').patch({ TaskTemplate: { ContainerSpec: fails } });
  expect(await watch('back')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('the update failed and was rolled back'),
  });
  for (const name of ['job', 'back']) await admin.service(name).remove();
});

test('why a client does not get in', async () => {
  await (await letIn('checked', 'read')).close();
  const identity = join(dir, 'checked');
  const check = () => byBus('client', 'check', identity);
  expect(await check()).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('checked may: read'),
  });
  await natswarm('client', 'rm', 'checked');
  expect(await check()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('natswarm client ls shows the accepted clients'),
  });
  await writeFile(join(identity, 'key.pem'), await readFile(join(dir, 'admin', 'key.pem')));
  expect((await check()).stdout).toContain('does not match the key');
  await rm(join(identity, 'client.json'));
  expect(await check()).toMatchObject({ code: 1, stdout: expect.stringContaining('client.json') });
});

test('all that was told until now is as the managers describe it', async () => {
  const { channels } = (await admin.request('api.describe')) as {
    readonly channels: Readonly<Record<string, { messages: { event?: { payload: object } } }>>;
  };
  const ajv = new Ajv({ strict: false });
  const kinds = new Set<string>();
  for (let place: object = { after: 0 }, isMore = true; isMore;) {
    const missed = (await admin.request('event.missed', place)) as {
      readonly isMore: boolean;
      readonly next: object;
      readonly events: readonly { id: string; type: string; data: object }[];
    };
    for (const { type, data } of missed.events) {
      const kind = type.split('.')[1] ?? '';
      const schema = channels[`event.${kind}`]?.messages.event?.payload ?? false;
      expect([type, ajv.validate(schema, data), ajv.errors]).toEqual([type, true, null]);
      kinds.add(kind);
    }
    ({ isMore, next: place } = missed);
  }
  expect([...kinds].toSorted()).toEqual(expect.arrayContaining(['client', 'service', 'task']));
});
