// Services that an earlier release has deployed differently. test/integration/outdated-swarm.test.ts deploys such a stack with 0.4.

import { expect, test } from '@jest/globals';
import { type DeployedStack, refuseUnplaceable } from '../../../../compose/check/replacements.ts';
import type { StackApi } from '../../../../compose/stack-api.ts';
import type { ServiceSpec } from '../../../../domain/model/spec.ts';
import { forecastPlacement } from '../../../../domain/volumes/discovery/forecast.ts';
import { clusterOf, specOf, type World } from '../../domain/orchestration/planners/world.ts';

const devices = { 'natswarm.devices': '/dev/fuse' };
const fileOf = (Name: string, Mode: number) => ({ Configs: [{ File: { Name, Mode } }] });
const config = (target: string, mode: number) => ({ configs: [{ source: 'a', target, mode }] });

interface Deploying {
  /** The deployed service's container, and the service in the stack file. */
  readonly before?: object;
  readonly after: { readonly labels?: Record<string, string>; readonly configs?: object[] };
  readonly state?: string;
  readonly Mode?: ServiceSpec['Mode'];
}

function deploy(world: World, { before = {}, after, state = 'running', Mode }: Deploying) {
  const ContainerSpec = { Image: 'app:1', Labels: after.labels ?? {} };
  const spec = {
    ...specOf('shop_web', {}),
    TaskTemplate: { ContainerSpec },
    ...(Mode && { Mode }),
  };
  const call = (_: string, { services }: { services: ServiceSpec[] }) =>
    Promise.resolve(forecastPlacement(world.store, services, new Map(), world.now));
  const deployed = {
    services: [{ ID: 's', Spec: { Name: 'shop_web', TaskTemplate: { ContainerSpec: before } } }],
    tasks: [{ ServiceID: 's', DesiredState: 'running', Status: { State: state } }],
  };
  return refuseUnplaceable(
    { stack: 'shop', call } as unknown as StackApi,
    { services: { web: after } },
    deployed as unknown as DeployedStack,
    () => Promise.resolve({ id: 'shop', services: [{ spec }] }),
  );
}

function pausedNode(): World {
  const world = clusterOf(1);
  world.node('n1', { spec: { Availability: 'pause' } });
  return world;
}

test.each<ServiceSpec['Mode']>([{ Replicated: { Replicas: 1 } }, { Global: {} }])(
  'a service in mode %j gets its devices only once a node allows them',
  async (Mode) => {
    const world = clusterOf(1);
    const gain = { after: { labels: devices }, Mode };
    await expect(deploy(world, gain)).rejects.toThrow(
      /shop_web \(gets its devices\): .*natswarm daemon --allow/,
    );
    const description = { ...world.store.node('n1')!.description!, allows: ['/dev/fuse'] };
    world.apply([{ op: 'patch', kind: 'node', id: 'n1', fields: { description } }]);
    await deploy(world, gain);
  },
);

test.each<[string, Deploying]>([
  ['gets another mode for /a$', { before: fileOf('/a$', 0o664), after: config('/a$$', 0o644) }],
  ['loses the file /conf/.DS_Store', { before: fileOf('/conf/.DS_Store', 0o644), after: {} }],
])('a service that %s is replaced only if a node can take it', async (correction, change) => {
  await deploy(clusterOf(1), change);
  await expect(deploy(pausedNode(), change)).rejects.toThrow(`shop_web (${correction}): no suit`);
});

test.each<[string, Deploying]>([
  ['keeps its files', { before: fileOf('/a', 0o644), after: config('/a', 0o644) }],
  ['loses a file of its own', { before: fileOf('/a', 0o644), after: {} }],
  ['has its devices', { before: { Labels: devices }, after: { labels: devices } }],
  ['is pending already', { after: { labels: devices }, state: 'pending' }],
])('a service that %s does not hold up a deploy', async (_, change) => {
  await expect(deploy(pausedNode(), change)).resolves.toBeUndefined();
});
