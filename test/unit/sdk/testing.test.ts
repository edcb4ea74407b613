import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { Swarm, SwarmError } from '../../../sdk/mod.ts';
import { TestSwarm } from '../../../sdk/testing.ts';

let cluster: TestSwarm;
let swarm: Swarm;
beforeEach(async () => {
  cluster = await TestSwarm.start({ nodes: 2 });
  swarm = await cluster.connect({ name: 'admin', allow: ['admin'] });
});
afterEach(() => cluster.close());

const codeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch((error: unknown) => (error instanceof SwarmError ? error.code : error));

const create = (Name: string, more: object = {}): Promise<unknown> =>
  swarm.request('service.create', {
    spec: { Name, TaskTemplate: { ContainerSpec: { Image: 'web:1' }, ...more } },
  });

test('connections are Swarms, and concurrent ones share their client', async () => {
  const client = { name: 'twin', allow: ['read'] };
  for (const twin of await Promise.all([cluster.connect(client), cluster.connect(client)])) {
    expect(twin).toBeInstanceOf(Swarm);
    expect(await twin.call('client.self', {})).toMatchObject({ Name: 'twin', Allow: ['read'] });
  }
});

test('wrong arguments are refused', async () => {
  const calls = [
    TestSwarm.start({ nodes: 0 }),
    TestSwarm.start({ nodes: 101 }),
    cluster.connect({ name: 'a', allow: ['everything'] }),
    cluster.connect({ name: 'not a name', allow: [] }),
    cluster.failTask('web', 0),
    cluster.connect({ name: 'admin', allow: ['read'] }),
    cluster.failTask('nosuch'),
    cluster.loseNode('node-3'),
  ];
  expect(await Promise.all(calls.map(codeOf))).toEqual([
    ...Array<string>(5).fill('InvalidArgument'),
    'AlreadyExists',
    'NotFound',
    'NotFound',
  ]);
});

test('operations that need an engine or certificates are Unimplemented', async () => {
  const calls = [
    swarm.login('example.org', 'user', 'secret'),
    swarm.pushImage('web:1'),
    swarm.call('client.renew', { request: 'CSR' }),
  ];
  expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'Unimplemented'));
});

test('a task with a network and a secret runs, and can be failed by its ID', async () => {
  await swarm.request('network.create', { spec: { Name: 'back' } });
  const { ID } = await swarm.call('secret.create', { spec: { Name: 'key', Data: 'eA==' } });
  const File = { Name: 'key', UID: '0', GID: '0', Mode: 0o444 };
  const ContainerSpec = { Image: 'web:1', Secrets: [{ SecretID: ID, SecretName: 'key', File }] };
  const { index } = await swarm.list('task');
  await create('web', { ContainerSpec, Networks: [{ Target: 'back' }] });
  for await (const { type } of swarm.events({ after: index }))
    if (type === 'natswarm.task.running') break;
  const id = (await swarm.list('task')).items[0]?.ID ?? '';
  expect(await cluster.failTask(id, 42)).toBe(id);
  expect(await swarm.call('task.get', { id })).toMatchObject({
    Status: { State: 'failed', ContainerStatus: { ExitCode: 42 } },
  });
});

test('the manager keeps working when its node is lost', async () => {
  await create('web', { RestartPolicy: { Delay: 0 } });
  await swarm.service('web').scale(2);
  await cluster.loseNode('node-1');
  const { NodeID } = await swarm.call('task.get', { id: await cluster.failTask('web') });
  expect(await swarm.call('node.get', { id: String(NodeID) })).toMatchObject({
    Description: { Hostname: 'node-2' },
  });
});

test('no node is lost because the test blocks the process', async () => {
  const { index } = await swarm.list('node');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 700);
  await create('web');
  await cluster.failTask('web');
  for await (const { type } of swarm.events({ after: index, isFollowing: false }))
    expect(type).toMatch(/^natswarm\.(service|task)\./);
});

test('after close, waits and calls fail', async () => {
  await create('nowhere', { Placement: { Constraints: ['node.hostname==none'] } });
  const waiting = codeOf(cluster.failTask('nowhere'));
  await cluster.close();
  expect(await waiting).toBe('FailedPrecondition');
  expect(await codeOf(cluster.connect({ name: 'late', allow: [] }))).toBe('FailedPrecondition');
  expect(await codeOf(swarm.list('node'))).toBe('Unavailable');
});

test.each([
  ['pending', []],
  ['new', [{ Target: 'back' }]],
])('the first event of a task is `%s` with the networks %j', async (action, Networks) => {
  await swarm.request('network.create', { spec: { Name: 'back' } });
  const { index } = await swarm.list('task');
  await create('web', { Networks });
  const { value } = await swarm.events({ after: index, types: ['natswarm.task.*'] }).next();
  expect(value).toMatchObject({ type: `natswarm.task.${action}` });
});

test('`await using` closes a connection and a test swarm at the end of their blocks', async () => {
  let outliving: Swarm;
  {
    await using own = await TestSwarm.start();
    outliving = await own.connect({ name: 'outer', allow: ['read'] });
    let inner: Swarm;
    {
      await using connection = await own.connect({ name: 'inner', allow: ['read'] });
      inner = connection;
    }
    expect(await codeOf(inner.call('client.self', {}))).toBe('Unavailable');
    expect(await outliving.call('client.self', {})).toMatchObject({ Name: 'outer' });
  }
  expect(await codeOf(outliving.call('client.self', {}))).toBe('Unavailable');
});
