// The operations of a real manager, through the typed clients of the SDK and the CLI. Each response must match its published schema.

import { mkdtemp, rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import * as v from 'valibot';
import { socketHost } from '../../client/daemon-request.ts';
import { Client } from '../../client/client.ts';
import {
  type BusOperation,
  type Call,
  definitionOf,
  type HttpOperation,
  type OperationName,
} from '../../domain/interface/operations/mod.ts';
import { identitiesOf } from '../../domain/interface/operations/stack.ts';
import type { Swarm } from '../../sdk/mod.ts';
import { letIn, Programs } from '../support/bus-clients.ts';
import { loadImages, run, SLEEP, until, WEB_1, WEB_2 } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';
import { releasedProgram } from '../support/released-program.ts';
import { latestRelease } from '../support/releases.ts';

let manager: OneManager;
let programs: Programs;
let runDir: string;
let admin: Swarm;
let bus: Call<BusOperation>;
let http: Call<HttpOperation>;

const checked =
  <Names extends OperationName>(call: Call<Names>): Call<Names> =>
  async (name, request) => {
    const response = await call(name, request);
    const { issues = [] } = v.safeParse(definitionOf(name).response, response);
    expect([name, issues.map((issue) => `${v.getDotPath(issue)}: ${issue.message}`)]).toEqual([
      name,
      [],
    ]);
    return response;
  };

beforeAll(async () => {
  // secrets need a run directory in memory
  runDir = await mkdtemp('/dev/shm/natswarm-');
  manager = await startManager('operations', { netns: '', runDir });
  programs = new Programs(manager);
  admin = await programs.letIn('admin', 'admin');
  bus = checked<BusOperation>((name, request) => admin.request(name, request) as never);
  http = checked(new Client(socketHost(manager.daemon.socket)).call);
  await loadImages(manager.engine);
  await bus('secret.create', { spec: { Name: 'key', Data: btoa('one') } });
  const flags =
    '--detach --no-resolve-image --name=web --secret=key --stop-grace-period=0s --mount=src=data,dst=/data';
  await manager.daemon.mustDocker('service', 'create', ...flags.split(' '), SLEEP);
});
afterAll(async () => {
  await programs?.close();
  await manager?.stop();
  await rm(runDir, { recursive: true, force: true });
});

const secretInTask = async (): Promise<string> => {
  const id = await manager.engine.mustDocker('ps', '--quiet', '--latest', '--filter=name=web');
  return (await manager.engine.docker('exec', id, 'cat', '/run/secrets/key')).stdout;
};
const untilSecretIs = (text: string): Promise<unknown> =>
  until(async () => (await secretInTask()) === text, 10_000, `the secret "${text}" in the task`);

test('a client with only secret.rotate replaces a secret, and the task gets it', async () => {
  await untilSecretIs('one');
  const rotator = await programs.letIn('rotator', 'secret.rotate');
  const request = { spec: { Name: 'key', Data: btoa('two') }, idempotencyKey: 'first' };
  expect(await rotator.request('secret.rotate', request)).toMatchObject({ Services: ['web'] });
  await untilSecretIs('two');
  const { ID } = await http('secret.rotate', {
    spec: { Name: 'key', Data: btoa('three') },
    noRoll: true,
  });
  // a late repetition does not bring the old value back
  await rotator.request('secret.rotate', request);
  expect(await bus('secret.get', { id: 'key' })).toMatchObject({ ID });
  await expect(rotator.call('config.rotate', { spec: {} })).rejects.toMatchObject({
    code: 'PermissionDenied',
  });
});

test('rebalance and image push work on the bus and over HTTP, and older permissions do not include them', async () => {
  for (const call of [bus, http] as Call<'service.rebalance' | 'image.push'>[]) {
    expect(await call('service.rebalance', { services: ['web'], dryRun: true })).toEqual({
      Moves: [],
      Refused: [],
    });
    expect(await call('image.push', { image: SLEEP })).toMatchObject([{ State: 'here' }]);
  }
  expect(await admin.pushImage(SLEEP)).toMatchObject([{ State: 'here', Percent: 100 }]);
  await expect(admin.pushImage('absent:1')).rejects.toMatchObject({ code: 'NotFound' });
  for (const name of ['MyApp:1', `sha256:${'a'.repeat(64)}`])
    await expect(admin.pushImage(name)).rejects.toMatchObject({ code: 'InvalidArgument' });
  const older = await programs.letIn('older', 'services', 'secret.update', 'secret.create');
  const denied = { code: 'PermissionDenied' };
  await expect(older.call('service.rebalance', {})).rejects.toMatchObject(denied);
  await expect(older.call('secret.rotate', { spec: {} })).rejects.toMatchObject(denied);
  await expect(older.pushImage(SLEEP)).rejects.toMatchObject(denied);
  for (const name of ['client.create', 'image.prune', '__proto__'])
    await expect(admin.request(name)).rejects.toMatchObject({ code: 'Unimplemented' });
});

test('the proxy’s state is for administrators', async () => {
  const state = { Enabled: false, Account: { State: 'unknown' }, Outdated: [] };
  expect([await bus('proxy.get', {}), await http('proxy.get', {})]).toEqual([state, state]);
  const reader = await programs.letIn('viewer', 'read');
  await expect(reader.proxy().get()).rejects.toMatchObject({ code: 'PermissionDenied' });
});

test('readers see the status of recovery, and only administrators get its key', async () => {
  const settings = `RESTIC_REPOSITORY=${runDir}/backups\nRESTIC_PASSWORD=x`;
  await bus('secret.create', { spec: { Name: 'restic', Data: btoa(settings) } });
  await bus('recovery.enable', { secret: 'restic', schedule: '@daily' });
  const { stateKey } = JSON.parse((await bus('recovery.export', {})).File) as { stateKey: string };
  expect((await http('recovery.export', {})).File).toContain(stateKey);
  for (const name of ['recovery.backup', 'recovery.images'] as const) await bus(name, {});
  const reader = await programs.letIn('auditor', 'read');
  const shown = [
    await reader.call('recovery.status', {}),
    await http('recovery.status', {}),
    await bus('recovery.progress', {}),
  ];
  expect(shown[0]).toMatchObject({ Enabled: true, Settings: { Schedule: '@daily' } });
  expect(JSON.stringify(shown)).not.toContain(stateKey);
  await expect(reader.call('recovery.export', {})).rejects.toMatchObject({
    code: 'PermissionDenied',
  });
  await expect(bus('recovery.finish', { nodes: [] })).rejects.toThrow('was not restored');
  await expect(admin.volume('absent').verify()).rejects.toMatchObject({ code: 'NotFound' });
  await http('recovery.disable', {});
  expect(await bus('recovery.status', {})).toMatchObject({ Enabled: false });
});

test('readers see alerts and disks; only administrators change targets and empty nodes', async () => {
  await bus('secret.create', { spec: { Name: 'url', Data: btoa('http://127.0.0.1:1/hunter2') } });
  await bus('alert.add', { id: 'ops', secret: 'url', type: 'slack' });
  await http('alert.test', { id: 'ops' });
  await http('alert.silence', { seconds: 60 });
  const reader = await programs.letIn('watcher', 'read');
  const error = async () => (await reader.call('alert.list', {})).Targets[0]?.Test?.Error;
  await until(async () => (await error()) !== undefined, 10_000, 'the result of the test');
  expect(JSON.stringify(await http('alert.list', {}))).not.toContain('hunter2');
  const disks = [await reader.call('node.disks', {}), await http('node.disks', {})];
  expect(disks.flat().map(({ Disk }) => Number(Disk?.Free) > 0)).toEqual([true, true]);
  const id = String(disks[0]?.[0]?.NodeID);
  expect(await bus('encryption.check', { node: id })).toEqual({ Problems: [] });
  expect(await http('encryption.check', {})).toEqual({ Problems: [] });
  expect(await bus('encryption.set', {})).toEqual({ Changed: false });
  await expect(reader.call('encryption.set', { off: true })).rejects.toMatchObject({
    code: 'PermissionDenied',
  });
  expect(await reader.call('encryption.status', {})).toMatchObject({ Encrypted: true });
  expect(await http('encryption.set', { off: true })).toEqual({ Changed: true });
  expect(await http('encryption.status', {})).toMatchObject({ Encrypted: false });
  expect(await bus('node.dependents', { id })).toMatchObject({ Volumes: ['data'] });
  await expect(http('node.evacuate', { id })).rejects.toThrow('pause it first');
  await expect(http('node.abandon', { id })).rejects.toThrow('pause it first');
  for (const [name, request] of [
    ['alert.add', { id: 'a', secret: 'url' }],
    ['alert.remove', { id: 'ops' }],
    ['alert.test', { id: 'ops' }],
    ['alert.silence', { seconds: 1 }],
    ['node.dependents', { id }],
    ['node.abandon', { id }],
    ['node.evacuate', { id }],
  ] as const)
    await expect(reader.request(name, request)).rejects.toMatchObject({ code: 'PermissionDenied' });
  for (const [name, request] of [
    ['alert.add', { id: 'a\r\nBcc: x', secret: 'url', type: 'slack' }],
    ['alert.add', { id: 'a', secret: 'key' }],
    ['alert.add', { id: 'a', secret: 'url', type: '__proto__' }],
    ['alert.silence', { seconds: 1e9 }],
    ['alert.silence', { seconds: -1 }],
  ] as const)
    await expect(admin.request(name, request)).rejects.toMatchObject({ code: 'InvalidArgument' });
  await bus('alert.remove', { id: 'ops' });
});

test('a client that is limited to a stack claims no path of another’s domain', async () => {
  // the proxy has no node, and its CA no listener
  const settings = { directory: 'https://127.0.0.1:1/', constraints: ['node.id==none'] };
  // The daemon shares this machine's network, where port 80 may be in use. No machine has this address, so nothing is taken over.
  const publishLabels = ['natswarm.publish.bind=203.0.113.80', 'natswarm.publish.take-over=true'];
  await bus('proxy.enable', { email: 'ops@shop.example', publishLabels, ...settings });
  const spec = (stack: string, path: string) => ({
    Name: `${stack}_web`,
    Labels: {
      'com.docker.stack.namespace': stack,
      'natswarm.http.host': 'shop.example',
      'natswarm.http.path': path,
    },
    Mode: { Replicated: { Replicas: 0 } },
    TaskTemplate: { ContainerSpec: { Image: SLEEP } },
  });
  await bus('service.create', { spec: spec('shop', '/') });
  const limited = await programs.letIn('blog', 'stack:blog');
  await expect(limited.call('service.create', { spec: spec('blog', '/login') })).rejects.toThrow(
    'may not claim shop.example/login',
  );
  expect(await http('proxy.list', {})).toMatchObject([{ Routes: [{ Service: 'shop_web' }] }]);
});

test('unknown fields are warned about or refused, on the bus and over HTTP', async () => {
  const warning = 'the unknown field "why" was ignored';
  expect(await admin.ask('service.scale', { id: 'web', replicas: 1, why: 1 })).toMatchObject({
    result: { Warnings: [warning] },
    warnings: [warning],
  });
  const read = await admin.ask('volume.get', { id: 'data', why: 1 });
  expect(read).toMatchObject({ result: { Warnings: [] }, warnings: [warning] });
  await expect(admin.request('service.rebalance', { why: 1 })).rejects.toThrow(
    'has no field "why"',
  );

  const post = (path: string, body: object) =>
    manager.daemon.api('POST', `/natswarm/${path}`, body);
  expect(await post('rebalance', { DryRun: true, why: 1 })).toMatchObject({
    status: 200,
    body: { Warnings: [warning] },
  });
  const hostile = await post('images/prune', { DryRun: true, 'a\r\nX-Injected: 1 ☃': 1 });
  expect(hostile.status).toBe(200);
  expect(hostile.headers['warning']).toMatch(/^299 natswarm "the unknown field .*X-Injected/);
  expect(hostile.headers['x-injected']).toBeUndefined();
  expect(await post('images/prune', { dryrun: true })).toMatchObject({ status: 400 });
  expect(await post('images/prune', ['h2'])).toMatchObject({ status: 400 });
  expect(await post('images/prune?DryRun=true', {})).toMatchObject({ status: 400 });
});

test('the SDK of the last release works with today’s manager', async () => {
  const version = latestRelease;
  const { daemon, dir } = manager;
  const client = await letIn(daemon.socket, dir, `of-${version}`, 'service:web');
  const natswarm = [process.execPath, releasedProgram(version, dir)];
  const patch = `patch={"Labels":{"by":"${version}"}}`;
  expect(await run([...natswarm, 'send', client, 'service.patch', 'id=web', patch])).toMatchObject({
    code: 0,
    stderr: '',
  });
  expect(await run([...natswarm, 'watch', client, 'web'])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('1'),
  });
  expect(await bus('service.get', { id: 'web' })).toMatchObject({
    Spec: { Labels: { by: version } },
  });
});

test('a client with only container.run runs a command, and the run is removed', async () => {
  const runner = await programs.letIn('runner', 'container.run');
  expect(await runner.runCommand('web', ['sh', '-c', 'ls /run/secrets; exit 3'])).toMatchObject({
    outcome: 'failed',
    exitCode: 3,
    logs: [{ text: 'key' }],
  });
  const stop = new AbortController();
  const onLog = (): void => stop.abort();
  const endless = ['sh', '-c', 'echo up; sleep 600'];
  await expect(runner.runCommand('web', endless, { onLog, signal: stop.signal })).rejects.toThrow();
  expect(await manager.daemon.mustDocker('service', 'ls')).not.toContain('-run-');
  for (const call of [bus, http]) {
    const { ID: id } = await call('container.run', { id: 'web', command: ['true'], attach: true });
    const isReady = async () => (await call('container.attend', { id })).State === 'ready';
    await until(isReady, 10_000, 'the container');
    await call('container.remove', { id });
    await expect(call('container.remove', { id: 'web' })).rejects.toThrow('not found');
    await expect(call('container.attend', { id: '__proto__' })).rejects.toThrow('not found');
  }
});

test('the merged logs, which keys can read, leave out the output of a run', async () => {
  const command = ['sh', '-c', 'echo MARKER; sleep 600'];
  const { ID: id } = await bus('container.run', { id: 'web', command });
  const hasOutput = async () => (await bus('service.logs', { id })).lines.length > 0;
  await until(hasOutput, 20_000, 'the output');
  const { code, stdout } = await manager.daemon.natswarm({}, 'logs', id);
  expect([code, stdout]).toEqual([0, '']);
  await bus('container.remove', { id });
});

test('older permissions do not include runs', async () => {
  const { ID: id } = await bus('container.run', { id: 'web', command: ['true'], attach: true });
  const other = await programs.letIn('other', 'services', 'service:web', 'service.run');
  const denied = { code: 'PermissionDenied' };
  await expect(other.runCommand('web', ['true'])).rejects.toMatchObject(denied);
  await expect(other.call('container.attend', { id, start: true })).rejects.toMatchObject(denied);
  await expect(other.call('container.remove', { id })).rejects.toMatchObject(denied);
  await bus('container.remove', { id });
});

test('only administrators remove a stack, on the bus and over HTTP, and the SDK deletes the listed volume', async () => {
  const label = 'com.docker.stack.namespace=pr';
  const flags = `--detach --no-resolve-image --name=pr_db --label=${label} --stop-grace-period=0s --mount=src=pr_data,dst=/data,volume-label=${label}`;
  await manager.daemon.mustDocker('service', 'create', ...flags.split(' '), SLEEP);
  const dryRun = { id: 'pr', volumes: true, dryRun: true };
  await until(async () => (await bus('stack.remove', dryRun)).Copies.length > 0, 10_000, 'pr_data');
  expect(await http('stack.remove', dryRun)).toMatchObject({
    Removed: [{ Kind: 'service', Name: 'pr_db' }],
    Copies: [{ Name: 'pr_data' }],
  });
  const developer = await programs.letIn('developer', 'read', 'services');
  await expect(developer.stack('pr').remove()).rejects.toMatchObject({ code: 'PermissionDenied' });
  for (const request of [{ volumes: true }, { volume: true }, { copies: [{ name: 'pr_data' }] }])
    await expect(admin.request('stack.remove', { id: 'pr', ...request })).rejects.toMatchObject({
      code: 'InvalidArgument',
    });

  const stack = admin.stack('pr');
  const plan = await stack.planRemoval({ volumes: true });
  const copies = identitiesOf(await stack.remove({ volumes: true, plan }));
  await until(async () => (await stack.cleanup()).length === 0, 20_000, 'the cleanup');
  const foreign = { name: '../..', node: 'nowhere', dataId: 'x' };
  for (const call of [bus, http] as Call<'stack.cleanup'>[])
    expect(await call('stack.cleanup', { id: 'pr', copies: [...copies, foreign] })).toEqual({
      Pending: [],
      Copies: ['deleted', 'unknown'],
    });
});

test('a client with ship:store promotes, restarts and rolls back, and reads only its stacks', async () => {
  const deploy = (stack: string, Image: string): Promise<unknown> => {
    const TaskTemplate = { ContainerSpec: { Image, Env: ['TOKEN=MARKER'], StopGracePeriod: 0 } };
    const quick = { Monitor: 1e6 };
    const Labels = { 'natswarm.ship': 'true', 'natswarm.client.allow': 'events:node' };
    const spec = {
      Name: `${stack}_app`,
      Labels,
      TaskTemplate,
      UpdateConfig: quick,
      RollbackConfig: quick,
    };
    return admin.stack(stack).deploy({ services: [{ spec }], commit: `of-${stack}` });
  };
  await Promise.all([deploy('store', WEB_1), deploy('staging', WEB_2)]);
  const key = await programs.letIn('key', 'ship:store', 'view:staging');
  const store = key.stack('store');
  const events = admin.events({ types: ['natswarm.release.succeeded'] });
  const event = events.next();
  expect(await store.ship({ from: 'staging' })).toMatchObject({ Images: { store_app: WEB_2 } });
  expect((await event).value?.data).toMatchObject({ author: 'client key', commit: 'of-staging' });
  await events.return();
  expect(await store.restart()).toMatchObject({ Number: 2, Outcome: 'succeeded' });
  expect(await store.rollbackImages()).toMatchObject({ Images: { store_app: WEB_1 } });
  for (const status of [await store.status(), await http('stack.status', { id: 'store' })]) {
    expect(status).toMatchObject({ Commit: 'of-store', Current: 3 });
    expect(JSON.stringify(status)).not.toContain('MARKER');
  }
  await key.call('service.logs', { id: 'staging_app' });

  const [ofStaging] = (await bus('stack.status', { id: 'staging' })).Releases;
  const refused = [
    ['PermissionDenied', 'stack.restart', { id: 'staging' }],
    ['PermissionDenied', 'stack.status', { id: 'blog' }],
    ['PermissionDenied', 'service.logs', { id: 'web' }],
    ['PermissionDenied', 'service.get', { id: 'store_app' }],
    ['PermissionDenied', 'release.rollback', { id: 'store' }],
    ['NotFound', 'stack.status', { id: 'store', release: ofStaging?.ID }],
    ['InvalidArgument', 'stack.ship', { id: 'store', images: [{ image: WEB_2 }], resolved: {} }],
    ['InvalidArgument', 'stack.restart', { id: 'store', replace: true }],
  ] as const;
  for (const [code, name, request] of refused)
    await expect(key.request(name, request)).rejects.toMatchObject({ code });
  await Promise.all(['store', 'staging'].map((stack) => admin.stack(stack).remove()));
}, 120_000);

test('the route of SSH keys serves only keys, and only their operations', async () => {
  const publicKey = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`;
  const { ID } = await http('client.create-key', { name: 'ssh', allow: ['view:shop'], publicKey });
  const send = async (id: string, body: object): Promise<number> =>
    (await manager.daemon.api('POST', `/natswarm/keys/${id}`, body)).status;
  const status = { operation: 'stack.status', request: { id: 'shop' } };
  expect(await send(ID, status)).toBe(200);
  for (const id of ['ssh', (await http('client.get', { id: 'admin' })).ID])
    expect(await send(id, status)).toBe(403);
  for (const operation of ['stack.restart', 'service.list', 'client.renew', '__proto__', undefined])
    expect(await send(ID, { ...status, operation })).toBe(403);
  await expect(http('client.certify', { id: ID, request: 'x' })).rejects.toThrow(
    'has no certificate',
  );
  await http('client.remove', { id: ID });
  expect(await send(ID, status)).toBe(403);
});

test('the other responses match their schemas', async () => {
  const id = 'web';
  for (const noun of ['service', 'task', 'node', 'secret', 'volume'] as const) {
    const [first] = await bus(`${noun}.list`, {});
    await bus(`${noun}.get`, { id: String(first?.ID) });
  }
  const { Id } = await bus('network.create', { spec: { Name: 'back' } });
  await bus('network.get', { id: Id });
  await bus('network.list', {});
  await bus('network.remove', { id: Id });
  await bus('service.logs', { id });
  await bus('service.patch', { id, patch: { Labels: { a: 'b' } } });
  await http('service.rollback', { id });
  await http('service.patch', { id, patch: { Labels: { a: 'c' } } });
  expect(await http('service.status', { id })).toMatchObject({ Name: 'web' });
  for (const call of [bus, http]) {
    const { Services } = await call('service.health', { service: id, isRollback: true });
    expect(Services).toMatchObject([{ ID: (await bus('service.get', { id })).ID, Name: 'web' }]);
    await expect(call('service.health', { service: '../x' })).rejects.toThrow('not found');
    await expect(call('service.health', { release: '__proto__' })).rejects.toThrow('not found');
  }
  const job = await bus('service.run', {
    spec: { Name: 'once', TaskTemplate: { ContainerSpec: { Image: SLEEP } } },
    timeoutMs: 1,
  });
  expect(await bus('service.wait', { id: job.ID, waitMs: 5_000 })).toHaveProperty('Result');
  const { Spec: ofJob } = await bus('service.get', { id: job.ID });
  const Labels = { 'natswarm.job.parameters': '' };
  const template = await bus('service.create', {
    spec: { ...(ofJob as object), Name: 'template', Labels },
  });
  const dispatched = await bus('service.dispatch', { id: 'template', key: '1' });
  expect(await bus('service.cancel', { id: 'template', key: '1' })).toEqual(dispatched);
  for (const { ID } of [job, template, dispatched]) await bus('service.remove', { id: ID });
  const { Spec, Version } = await bus('service.get', { id });
  await bus('service.update', {
    id,
    spec: Spec as object,
    version: Version.Index,
  });
  expect(await http('volume.placement', { services: [Spec as object] })).toHaveLength(1);
  expect(await http('node.port-defaults', {})).not.toHaveProperty('NewNetworks');
  await http('volume.seed', { id: 'data', files: ['t1'] });
  expect(await http('volume.survey', { names: ['data', 'dtaa', '../..'] })).toEqual([
    { ID: 'data', Absent: false, Seed: ['t1'] },
    { ID: 'dtaa', Absent: true },
    { ID: '../..', Absent: false },
  ]);
  for (const name of [
    'client.self',
    'client.renew',
    'event.missed',
    'proxy.list',
    'registry.list',
  ] as const)
    await bus(name, {});
  for (const name of ['client.list', 'image.list', 'volume.notices', 'volume.list'] as const)
    await http(name, {});
  await http('client.get', { id: 'admin' });
  await bus('actor.keep', { id, state: { constructor: 1 } });
  expect(await bus('actor.kept', { id })).toEqual({ constructor: 1 });
  await bus('service.remove', { id });
});
