import { expect, test } from '@jest/globals';
import type { Service } from '../../../../domain/model/objects.ts';
import { frontSettingsOf, outdatedIn, withSettings } from '../../../../domain/proxy/arguments.ts';
import { planCertificates } from '../../../../domain/proxy/certificates.ts';
import { defaultProxySpec } from '../../../../domain/proxy/service.ts';
import { proxyServiceOf } from '../../../../domain/store/lookups.ts';
import { publish, withProxy } from './world.ts';

const read = '--entrypoints.https.transport.respondingtimeouts.readtimeout';

test('a user’s arguments survive, in any spelling, until a flag replaces them', () => {
  const own = [
    '--log.level=DEBUG',
    read.replace('readtimeout', 'readTimeout'),
    '2h',
    '--accessLog.format=json',
  ];
  const { Args: usual = [] } = defaultProxySpec.TaskTemplate.ContainerSpec;
  const kept = withSettings(own, {});
  // the arguments that the proxy needs are restored
  expect(kept).toEqual([...own, ...usual.filter((arg) => !arg.startsWith(read))]);
  expect(withSettings(kept, {})).toEqual(kept);
  const changed = withSettings(kept, { readTimeout: '0', accessLog: false });
  expect(changed.filter((arg) => !usual.includes(arg))).toEqual([
    '--log.level=DEBUG',
    `${read}=0s`,
    `${read.replace('https', 'http')}=0s`,
  ]);
});

test('settings are validated, and stay until they are changed', () => {
  const world = withProxy();
  for (const wrong of [
    { trustedProxies: ['10.0.0.0/8,--api.insecure'] },
    { healthPath: '/`) || Path(`/' },
    { healthPath: '/' },
    { idleTimeout: '1 --api' },
    { accessLog: 'yes' },
  ])
    expect(() => world.send('proxy.enable', wrong)).toThrow('must be');
  world.send('proxy.enable', { trustedProxies: ['192.0.2.1'], healthPath: '/up' });
  world.send('proxy.enable', { accessLog: true });
  expect(frontSettingsOf(world.store)).toEqual({ trusted: ['192.0.2.1/32'], healthPath: '/up' });
  world.send('proxy.enable', { trustedProxies: [], healthPath: 'none' });
  expect(frontSettingsOf(world.store)).toEqual({ trusted: [] });
});

test('corrected settings end the back-off, but not a rate limit', () => {
  const world = withProxy();
  publish(world, 'web', { host: 'a.example,b.example' });
  const source = world.store.get('proxy', 'proxy')?.spec.Directory ?? '';
  for (const id of ['a.example', 'b.example']) {
    const attempts = {
      source,
      count: 9,
      retryAt: 1e14,
      error: 'no',
      isRateLimited: id === 'b.example',
    };
    world.apply([{ op: 'put', kind: 'domain', object: { id, attempts } }]);
  }
  const dueAfter = (email: string) => {
    world.send('proxy.enable', { email });
    return planCertificates(world.store, new Set(), world.now).orders.map(({ host }) => host);
  };
  expect([dueAfter('ops@example.org'), dueAfter('new@example.org')]).toEqual([[], ['a.example']]);
});

test.each([
  ['traefik:v3.6.9@sha256:0123', true],
  ['registry.example:5000/traefik:2.11-alpine', true],
  ['traefik:v2', true],
  ['traefik:v3.7.1', false],
  ['traefik:v3.10', false],
  ['traefik:v3', false],
  ['registry.example:2/traefik', false],
  ['traefik:latest', false],
])('the image %s is outdated: %s', (Image, isOutdated) => {
  const { TaskTemplate: task } = defaultProxySpec;
  const ContainerSpec = { Image, Args: withSettings([], {}) };
  const found = outdatedIn({ ...defaultProxySpec, TaskTemplate: { ...task, ContainerSpec } });
  expect(found).toHaveLength(Number(isOutdated));
});

test('the proxy keeps its settings while it is disabled', () => {
  const world = withProxy();
  world.send('proxy.enable', {
    image: 'traefik:own',
    publishLabels: ['natswarm.publish.bind=eth1'],
    readTimeout: '2h',
  });
  const { id, meta, spec } = proxyServiceOf(world.store) as Service;
  const TaskTemplate = {
    ...spec.TaskTemplate,
    ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, Env: ['TZ=UTC'] },
    Resources: { Limits: { MemoryBytes: 700e6 } },
  };
  world.send('service.update', { id, version: meta.version, spec: { ...spec, TaskTemplate } });
  const before = proxyServiceOf(world.store)?.spec;
  world.send('proxy.disable', {});
  world.send('proxy.enable', {});
  expect(proxyServiceOf(world.store)?.spec).toEqual(before);
  expect(before?.TaskTemplate.ContainerSpec).toMatchObject({
    Image: 'traefik:own',
    Env: ['TZ=UTC'],
  });
});

test('a disabled proxy keeps its secrets, except those that are removed meanwhile', () => {
  const world = withProxy();
  const Secrets = ['kept', 'removed'].map((Name) => {
    const { id } = world.send('secret.create', { spec: { Name, Data: 'eA==' } }) as { id: string };
    return { SecretID: id, SecretName: Name, File: { Name, UID: '0', GID: '0', Mode: 0o444 } };
  });
  const { id, meta, spec } = proxyServiceOf(world.store) as Service;
  const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, Secrets };
  const TaskTemplate = { ...spec.TaskTemplate, ContainerSpec };
  world.send('service.update', { id, version: meta.version, spec: { ...spec, TaskTemplate } });
  world.send('proxy.disable', {});
  world.send('secret.remove', { id: Secrets[1]?.SecretID });
  world.send('proxy.enable', {});
  expect(proxyServiceOf(world.store)?.spec.TaskTemplate.ContainerSpec.Secrets).toEqual([
    Secrets[0],
  ]);
});
