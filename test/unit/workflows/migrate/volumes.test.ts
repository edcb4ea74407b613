import { expect, test } from '@jest/globals';
import type { SendRequest } from '../../../../client/client.ts';
import type { FoundSwarm } from '../../../../workflows/migrate/found.ts';
import type { ApiVolume } from '../../../../domain/model/docker-api.ts';
import { translate } from '../../../../workflows/migrate/translate.ts';
import { makeVolumes } from '../../../../workflows/migrate/volumes.ts';
import { node, service, swarm } from './found.ts';

const volume = (
  Name: string,
  on: readonly string[] = [],
  mode: object = { Scope: 'single', Sharing: 'none' },
): ApiVolume => ({
  Name,
  Driver: 'csi',
  Options: { tier: 'fast' },
  ClusterVolume: {
    ID: 'v'.repeat(25),
    Version: { Index: 3 },
    Spec: {
      AccessMode: { ...mode, MountVolume: {} } as object,
      Secrets: [{ Key: 'token', Secret: 's1' }],
      Availability: 'active',
    },
    Info: { VolumeID: 'disk-7' },
    PublishStatus: on.map((name) => ({ NodeID: `id-${name}` })),
  },
});
const secrets = [{ ID: 's1', Spec: { Name: 'hush' } }];
const moved = (given: Partial<FoundSwarm>) => translate(swarm({ secrets, ...given }));

test('a volume is taken over with its ID, after the nodes that may write to it have moved', () => {
  const { Volumes, Services } = moved({
    volumes: [volume('disk', ['h2']), volume('all', ['h2'], { Scope: 'multi', Sharing: 'all' })],
    services: [service('db', { Mounts: [{ Type: 'cluster', Source: 'disk', Target: '/data' }] })],
  }).moved;
  expect(Volumes).toMatchObject([
    {
      After: ['h2'],
      Body: {
        Name: 'disk',
        Driver: 'csi',
        DriverOpts: { tier: 'fast' },
        ClusterVolumeSpec: { Secrets: [{ Key: 'token', Secret: 'hush' }] },
        ClusterVolume: { ID: 'v'.repeat(25), Info: { VolumeID: 'disk-7' } },
      },
    },
    { After: [], Body: { Name: 'all' } },
  ]);
  expect(Services).toHaveLength(1);
  // the old swarm may start its task on any node that is left
  const db = service('db', { Mounts: [{ Type: 'cluster', Source: 'disk', Target: '/data' }] });
  const free = { volumes: [volume('disk')] };
  expect(moved({ ...free, services: [db] }).moved.Volumes?.[0]?.After).toEqual(['h1', 'h2', 'h3']);
  expect(moved(free).moved.Volumes?.[0]?.After).toEqual([]);
});

test('what would use a volume in both swarms at a time is refused, with what to do', () => {
  const Mounts = [{ Type: 'cluster', Source: 'disk', Target: '/data' }];
  const each = service('each', { Mounts }, { Mode: { Global: {} } });
  expect(moved({ volumes: [volume('disk')], services: [each] }).refused).toEqual([
    expect.stringContaining('service each: only services with replicas keep volume disk'),
  ]);
  const shared = volume('disk', [], { Scope: 'multi', Sharing: 'all' });
  expect(moved({ volumes: [shared], services: [each] }).refused).toEqual([]);
  const back = { volumes: [volume('disk', ['h1'])], isNatswarm: true };
  expect(moved(back).refused).toEqual([
    expect.stringContaining('volume disk: Docker Swarm cannot take over a volume that is in use'),
  ]);
  expect(moved({ ...back, volumes: [volume('disk')] }).refused).toEqual([]);
});

test('a volume is created when the nodes that have it have moved, and is known to be on them', async () => {
  const nodes = [node('h1')];
  const made: ApiVolume[] = [];
  const ask = (async (_: string, path: string, body?: object) => {
    if (path === '/nodes') return nodes;
    if (path === '/secrets') return [{ ID: 'new-id', Spec: { Name: 'hush' } }];
    if (path === '/volumes') return { Volumes: made };
    made.push(body as ApiVolume);
    return undefined;
  }) as SendRequest;
  const { Volumes = [] } = moved({ volumes: [volume('disk', ['h2'])] }).moved;
  const failed: string[] = [];
  expect(await makeVolumes(ask, Volumes, failed)).toEqual([
    expect.stringContaining('disk does not exist yet, because the old swarm may use it on h2'),
  ]);
  expect(made).toEqual([]);
  nodes.push({ ...node('h2'), ID: 'new-h2' });
  for (let times = 0; times < 2; times++)
    expect(await makeVolumes(ask, Volumes, failed)).toEqual([]);
  expect(failed).toEqual([]);
  expect(made).toEqual([
    expect.objectContaining({
      ClusterVolumeSpec: expect.objectContaining({
        Availability: 'active',
        Secrets: [{ Key: 'token', Secret: 'new-id' }],
      }),
      ClusterVolume: expect.objectContaining({ PublishStatus: [{ NodeID: 'new-h2' }] }),
    }),
  ]);
});
