import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { createBindSources } from '../../../../compose/submit/bind-sources.ts';
import { clientMounts } from '../../../../compose/check/client-mounts.ts';
import type { ComposeService } from '../../../../compose/translate/service.ts';
import type { ComposeProject } from '../../../../compose/translate/stack-file.ts';
import { type DeployTarget, withDataPlaced } from '../../../../compose/translate/stateful.ts';
import type { ApiNode, ApiService, ApiTask } from '../../../../domain/model/docker-api.ts';

const root = mkdtempSync(join(tmpdir(), 'natswarm-pin-'));
const [app, link, remote] = [join(root, 'app'), join(root, 'link'), join(root, 'remote')];
mkdirSync(app);
symlinkSync(app, link);
afterAll(() => rmSync(root, { recursive: true }));

const [a, b] = ['a', 'b'].map(
  (ID) =>
    ({
      ID,
      Spec: { Role: 'manager' },
      Description: { Hostname: `host-${ID}` },
      Status: { State: 'ready' },
    }) as ApiNode,
) as [ApiNode, ApiNode];

const deployed = (dir: string, Constraints: readonly string[], Name = 'app_db'): ApiService =>
  ({
    ID: Name,
    Spec: {
      Name,
      TaskTemplate: {
        Placement: { Constraints },
        ContainerSpec: { Mounts: [{ Type: 'bind', Source: `${dir}/data`, Target: '/d' }] },
      },
    },
  }) as unknown as ApiService;

const task = (NodeID: string, State: string, CreatedAt = '1'): ApiTask => ({
  ServiceID: 'app_db',
  NodeID,
  CreatedAt,
  Status: { State },
});

const constrained = (...constraints: string[]): ComposeService => ({
  deploy: { placement: { constraints } },
});

/** Deploys `./data:/d` on node b. */
function adapt(target: Partial<DeployTarget>, db: ComposeService = {}, dir = app): ComposeProject {
  const volumes = [{ type: 'bind', source: `${dir}/data`, target: '/d', bind: {} }];
  return withDataPlaced(
    { name: 'app', services: { db: { volumes, ...db } } },
    {
      stack: 'app',
      projectDir: app,
      here: b,
      nodes: [a, b],
      hasDefaultPolicy: false,
      services: [],
      tasks: [],
      warn: () => {},
      ...target,
    },
  );
}

function placed(...args: Parameters<typeof adapt>): readonly unknown[] {
  const { volumes, deploy } = adapt(...args).services?.['db'] ?? {};
  return [volumes?.[0]?.source, ...(deploy?.placement?.constraints ?? [])];
}

const onA = { services: [deployed(remote, ['node.id==a'])] };
const unpinned = [deployed(remote, [])];

test.each<[string, Partial<DeployTarget>]>([
  ['from another manager', onA],
  ['through a remote daemon', { ...onA, here: undefined }],
  [
    'as a new service beside a pinned one',
    { services: [deployed(remote, ['node.id==a'], 'app_x')] },
  ],
  ['without a pin, while it runs', { services: unpinned, tasks: [task('a', 'running')] }],
  [
    'without a pin, after a crash',
    { services: unpinned, tasks: [task('a', 'failed'), task('b', 'rejected', '2')] },
  ],
])('deployed %s, a service stays with its data', (_, target) => {
  expect(placed(target)).toEqual([`${remote}/data`, 'node.id==a']);
});

test('the paths of another node are neither created nor rejected on this machine', () => {
  const project = adapt(onA);
  createBindSources(project);
  expect([existsSync(remote), clientMounts(project, [root])]).toEqual([false, []]);
});

test('a missing folder with a dollar sign, which Compose prints twice, is created under its real name', () => {
  createBindSources(adapt({}, {}, join(root, 'a$$b')));
  expect([existsSync(join(root, 'a$b/data')), existsSync(join(root, 'a$$b'))]).toEqual([
    true,
    false,
  ]);
});

test.each([
  [app, link, link],
  [link, app, app],
  [app, app, link],
])('a symbolic link changes neither the pin nor the mount (%#)', (first, projectDir, dir) => {
  const services = [deployed(first, ['node.id==b'])];
  expect(placed({ services, projectDir }, {}, dir)).toEqual([`${first}/data`, 'node.id==b']);
  expect(placed({ projectDir }, {}, dir)).toEqual([`${dir}/data`, 'node.id==b']);
});

test('the file can move or drop the pin', () => {
  const own = `${app}/data`;
  expect(placed(onA, constrained('node.id!=a'))).toEqual([own, 'node.id!=a', 'node.id==b']);
  expect(placed(onA, { deploy: { labels: { 'natswarm.volumes': 'any' } } })).toEqual([own]);
});

test('a constraint of the file is not taken for a pin', () => {
  expect(placed(onA, constrained('node.id==a'))).toEqual([`${app}/data`, 'node.id==a']);
});

test('a service that runs on several nodes is not pinned', () => {
  const tasks = [task('a', 'running'), task('b', 'running')];
  expect(placed({ services: unpinned, tasks })).toEqual([`${app}/data`]);
});

test('after its node was removed, the file has to name another one', () => {
  const target = { ...onA, nodes: [b] };
  expect(() => placed(target)).toThrow(/node a, which was removed.*node.hostname==NODE/);
  expect(placed(target, constrained('node.hostname==host-b'))).toContain('node.id==b');
});
