import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import {
  type Portable,
  type PortableTarget,
  withPortableMounts,
} from '../../../../compose/translate/portable-mounts.ts';
import type { ComposeService } from '../../../../compose/translate/service.ts';
import type { ApiService } from '../../../../domain/model/docker-api.ts';

const projectDir = mkdtempSync(join(tmpdir(), 'natswarm-portable-'));
afterAll(() => rmSync(projectDir, { recursive: true }));

function put(path: string, content: string | Buffer, mode = 0o644): void {
  mkdirSync(dirname(join(projectDir, path)), { recursive: true });
  writeFileSync(join(projectDir, path), content, { mode });
}
put('init.sh', 'x', 0o755);
put('conf/key', 'x', 0o600);
put('conf/sub/empty', '');
put('large/file', Buffer.alloc(300_000));
put('acme.json', '');
for (let n = 0; n < 5; n++) put(`many/${n}`, Buffer.alloc(250_000));
put('linked/file', 'x');
symlinkSync(tmpdir(), join(projectDir, 'linked/out'));

/** @param mounts such as `data:/data:ro` */
const serviceWith = (...mounts: readonly string[]): ComposeService => ({
  volumes: mounts.map((mount) => {
    const [path = '', target = '', flag] = mount.split(':');
    return { type: 'bind', source: join(projectDir, path), target, read_only: flag === 'ro' };
  }),
});

function converted(
  services: Record<string, ComposeService>,
  more: Partial<PortableTarget> = {},
): Portable {
  const swarm = { here: undefined, nodes: [], services: [], tasks: [], volumes: new Set<string>() };
  const target = {
    ...swarm,
    stack: 'shop',
    projectDir,
    isRemote: true,
    warn: () => undefined,
    ...more,
  };
  return withPortableMounts({ name: 'shop', services }, target);
}

test('all mounts of a writable directory share one volume, which gets the method of its label', () => {
  const deploy = { labels: { 'natswarm.directories': './data=live' } };
  const { project, volumes } = converted({
    a: { ...serviceWith('data:/data'), deploy },
    b: serviceWith('data/in:/in', 'data:/all:ro'),
  });
  expect(project.services).toEqual({
    a: {
      volumes: [{ type: 'volume', source: 'dir-data', target: '/data' }],
      deploy: { labels: {} },
    },
    b: {
      volumes: [
        { type: 'volume', source: 'dir-data', target: '/in', volume: { subpath: 'in' } },
        { type: 'volume', source: 'dir-data', target: '/all', read_only: true },
      ],
    },
  });
  expect(project.volumes).toEqual({ 'dir-data': { labels: { 'natswarm.backup': 'live' } } });
  expect(volumes).toEqual([
    { name: 'shop_dir-data', dir: join(projectDir, 'data'), subpaths: ['in'] },
  ]);
});

test('different directories never share a name', () => {
  const { volumes } = converted({ a: serviceWith('a/b:/1', 'a.b:/2', 'a_b:/3', 'a b:/4') });
  expect(new Set(volumes.map(({ name }) => name)).size).toBe(4);
});

test('files travel with their modes, and private ones as secrets', () => {
  const { project } = converted({ a: serviceWith('init.sh:/init.sh', 'conf:/etc/app:ro') });
  expect(project.services?.['a']).toMatchObject({
    volumes: [{ type: 'tmpfs', target: '/etc/app' }],
    configs: [
      { target: '/init.sh', mode: '755' },
      { target: '/etc/app/sub/empty', mode: '644' },
    ],
    secrets: [{ target: '/etc/app/key', mode: '600' }],
  });
});

test.each([
  ['large:/x:ro', 'file is larger than 256 KiB'],
  ['many:/x:ro', 'at most 200 files and 1024 KiB'],
  ['linked:/x:ro', 'out leads out of the project'],
  ['acme.json:/x', 'it is empty'],
  ['absent:/x:ro', 'does not exist'],
  ['.:/x', 'use a named volume'],
])('%s stays, with the reason', (mount, why) => {
  const { project, obstacles } = converted({ a: serviceWith(mount) });
  expect(project.services).toEqual({ a: serviceWith(mount) });
  expect([...obstacles.values()]).toEqual([expect.stringContaining(why)]);
});

test('a service that has the bind mount keeps it', () => {
  const Mounts = [{ Type: 'bind', Source: '/srv/shop/data', Target: '/data' }];
  const services = [
    { Spec: { Name: 'shop_a', TaskTemplate: { ContainerSpec: { Mounts } } } },
  ] as unknown as ApiService[];
  expect(converted({ a: serviceWith('data:/data') }, { services }).volumes).toEqual([]);
});

