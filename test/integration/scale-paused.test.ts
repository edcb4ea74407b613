// Scaling a service whose update is paused, with the requests that the docker CLI and the dashboard really send.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { serviceStep } from '../../dashboard/server/actions.ts';
import type { DockerService } from '../../dashboard/server/docker.ts';
import { loadImages, SLEEP, until } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';

interface Inspected {
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly TaskTemplate: object };
  readonly PreviousSpec: { readonly TaskTemplate: object };
  readonly UpdateStatus?: { readonly State: string; readonly StartedAt: string };
}

let manager: OneManager;
const docker = (line: string): Promise<string> => manager.daemon.mustDocker(...line.split(' '));
const inspect = async (name: string, query = ''): Promise<Inspected> =>
  (await manager.daemon.api('GET', `/services/${name}${query}`)).body as Inspected;

async function post(path: string, body: object): Promise<void> {
  expect((await manager.daemon.api('POST', path, body)).status).toBeLessThan(300);
}

const untilRunning = (name: string): Promise<void> =>
  until(
    async () => (await docker(`service ls --filter=name=${name}`)).includes(' 2/2 '),
    30_000,
    `the tasks of ${name}`,
  );

const untilPaused = (name: string): Promise<void> =>
  until(
    async () => (await inspect(name)).UpdateStatus?.State === 'paused',
    30_000,
    `the update of ${name} to pause`,
  );

/** The command leaves the update and both versions as they are, and sets the count in both. */
async function expectScale(name: string, Replicas: number, command: () => unknown): Promise<void> {
  const before = await inspect(name);
  await command();
  const { UpdateStatus, Spec, PreviousSpec } = await inspect(name);
  const Mode = { Replicated: { Replicas } };
  expect({ UpdateStatus, Spec, PreviousSpec }).toEqual({
    UpdateStatus: { ...before.UpdateStatus, State: 'paused' },
    Spec: { ...before.Spec, Mode },
    PreviousSpec: { ...before.PreviousSpec, Mode },
  });
}

/** The command starts the update again. */
async function expectResume(name: string, command: () => unknown): Promise<void> {
  const before = await inspect(name);
  await command();
  expect((await inspect(name)).UpdateStatus?.StartedAt).not.toBe(before.UpdateStatus?.StartedAt);
}

beforeAll(async () => {
  manager = await startManager('scale-paused');
  await loadImages(manager.engine);
  await manager.engine.mustDocker('tag', SLEEP, 'untagged');
});
afterAll(() => manager?.stop());

describe('a service of a program, in whose spec the docker CLI sorts lists and completes the image', () => {
  const specOf = (container: object): object => ({
    Name: 'web',
    Mode: { Replicated: { Replicas: 2 } },
    EndpointSpec: { Ports: [81, 80].map((TargetPort) => ({ TargetPort, PublishMode: 'host' })) },
    TaskTemplate: {
      ContainerSpec: {
        Image: 'untagged',
        Env: ['B=1', 'A=1'],
        Hosts: ['192.0.2.2 b', '192.0.2.1 a'],
        Groups: ['2', '1'],
        CapabilityAdd: ['sys_nice', 'CAP_CHOWN'],
        Mounts: ['/b', '/a'].map((Target) => ({ Type: 'tmpfs', Target })),
        Ulimits: ['nproc', 'nofile'].map((Name) => ({ Name, Soft: 1_000, Hard: 1_000 })),
        StopGracePeriod: 0,
        ...container,
      },
    },
  });
  const scaleInDashboard = async (replicas: number): Promise<void> => {
    const service = (await inspect('web')) as unknown as DockerService;
    const { path, body } = serviceStep(service, { do: 'scale', service: 'web', replicas });
    await post(path, body);
  };
  const updateWithDefaults = async (Replicas: number): Promise<void> => {
    const { Version, Spec } = await inspect('web', '?insertDefaults=true');
    const spec = { ...Spec, Mode: { Replicated: { Replicas } } };
    await post(`/services/web/update?version=${Version.Index}`, spec);
  };
  const update = 'service update --detach';

  beforeAll(async () => {
    await post('/services/create', specOf({}));
    await untilRunning('web');
    const { Version } = await inspect('web');
    await post(`/services/web/update?version=${Version.Index}`, specOf({ Command: ['/no-such'] }));
    await untilPaused('web');
  });

  test.each([
    ['docker service scale', 3, () => docker('service scale --detach web=3')],
    ['docker service scale to the same count', 3, () => docker('service scale --detach web=3')],
    ['docker service update --replicas', 4, () => docker(`${update} --replicas=4 web`)],
    ['--with-registry-auth', 3, () => docker(`${update} --with-registry-auth --replicas=3 web`)],
    ['the dashboard', 4, () => scaleInDashboard(4)],
    ['the dashboard, to the same count,', 4, () => scaleInDashboard(4)],
    ['a client that sends the defaults', 3, () => updateWithDefaults(3)],
  ])('%s leaves the update paused', (_, count, command) => expectScale('web', count, command));

  test('a rollback then restores the working version with the new count', async () => {
    await docker('service rollback web');
    expect(await docker('service ls --filter=name=web')).toContain(' 3/3 ');
    expect((await inspect('web')).Spec).not.toHaveProperty('TaskTemplate.ContainerSpec.Command');
  });

  test.each(['', ' --with-registry-auth', ' --replicas=2 --label-add=a=b'])(
    '"docker service update%s" resumes the update',
    async (flags) => {
      await docker(`${update} --entrypoint=/no-such --force web`);
      await untilPaused('web');
      await expectResume('web', () => docker(`${update}${flags} web`));
    },
  );
});

describe('a service of docker stack deploy', () => {
  function deploy(replicas: number, entrypoint?: readonly string[]): Promise<string> {
    const file = join(manager.dir, 'stack.json');
    const app = { image: SLEEP, entrypoint, stop_grace_period: '0s', deploy: { replicas } };
    const networks = { default: { external: true, name: 'host' } };
    writeFileSync(file, JSON.stringify({ services: { app }, networks }));
    return docker(`stack deploy --detach --resolve-image=never -c ${file} shop`);
  }
  const broken = ['/no-such'];

  test('stays paused after a scale and a deploy of another count, and resumes with an unchanged deploy', async () => {
    await deploy(2);
    await untilRunning('shop_app');
    await deploy(2, broken);
    await untilPaused('shop_app');
    await expectScale('shop_app', 3, () => docker('service scale --detach shop_app=3'));
    await expectScale('shop_app', 3, () => docker('service scale --detach shop_app=3'));
    await expectScale('shop_app', 4, () => docker('service update -d --replicas=4 shop_app'));
    await expectScale('shop_app', 2, () => deploy(2, broken));
    await expectResume('shop_app', () => deploy(2, broken));
  });
});
