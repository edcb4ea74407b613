// Projects that Docker Compose prints in a form that a stack file cannot have.

import { describe, expect, test } from '@jest/globals';
import type { ComposeService, ComposeServices } from '../../../../compose/translate/service.ts';
import { deploy } from '../../../support/adapted-project.ts';

test.each<[string, ComposeService]>([
  ['hostname and container_name', { hostname: 'site', container_name: 'site' }],
  [
    'alias and container_name',
    { networks: { default: { aliases: ['site'] } }, container_name: 'site' },
  ],
  ['hostname and link', { hostname: 'site' }],
])('a name that is both %s becomes one alias', async (_, web) => {
  const { services } = await deploy({
    web: { networks: { default: null }, ...web },
    client: { links: web.container_name ? [] : ['web:site'] },
  });
  expect(services['web']?.networks).toEqual({ default: { aliases: ['site'] } });
});

test('devices that an older Compose prints are applied, also to a service that is deployed without them', async () => {
  const web = { devices: ['/dev/a', '/dev/b:r', '/dev/c:/dev/d:rw'] };
  const labels = { 'natswarm.devices': '/dev/a,/dev/b:/dev/b:r,/dev/c:/dev/d:rw' };
  for (const swarm of [{}, { deployed: { TaskTemplate: { ContainerSpec: {} } } }])
    expect((await deploy({ web }, swarm)).services['web']?.labels).toEqual(labels);
});

test('ulimits of 0, which Compose omits, are restored', async () => {
  const { services } = await deploy({
    web: { ulimits: { core: {}, memlock: { hard: 5 }, nproc: -1 } },
  });
  expect(services['web']?.ulimits).toEqual({
    core: { soft: 0, hard: 0 },
    memlock: { soft: 0, hard: 5 },
    nproc: -1,
  });
});

test.each(['ingress', 'host'])(
  'a port on 0.0.0.0 and [::] is published once per protocol in %s mode',
  async (mode) => {
    const plain = ['tcp', 'udp'].map((protocol) => ({ mode, protocol, target: 53 }));
    const ports = ['0.0.0.0', '::'].flatMap((ip) =>
      plain.map((port) => ({ ...port, published: '53', host_ip: ip })),
    );
    const { services } = await deploy({ web: { ports } });
    expect(services['web']?.ports).toEqual(plain.map((port) => ({ ...port, published: 53 })));
  },
);

test('depends_on takes 64 services, and the refusal of more names that field', async () => {
  const withMany = (length: number): ReturnType<typeof deploy> => {
    const names = Array.from({ length }, (_, n) => `db${n}`);
    const all = <T>(value: T): Record<string, T> =>
      Object.fromEntries(names.map((name) => [name, value]));
    return deploy({ ...all({}), web: { depends_on: all({ condition: 'service_started' }) } });
  };
  expect(Object.keys((await withMany(64)).services)).toHaveLength(65);
  await expect(withMany(65)).rejects.toThrow(
    'service web depends on 65 services, but depends_on and links can name at most 64',
  );
});

describe('dependency cycles', () => {
  const after = (...names: string[]): ComposeService => ({
    depends_on: Object.fromEntries(names.map((name) => [name, { condition: 'service_started' }])),
  });

  test.each<[string, ComposeServices]>([
    ['a -> a', { a: after('a') }],
    ['b -> c.d -> e -> b', { a: after('b'), b: after('c.d'), 'c.d': after('e'), e: after('b') }],
    ['a -> b -> a', { a: { ...after('b'), network_mode: 'service:b' }, b: after('a') }],
  ])('the refusal names %s', async (cycle, services) => {
    await expect(deploy(services)).rejects.toThrow(`dependency cycle detected: ${cycle};`);
  });

  test('a cycle still deploys if natswarm ignores one of its dependencies', async () => {
    const { services } = await deploy({ a: after('b'), b: { ...after('a'), restart: 'no' } });
    expect(Object.keys(services)).toEqual(['a', 'b']);
  });

  test('shared dependencies are not a cycle, however many paths lead to them', async () => {
    const names = Array.from({ length: 40 }, (_, i) => `s${i}`);
    const given = Object.fromEntries(
      names.map((name, i) => [name, after(...names.slice(i + 1, i + 4))]),
    );
    expect(Object.keys((await deploy(given)).services)).toEqual(names);
  });
});
