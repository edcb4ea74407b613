// CSI plugins, good and bad ones, without an engine: what they are asked, and what becomes of their answers.

import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  Server,
  ServerCredentials,
  type ServiceDefinition,
  status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { fromJSON } from '@grpc/proto-loader';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import type { MountedVolume } from '../../actors/agent/ports/volumes.ts';
import { csiProtocol } from '../../storage/csi/csi-protocol.ts';
import { nodeVolumes } from '../../storage/csi/node-volumes.ts';
import { volumeControllers } from '../../storage/csi/volume-controllers.ts';
import type { ClusterVolume, VolumeSpec } from '../../domain/model/volume.ts';

let dir: string;
let server: Server;
let answers: Record<string, object | string | undefined>;
let asked: [string, object][];
const scope = new AbortController().signal;

const capable = (type: number) => ({ capabilities: [{ kind: { type } }] });
const usual = {
  Probe: {},
  GetPluginCapabilities: capable(1),
  ControllerGetCapabilities: capable(2),
  NodeGetCapabilities: capable(1),
  CreateVolume: { volume: { volumeId: 'v1', capacityBytes: 2 ** 40 } },
  ControllerPublishVolume: { publishContext: { device: 'sdb' } },
  NodeGetInfo: { nodeId: 'n', accessibleTopology: { segments: { zone: 'z' } } },
};

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-csi-'));
  await mkdir(join(dir, 'id'));
  server = new Server();
  const protocol = fromJSON(csiProtocol as Parameters<typeof fromJSON>[0], { longs: Number });
  for (const name of ['Identity', 'Controller', 'Node']) {
    const service = protocol[`csi.v1.${name}`] as ServiceDefinition;
    const methods: UntypedServiceImplementation = {};
    for (const method of Object.keys(service))
      methods[method] = (
        { request }: { readonly request: object },
        reply: (error: object | null, answer?: object) => void,
      ) => {
        asked.push([method, request]);
        const answer = answers[method];
        if (answer === 'mute') return;
        if (typeof answer === 'string') reply({ code: status.INTERNAL, details: answer });
        else reply(null, answer ?? {});
      };
    server.addService(service, methods);
  }
  const address = `unix:${join(dir, 'id', 'csi.sock')}`;
  await new Promise((resolve) =>
    server.bindAsync(address, ServerCredentials.createInsecure(), resolve),
  );
});
afterAll(async () => {
  server?.forceShutdown();
  await rm(dir, { recursive: true, force: true });
});
beforeEach(() => {
  answers = { ...usual };
  asked = [];
});

/** An engine with this plugin, and what its containers have mounted. */
let mounted: string[] = [];
const engine = {
  send: ({ path }: { readonly path: string }): Promise<unknown> => engine.json(path),
  json: async (path: string): Promise<unknown> => {
    const plugin = {
      Id: 'id',
      Name: 'csi:latest',
      Enabled: true,
      Config: {
        PropagatedMount: '/data/published',
        Interface: {
          Socket: 'csi.sock',
          Types: ['docker.csicontroller/1.0', 'docker.csinode/1.0'],
        },
      },
    };
    if (path === '/containers/json') return [{ Mounts: mounted.map((Source) => ({ Source })) }];
    if (path === '/info') return { DockerRootDir: '/var/lib/docker' };
    return path === '/plugins' ? [plugin] : plugin;
  },
};

const spec: VolumeSpec = {
  Name: 'disk',
  Labels: {},
  Driver: { Name: 'csi', Options: { tier: 'fast' } },
  AccessMode: { Scope: 'multi', Sharing: 'onewriter', MountVolume: { FsType: 'ext4' } },
  CapacityRange: { RequiredBytes: 10, LimitBytes: 20 },
  AccessibilityRequirements: { Requisite: [{ Segments: { zone: 'z' } }] },
  Availability: 'active',
};
const meta = { version: 1, createdAt: 0, updatedAt: 0 };
const volume: ClusterVolume = { id: 'x', meta, spec, info: { VolumeID: 'v1' }, publications: [] };
const secrets = { token: 'hush' };

const controllers = () => volumeControllers(() => engine, { sockets: dir, specs: [] });
const run = (step: Parameters<ReturnType<typeof controllers>['run']>[0], signal = scope) =>
  controllers().run(step, { volume, secrets, node: 'n' }, signal);

