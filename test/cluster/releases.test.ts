// On three managers: a compose file whose image is built on one of them, its updates with a job and a canary, and a service that scales.

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { reasonText } from '../../domain/model/reason.ts';
import { builtEntry } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import { hasCompose } from '../support/has-compose.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let one: Host;

beforeAll(async () => {
  hosts = await startHosts(3);
  one = hosts.host(1);
  await one.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers(hosts.all);
});
afterAll(() => hosts?.down());

interface Release {
  readonly version: string;
  readonly migration?: 'true' | 'false';
  readonly wait?: string;
}

const project = ({ version, migration = 'true', wait = '1s' }: Release): string => `
name: shop
services:
  migrate:
    image: ${SLEEP}
    entrypoint: ["${migration}"]
    restart: "no"
  web:
    build: { context: ., args: { RELEASE: "${version}" } }
    stop_grace_period: 0s
    depends_on: { migrate: { condition: service_completed_successfully } }
    deploy:
      mode: global
      labels: { natswarm.update.canary: "1", natswarm.update.canary.wait: ${wait} }
      update_config: { parallelism: 0, monitor: 1s, failure_action: rollback }
`;

async function deploy(release: Release, ...args: string[]): Promise<void> {
  const dir = join(one.dir, 'shop');
  const file = join(dir, 'compose.yaml');
  await mkdir(dir, { recursive: true });
  const dockerfile = `FROM ${SLEEP}\nARG RELEASE\nENV RELEASE=$RELEASE\n`;
  await writeFile(join(dir, 'Dockerfile'), dockerfile);
  await writeFile(file, project(release));
  const command = ['deploy', '--resolve-image', 'never', '--file', file, ...args];
  const { code, stdout, stderr } = await one.daemon.natswarm({}, ...command);
  if (code !== 0) throw new Error(`natswarm deploy: ${stdout}${stderr}`);
}

/** What the containers of all hosts say. */
async function versions(): Promise<readonly string[]> {
  const filter = '--filter=label=com.docker.swarm.service.name=shop_web';
  const said = hosts.all.map(async ({ engine }) => {
    const id = await engine.mustDocker('ps', '--quiet', filter);
    return engine.mustDocker('exec', id, 'sh', '-c', 'echo $RELEASE');
  });
  return (await Promise.all(said)).toSorted();
}

const untilShown = (service: string, text: string): Promise<void> =>
  until(
    async () => (await one.daemon.api('GET', `/v1.51/services/${service}`)).text.includes(text),
    60_000,
    `${service} to show "${text}"`,
  );

(hasCompose ? test : test.skip)(
  'a compose file runs on all hosts; an update replaces nothing after a failed job, and first one task otherwise',
  async () => {
    await deploy({ version: '1' });
    expect(await versions()).toEqual(['1', '1', '1']);

    await deploy({ version: '2', migration: 'false' }, '--detach');
    await untilShown('shop_web', 'rollback_completed');
    expect(await versions()).toEqual(['1', '1', '1']);

    await deploy({ version: '3', wait: '1h' }, '--detach');
    await untilShown('shop_web', reasonText({ kind: 'update-canary', canaries: 1 }));
    const hasCanary = async () => (await versions().catch((): string[] => [])).includes('3');
    await until(hasCanary, 60_000, 'the canary');
    expect(await versions()).toEqual(['1', '1', '3']);

    await deploy({ version: '4' });
    expect(await versions()).toEqual(['4', '4', '4']);
    await one.mustDocker('stack', 'rm', 'shop');
  },
);

test('a service spreads over the hosts by the figure that a program sends', async () => {
  const labels = ['max=3', 'target=100'].map((label) => `--label=natswarm.scale.${label}`);
  const create = 'service create --detach --no-resolve-image --name=encoder'.split(' ');
  await one.mustDocker(...create, ...labels, SLEEP);
  const dir = join(one.dir, 'meter');
  const allow = ['client', 'create', 'meter', dir, '--allow', 'service.load:encoder'];
  expect(await one.daemon.natswarm({}, ...allow)).toMatchObject({ code: 0 });
  const send = [
    process.execPath,
    builtEntry,
    'send',
    dir,
    'service.load',
    'id=encoder',
    'load=950',
  ];
  const places = async (): Promise<readonly string[]> => {
    const format = '--format={{.Node}} {{.CurrentState}}';
    const lines = (await one.mustDocker('service', 'ps', format, 'encoder')).split('\n');
    return lines.flatMap((line) => /^(\S+) Running/.exec(line)?.[1] ?? []).toSorted();
  };
  let sentAt = Number.NEGATIVE_INFINITY;
  const hasGrown = async (): Promise<boolean> => {
    if (performance.now() > sentAt + 20_000) {
      sentAt = performance.now();
      expect(await hosts.outside(send)).toMatchObject({ code: 0, stderr: '' });
    }
    return (await places()).length === 3;
  };
  await until(hasGrown, 90_000, 'three tasks');
  expect(await places()).toEqual(['h1', 'h2', 'h3']);
  await untilShown('encoder', 'its load was 950% of the target');
});
