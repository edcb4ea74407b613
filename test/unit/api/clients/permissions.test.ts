// Every right with every operation on every kind of object, as a client's requests come from the bus. What is allowed is said here once
// more, in other words than in domain/interface/clients/permissions.ts.

import { describe, expect, test } from '@jest/globals';
import { Discovery } from '../../../../api/clients/discovery.ts';
import { EventFeed } from '../../../../api/clients/event-feed.ts';
import { LogRequests } from '../../../../api/clients/log-requests.ts';
import { MissedEvents } from '../../../../api/clients/missed.ts';
import type { ClientFrontOptions } from '../../../../api/clients/ports.ts';
import { ClientRequests } from '../../../../api/clients/requests.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { busOperations } from '../../../../domain/interface/operations/mod.ts';
import type { Network } from '../../../../domain/model/objects.ts';
import { clusterOf } from '../../domain/orchestration/planners/world.ts';
import { Consumers } from '../../../../api/clients/consumers.ts';

/** The others refuse the shared body below; rights.test.ts and integration/operations have them. */
const operations = new Map(
  [...busOperations].filter(
    ([, one]) => one.permission !== 'any' && one.ignoresUnknown === 'everywhere',
  ),
);

const stack = { 'com.docker.stack.namespace': 'shop' };
const world = clusterOf(1);
world.create('mine');
world.create('other', { Labels: stack });
const rights = [
  'read',
  'service:mine',
  'stack:shop',
  'services',
  'actors',
  'admin',
  'logs',
  'events:service',
  'service.scale',
  'service.patch:mine',
];
world.apply(
  rights.map((right, n) => ({
    op: 'put',
    kind: 'client',
    object: { id: `c${n}`, spec: { Name: `c${n}`, Labels: {}, Allow: [right] } },
  })),
);

world.apply(
  ['mine', 'other', 'nothing'].map((id) => ({
    op: 'put',
    kind: 'network',
    object: { id, spec: { Name: id } } as Network,
  })),
);

/** Commands that reached the leader. */
const commands: { readonly name: string; readonly body: object }[] = [];
const api = {
  swarm: {
    read: () => Promise.resolve(world.store),
    command: (name: string, body: object) => {
      commands.push({ name, body });
      return Promise.resolve({ id: 'x' });
    },
    local: () => ({ nodeId: 'n', manager: true, state: 'active' }),
    leaderId: () => 'n',
    resolveLocalImages: () => Promise.resolve({ images: [], silent: [] }),
    watch: () => () => undefined,
  },
  engine: { json: () => Promise.resolve([]), send: () => Promise.resolve({}) },
  wallNow: () => 0,
  turns: { next: () => Promise.resolve() },
  readers: { logTasks: 0 },
  identity: { maxVersion: '1.51' },
  closing: new AbortController().signal,
};
const options = {
  manager: {
    view: () => world.store,
    read: () => Promise.resolve(world.store),
    generation: 1,
    isLeading: () => true,
    watch: () => () => undefined,
  },
  api,
  wallNow: () => 0,
  clock: { now: () => 0 },
  log: () => undefined,
} as unknown as ClientFrontOptions;
const discovery = new Discovery({
  nodeId: 'n',
  version: '1.0.0',
  queue: 'q',
  startedAt: new Date(0),
});
const missed = new MissedEvents(options, new EventFeed(1, 0));
const requests = new ClientRequests(
  options,
  missed,
  discovery,
  new Consumers(options, missed),
  new LogRequests(options),
);

const answerTo = (client: string, operation: string, body: object): Promise<unknown> =>
  new Promise((reply) => {
    requests.handle({ subject: subjects.client(client, operation), body, reply });
  });

const looks = new Set(['list', 'get']);
function isAllowed(right: string, operation: string, object: string): boolean {
  const [noun = '', verb = ''] = operation.split('.');
  const isLook = looks.has(verb) && ['service', 'task', 'node', 'volume', 'proxy'].includes(noun);
  if (operation === 'service.logs' && right === 'read') return false;
  switch (right) {
    case 'admin':
      return true;
    case 'read':
      return isLook;
    case 'logs':
      return operation === 'service.logs';
    case 'services':
      return isLook || noun === 'service';
    case 'service:mine':
      return noun === 'service' && verb !== 'list' && object === 'mine';
    case 'service.scale':
      return operation === right;
    case 'service.patch:mine':
      return operation === 'service.patch' && object === 'mine';
    case 'stack:shop':
      return noun === 'service' && verb !== 'list' && object === 'other';
    default:
      return false;
  }
}