test('the controller creates, attaches, detaches and removes a volume', async () => {
  expect(await run('create')).toEqual({ info: { VolumeID: 'v1', CapacityBytes: 2 ** 40 } });
  expect(asked.at(-1)).toMatchObject([
    'CreateVolume',
    {
      name: 'disk',
      parameters: { tier: 'fast' },
      secrets,
      capacityRange: { requiredBytes: 10, limitBytes: 20 },
      volumeCapabilities: [{ accessMode: { mode: 4 }, mount: { fsType: 'ext4' } }],
      accessibilityRequirements: { requisite: [{ segments: { zone: 'z' } }] },
    },
  ]);
  expect(await run('publish')).toEqual({ context: { device: 'sdb' } });
  expect(await run('unpublish')).toEqual({});
  expect(await run('remove')).toEqual({});
  const steps = asked.map(([method]) => method).filter((method) => method.endsWith('Volume'));
  expect(steps).toEqual([
    'CreateVolume',
    'ControllerPublishVolume',
    'ControllerUnpublishVolume',
    'DeleteVolume',
  ]);
});

test('a plugin without a controller has its volumes already', async () => {
  answers = { ...usual, GetPluginCapabilities: {}, ControllerGetCapabilities: 'unimplemented' };
  expect(await run('create')).toEqual({ info: { VolumeID: 'disk' } });
  for (const step of ['publish', 'unpublish', 'remove'] as const)
    expect(await run(step)).toEqual({});
  expect(asked.filter(([method]) => method.endsWith('Volume'))).toEqual([]);
});

test('a volume does not count as detached because its plugin fails, or from other nodes than was meant', async () => {
  answers = { ...usual, ControllerGetCapabilities: 'restarting' };
  await expect(run('unpublish')).rejects.toThrow('restarting');
  answers = usual;
  const publications = ['a', 'b'].map((nodeId) => ({ nodeId, state: 'published' as const }));
  const ask = { volume: { ...volume, publications }, secrets, node: '' };
  await expect(controllers().run('unpublish', ask, scope)).rejects.toThrow('no plugin');
});

test.each([
  ['an error', { CreateVolume: 'no space' }, 'no space'],
  ['no ID', { CreateVolume: {} }, 'the plugin gave the volume no ID'],
  ['not ready', { Probe: { ready: { value: false } } }, 'plugin not ready'],
  ['too much', { CreateVolume: { volume: { volumeId: 'x'.repeat(5e6) } } }, 'larger than max'],
])('a volume is not created: %s', async (_, answer, text) => {
  answers = { ...usual, ...answer };
  await expect(run('create')).rejects.toThrow(text);
});

test('a plugin that does not respond is left when the time is over', async () => {
  answers = { ...usual, CreateVolume: 'mute' };
  const end = new AbortController();
  const waiting = run('create', end.signal);
  setTimeout(() => end.abort(), 100);
  await expect(waiting).rejects.toThrow('Cancelled');
});

test('the node’s plugin mounts a volume where the machine sees it', async () => {
  let mounts: readonly MountedVolume[] = [];
  const list = {
    read: () => mounts,
    write: (all: readonly MountedVolume[]) => {
      mounts = all;
    },
  };
  const make = () => nodeVolumes(engine, () => undefined, list, { sockets: dir, specs: [] });
  const node = make();
  expect(await node.plugins(scope)).toEqual([
    { PluginName: 'csi:latest', NodeID: 'n', AccessibleTopology: { Segments: { zone: 'z' } } },
  ]);
  // a description does not wait for a plugin that hangs
  answers = { ...usual, NodeGetInfo: 'mute' };
  expect(await node.plugins(scope)).toHaveLength(1);
  expect(await make().plugins(scope)).toEqual([]);
  answers = usual;
  const { AccessMode: accessMode } = spec;
  const one = { id: 'x', volumeId: 'v1', driver: 'csi' };
  const publishContext = { device: 'sdb' };
  expect(await node.mount({ ...one, accessMode, publishContext, secrets }, scope)).toBe(
    '/var/lib/docker/plugins/id/propagated-mount/x',
  );
  expect(asked.slice(-2)).toMatchObject([
    ['NodeStageVolume', { stagingTargetPath: '/data/staged/x', publishContext, secrets }],
    ['NodePublishVolume', { targetPath: '/data/published/x', stagingTargetPath: '/data/staged/x' }],
  ]);
  mounted = ['/var/lib/docker/plugins/id/propagated-mount/x'];
  await expect(node.unmount(one, scope)).rejects.toThrow('a container still uses it');
  // the node leaves the swarm, after a restart of its daemon
  expect(await make().unmountAll(scope)).toEqual({
    x: 'volume plugin csi: a container still uses it',
  });
  mounted = [];
  expect(mounts).toEqual([one]);
  expect(await make().unmountAll(scope)).toEqual({});
  expect(mounts).toEqual([]);
  await node.unmount(one, scope);
  expect(asked.map(([method]) => method)).toEqual(
    expect.arrayContaining(['NodeUnpublishVolume', 'NodeUnstageVolume']),
  );
  answers = { ...usual, NodePublishVolume: 'disk is broken' };
  await expect(node.mount({ ...one, accessMode, secrets }, scope)).rejects.toThrow(
    'volume plugin csi: disk is broken',
  );
});
