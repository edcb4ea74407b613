import { expect, test } from '@jest/globals';
import { withNodeFields } from '../../../../../domain/orchestration/sessions/node-fields.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { range } from '../../../../support/tier.ts';
import { taskDraft, World } from './helpers.ts';

const newWorld = (): World => new World();
const login = { username: 'ci', auth: 'e30=' };

test.each([
  ['https://index.docker.io/v1/', 'shop/web', 'assigned', login.auth],
  ['GHCR.io', 'ghcr.io/shop/web:1', 'assigned', login.auth],
  ['ghcr.io', 'ghcr.io/shop/web:1', 'running', undefined],
  ['ghcr.io', 'ghcr.io.example/web', 'assigned', undefined],
  ['ghcr.io', 'ghcr.io:444/web', 'assigned', undefined],
  ['docker.io', 'other.example/docker.io/web', 'assigned', undefined],
] as const)(
  'with a login to %s, a task of %s that is %s gets the credential %s',
  (id, Image, state, auth) => {
    const world = newWorld();
    world.run('registry.login', { id, ...login });
    const task = taskDraft('t', {
      spec: { ContainerSpec: { Image }, ForceUpdate: 0 },
      status: { state, at: 0, message: '' },
    });
    expect(withNodeFields(world.store, task as Task).registryAuth).toBe(auth);
  },
);

test.each([
  { id: 'nginx' },
  { id: 'user:token@ghcr.io' },
  { id: 'a.b >' },
  { username: 'a\nb' },
  { auth: 'a\r\nHost: b' },
  { auth: 'a'.repeat(20_000) },
])('malformed login %# is refused', (wrong) => {
  expect(() => newWorld().run('registry.login', { id: 'ghcr.io', ...login, ...wrong })).toThrow(
    /must be a host|malformed/,
  );
});

test('at the limit, logins can only be replaced', () => {
  const world = newWorld();
  for (const n of [...range(0, limits.registryLoginsMax), 0])
    world.run('registry.login', { id: `r${n}.example`, ...login });
  expect(() => world.run('registry.login', { id: 'ghcr.io', ...login })).toThrow('at most 100');
});