const cases = rights.flatMap((right, n) =>
  [...operations.keys()].flatMap((operation) =>
    ['mine', 'other', 'nothing'].map((object) => ({ client: `c${n}`, right, operation, object })),
  ),
);

test('a client is told that its own service is not there, and nothing of others', async () => {
  const get = (client: string, id: string) => answerTo(client, 'service.get', { id });
  const notFound = { ok: false, error: { code: 'NotFound' } };
  const denied = { ok: false, error: { code: 'PermissionDenied' } };
  world.apply([{ op: 'delete', kind: 'service', id: 'mine' }]);
  expect(await get('c1', 'mine')).toMatchObject(notFound);
  expect(await get('c2', 'shop_db')).toMatchObject(notFound);
  expect(await get('c1', 'min')).toMatchObject(denied);
  expect(await get('c2', 'mine')).toMatchObject(denied);
  world.create('mine');
});

test.each(['.', '..', '../secrets', 'a/b', 'nobody'])(
  'an object %p does not exist for any operation',
  async (id) => {
    const task = { ContainerSpec: { Image: 'i' } };
    const spec = { Name: 'n', TaskTemplate: task, Role: 'worker', Availability: 'active' };
    const fields = { id, spec, version: 1, replicas: 1, load: 1, patch: {}, node: id };
    const about = [...operations].filter(
      ([name, one]) => 'id' in one.request && name !== 'registry.login',
    );
    commands.length = 0;
    for (const name of about.map(([operation]) => operation))
      expect([name, await answerTo('c5', name, fields)]).toMatchObject([
        name,
        { ok: false, error: { code: 'NotFound' } },
      ]);
    expect(commands).toEqual([]);
  },
);

test('a client makes networks of the cluster only, however it writes the names of fields', async () => {
  const spec = { Name: 'n', Scope: 'local', scope: 'local', SCOPE: 'local' };
  commands.length = 0;
  expect(await answerTo('c5', 'network.create', { spec })).toMatchObject({ ok: true });
  const made = { Driver: 'overlay', Name: 'n', Scope: 'swarm' };
  expect(commands).toMatchObject([
    { name: 'network.create', body: { spec: made, by: 'client c5' } },
  ]);
});

test('the log has the client of a change, and its key for this very request', async () => {
  const body = { id: 'mine', replicas: 2, idempotencyKey: 'k' };
  commands.length = 0;
  for (const more of [{}, {}, { replicas: 3 }])
    await answerTo('c5', 'service.scale', { ...body, ...more });
  expect(commands.map(({ body }) => (body as { by: string }).by)).toEqual(
    Array(3).fill('client c5'),
  );
  const [first, again, other] = commands.map(
    (command) => (command.body as { idempotencyKey: string }).idempotencyKey,
  );
  expect(first).toMatch(/^.{43}$/);
  expect(again).toBe(first);
  expect(other).not.toBe(first);
});

describe('what a client may do', () => {
  test('there are more than 300 cases', () => {
    expect(cases.length).toBeGreaterThan(300);
  });
  test.each(cases)(
    '$right: $operation of $object',
    async ({ client, right, operation, object }) => {
      const Labels = object === 'other' ? stack : {};
      const task = { ContainerSpec: { Image: 'i' } };
      const node = { Role: 'worker', Availability: 'active' };
      const spec = { Name: object, Labels, TaskTemplate: task, ...node };
      commands.length = 0;
      const answer = await answerTo(client, operation, {
        id: operation === 'registry.login' ? `${object}.example` : object,
        username: 'ci',
        password: 'token',
        node: object,
        version: 1,
        replicas: 1,
        load: 1,
        patch: {},
        filters: {},
        spec,
      });
      if (isAllowed(right, operation, object)) {
        const isThere =
          operation.startsWith('network') ||
          (object !== 'nothing' && operation.startsWith('service'));
        if (isThere || /list|create|enable|disable|login/.test(operation))
          expect(answer).toMatchObject({ ok: true });
        else expect(answer).toMatchObject({ ok: false, error: { code: 'NotFound' } });
      } else {
        const message = expect.stringContaining('it needs the permission');
        expect(answer).toMatchObject({ ok: false, error: { code: 'PermissionDenied', message } });
        expect(commands).toEqual([]);
      }
    },
  );
});