test('on a server, only a directory that has its volume already is converted', () => {
  const services = { a: serviceWith('data:/data'), b: serviceWith('other:/data') };
  const { project } = converted(services, { isRemote: false, volumes: new Set(['shop_dir-data']) });
  expect(project.services).toMatchObject({ a: { volumes: [{ type: 'volume' }] }, b: services.b });
});

test.each([
  ['its user can write', '4242', 0o777, undefined, true],
  ['its user cannot write', '4242', 0o755, undefined, undefined],
  ['it runs as the image’s user', '', 0o777, undefined, undefined],
  ['it was deployed without', '4242', 0o777, {}, undefined],
  ['it was deployed with it from another checkout', '4242', 0o755, { NoCopy: true }, true],
])('nocopy for the directory of a service when %s', (_, user, mode, VolumeOptions, nocopy) => {
  mkdirSync(join(projectDir, 'own'), { recursive: true });
  chmodSync(join(projectDir, 'own'), mode);
  const Mounts = VolumeOptions ? [{ Type: 'volume', Source: 'shop_dir-own', VolumeOptions }] : [];
  const services = [
    { Spec: { Name: 'shop_a', TaskTemplate: { ContainerSpec: { Mounts } } } },
  ] as unknown as ApiService[];
  const { project } = converted(
    { a: { ...serviceWith('own:/data'), user }, b: serviceWith('own:/data') },
    { services },
  );
  const volumes = [
    { type: 'volume', source: 'dir-own', target: '/data', volume: nocopy && { nocopy } },
  ];
  expect(project.services).toEqual({ a: { user, volumes }, b: { volumes } });
});

/** The service `a`, as a remote deploy has made it of `sentMounts`. */
function deployedWith(...more: readonly object[]): readonly ApiService[] {
  const ContainerSpec = {
    Mounts: [
      { Type: 'volume', Source: 'shop_dir-data', Target: '/data' },
      { Type: 'tmpfs', Target: '/etc/app' },
      ...more,
    ],
    Configs: [{ File: { Name: '/init.sh' } }],
    Secrets: [{ File: { Name: '/key' } }],
  };
  return [{ Spec: { Name: 'shop_a', TaskTemplate: { ContainerSpec } } }] as unknown as ApiService[];
}
const sentMounts = ['data:/data', 'conf:/etc/app:ro', 'init.sh:/init.sh', 'conf/key:/key:ro'];

test.each(sentMounts)('--allow-unsafe does not change the deployed mount %s', (mount) => {
  const project = { a: serviceWith(mount) };
  const unsafe = converted(project, { services: deployedWith(), keepsNewBinds: true });
  expect(unsafe).toEqual(converted(project));
});

test('with --allow-unsafe, a new mount stays a bind mount', () => {
  const a = serviceWith('conf:/etc/app:ro', 'conf/sub:/new:ro');
  const b = serviceWith('other:/data');
  const { project } = converted({ a, b }, { services: deployedWith(), keepsNewBinds: true });
  expect(project.services).toMatchObject({
    a: { volumes: [{ type: 'tmpfs' }, { type: 'bind' }] },
    b,
  });
});

test.each([true, false])(
  'a service that also has a bind mount keeps its volume, and that mount’s label (remote: %s)',
  (isRemote) => {
    const bind = { Type: 'bind', Source: join(projectDir, 'large'), Target: '/large' };
    const deploy = { labels: { 'natswarm.directories': './data,./large=none' } };
    const { project } = converted(
      { a: { ...serviceWith('data:/data', 'large:/large'), deploy } },
      {
        isRemote,
        keepsNewBinds: true,
        services: deployedWith(bind),
        volumes: new Set(['shop_dir-data']),
      },
    );
    expect(project.services?.['a']).toMatchObject({
      volumes: [{ type: 'volume', source: 'dir-data' }, { type: 'bind' }],
      deploy: { labels: { 'natswarm.directories': expect.stringMatching(/^\W*large=none$/) } },
    });
  },
);

test('deployed files that can no longer be sent are refused even with --allow-unsafe', () => {
  const target = { services: deployedWith(), keepsNewBinds: true };
  expect(() => converted({ a: serviceWith('large:/etc/app:ro') }, target)).toThrow(
    /\.\/large .*larger than 256 KiB/,
  );
});
