// A program that dispatches jobs may face the internet, so these tests treat it as taken over.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import * as v from 'valibot';
import { jobNameOf } from '../../../api/operations/dispatch.ts';
import { rootPermissionsIn } from '../../../domain/interface/clients/permissions.ts';
import { limits } from '../../../domain/common/limits.ts';
import type { Definition } from '../../../domain/interface/operations/definition.ts';
import { busOperations } from '../../../domain/interface/operations/mod.ts';
import type { Swarm, SwarmError } from '../../../sdk/mod.ts';
import { TestSwarm } from '../../../sdk/testing.ts';

const TaskTemplate = {
  ContainerSpec: {
    Image: 'hidden-image:1',
    Env: ['TOKEN=hidden-value'],
    Secrets: [
      { SecretID: '', SecretName: 'hidden-secret', File: { Name: 'a', UID: '0', GID: '0' } },
    ],
  },
};
const Labels = { 'natswarm.job.parameters': 'FILE', 'com.docker.stack.namespace': 'shop' };
const [ownJob, otherJob, lookalike] = [
  jobNameOf('render', 'a'),
  jobNameOf('render-2', 'a'),
  jobNameOf('render', 'taken'),
];
const targets = ['render', 'render-2', 'web', ownJob, otherJob, lookalike];
let cluster: TestSwarm;
let admin: Swarm;
let runner: Swarm;

beforeAll(async () => {
  cluster = await TestSwarm.start();
  admin = await cluster.connect({ name: 'admin', allow: ['admin'] });
  runner = await cluster.connect({ name: 'runner', allow: ['service.dispatch:render'] });
  const { ID } = await admin.call('secret.create', {
    spec: { Name: 'hidden-secret', Data: btoa('hidden') },
  });
  TaskTemplate.ContainerSpec.Secrets[0]!.SecretID = ID;
  for (const Name of ['render', 'render-2']) {
    await admin.call('service.create', {
      spec: { Name, Labels, Mode: { ReplicatedJob: {} }, TaskTemplate },
    });
    await Promise.all([admin.dispatch(Name, { key: 'a' }), cluster.failJob(Name, { key: 'a' })]);
  }
  await admin.request('service.create', {
    spec: { Name: 'web', TaskTemplate },
    dispatch: { template: 'render' },
  });
  const { Spec } = await admin.service(ownJob).get();
  await admin.request('service.run', { spec: { ...Spec, Name: lookalike } });
});
afterAll(() => cluster.close());

/** Returns a request that passes the operation's schema, so that only the permission can refuse it. */
function requestFor({ request, needsOneOf = [] }: Definition, target: string): object {
  const fields = Object.entries(request).map(([name, schema]) => {
    const { options = [] } = schema as { options?: unknown[] };
    const candidates = [
      name === 'key' ? 'a' : target,
      1,
      true,
      [],
      [target],
      { Name: target },
      ...options,
    ];
    const isOptional = v.is(schema, undefined) && name !== needsOneOf[0];
    return [name, isOptional ? undefined : candidates.find((value) => v.is(schema, value))];
  });
  return Object.fromEntries(fields);
}

describe.each([
  ['service.dispatch:render', ['render'], [ownJob]],
  ['service.dispatch', ['render', 'render-2'], [ownJob, otherJob]],
])('the permission %s', (right, templates, jobs) => {
  const allowed: Record<string, readonly string[]> = {
    'service.dispatch': templates,
    'service.wait': jobs,
    'service.logs': jobs,
    'service.cancel': jobs,
  };
  let swarm: Swarm;
  beforeAll(async () => {
    swarm = await cluster.connect({ name: `with-${templates.length}`, allow: [right] });
  });

  test.each([...busOperations])(
    'allows %s only as documented, and reveals no spec',
    async (name, definition) => {
      for (const target of targets) {
        const reply = await swarm.request(name, requestFor(definition, target)).then(
          (result) => ({ code: 'OK', result }),
          (error: SwarmError) => error,
        );
        expect(JSON.stringify(reply)).not.toContain('hidden');
        // These concern only the client itself.
        if (definition.permission === 'any') continue;
        const refusal = name === right ? 'NotFound' : 'PermissionDenied';
        expect({ target, reply }).toMatchObject({
          target,
          reply: { code: allowed[name]?.includes(target) ? 'OK' : refusal },
        });
      }
    },
  );

  test('is not root-equivalent, and receives no events', async () => {
    expect(rootPermissionsIn([right])).toEqual([]);
    expect((await swarm.call('client.self', {})).Events).toEqual([]);
  });

  test('does not reach a service that has the name of a job', async () => {
    await expect(swarm.dispatch('render', { key: 'taken' })).rejects.toMatchObject({
      code: 'AlreadyExists',
    });
    await expect(swarm.cancelJob('render', { key: 'taken' })).rejects.toMatchObject({
      code: 'NotFound',
    });
  });
});

test.each([
  ['service.cancel', { id: 'render-2', key: 'a' }],
  ['service.dispatch', { id: 'RENDER', key: 'a' }],
  ['service.logs', { id: 'render', key: 'a' }],
])('%s with %j is denied', async (name, request) => {
  await expect(runner.request(name, request)).rejects.toMatchObject({ code: 'PermissionDenied' });
});

test.each<object>([
  { env: { TOKEN: 'x' } },
  { env: { 'FILE=a\nTOKEN': 'x' } },
  { env: JSON.parse('{"__proto__":"x"}') },
  { env: { FILE: 1 } },
  { env: { FILE: 'a\0b' } },
  { env: { FILE: 'ü'.repeat(limits.jobValuesBytesMax / 2 + 1) } },
  { env: ['FILE=a'] },
  { key: '' },
  { key: undefined },
  { key: 'k'.repeat(limits.jobKeyLengthMax + 1) },
  { name: 'chosen' },
  { spec: { TaskTemplate } },
])('an invalid dispatch is refused: %#', async (fields) => {
  const request = { id: 'render', key: 'bad', ...fields };
  await expect(runner.request('service.dispatch', request)).rejects.toMatchObject({
    code: 'InvalidArgument',
  });
});

test("the cause of a failed start does not quote the template's spec", async () => {
  cluster.failImage(TaskTemplate.ContainerSpec.Image);
  const { outcome, cause } = await runner.dispatch('render', { key: '../b' });
  const command = `docker service ps --no-trunc ${jobNameOf('render', '../b')}`;
  expect([outcome, cause]).toEqual(['not-started', `did not start; see "${command}"`]);
});

test("a stack's client attaches to a job after its template was removed", async () => {
  const swarm = await cluster.connect({ name: 'shop', allow: ['stack:shop'] });
  await swarm.service('render').remove();
  expect(await swarm.dispatch('render', { key: 'a' })).toMatchObject({ outcome: 'failed' });
});
