// `natswarm deploy` with the real Docker Compose and docker CLI, in front of a real engine.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { builtEntry, type Daemon, startDaemon } from '../support/daemon.ts';
import {
  type CommandResult,
  type Engine,
  loadImages,
  SLEEP,
  startEngine,
  until,
} from '../support/engine.ts';
import { hasCompose } from '../support/has-compose.ts';
import { range } from '../support/tier.ts';

let dir: string;
/** In memory: contents of configs must not lie on a disk. */
let runDir: string;
let engine: Engine;
let daemon: Daemon;

const file = (): string => join(dir, 'shop/compose.yaml');
const deploy = (...args: string[]): Promise<CommandResult> =>
  daemon.natswarm({}, 'deploy', '--resolve-image', 'never', '--file', file(), ...args);

const stack = `
version: "3.8"
services:
  web:
    image: ${SLEEP}
    environment: [A=1, "PRICE=5$$"]
    ports: ["8080:80", { target: 53, published: 53, protocol: udp, mode: host }]
    secrets: [key]
    configs: [{ source: settings, target: /etc/settings, mode: 0440 }]
    volumes: ["data:/data:ro", "/etc/hostname:/name:ro", { type: tmpfs, target: /t, tmpfs: { size: 1000000 } }]
    networks: { default: , back: { aliases: [front] } }
    restart: on-failure:3
    healthcheck: { test: "true", interval: 1m30s, retries: 2 }
    extra_hosts: ["outside:192.0.2.1"]
    ulimits: { nofile: { soft: 1000, hard: 2000 } }
    stop_grace_period: 1s
    labels: { tier: front }
    deploy:
      replicas: 0
      labels: [owner=us]
      resources: { limits: { cpus: "0.50", memory: 50M }, reservations: { memory: 20M } }
      update_config: { parallelism: 2, delay: 10s, order: start-first }
      placement: { constraints: [node.role == manager], preferences: [{ spread: node.labels.zone }] }
  job:
    image: ${SLEEP}
    entrypoint: ["true"]
    deploy: { mode: global, restart_policy: { condition: none, delay: 1s } }
networks: { back: { driver: overlay, attachable: true, internal: true } }
volumes: { data: { labels: { a: b } } }
secrets: { key: { file: ./key } }
configs: { settings: { file: ./key, name: settings-1 } }
`;

const project = (command: string, greeting: string): string => `
name: shop
services:
  web:
    build: { context: ., args: { GREETING: ${greeting} } }
    container_name: frontend
    restart: unless-stopped
    stop_grace_period: 0s
    depends_on: { db: { condition: service_healthy } }
    configs: [motd]
    scale: 2
  db:
    image: ${SLEEP}
    stop_grace_period: 0s
    ${command}
  once:
    image: ${SLEEP}
    entrypoint: ["true"]
    restart: "no"
configs: { motd: { content: "${greeting} to \${PLACE:-town}" } }
`;

beforeAll(async () => {
  if (!hasCompose) return;
  dir = await mkdtemp(join(tmpdir(), 'natswarm-deploy-test-'));
  runDir = await mkdtemp('/dev/shm/natswarm-deploy-test-');
  await mkdir(join(dir, 'shop'));
  await writeFile(join(dir, 'shop/key'), 'hush');
  const dockerfile = `FROM ${SLEEP}\nARG GREETING\nRUN printf $GREETING > /greeting\n`;
  await writeFile(join(dir, 'shop/Dockerfile'), dockerfile);
  engine = await startEngine({ name: 'deploy' });
  await loadImages(engine);
  daemon = await startDaemon(engine, { runDir });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  for (const one of [dir, runDir])
    if (one !== undefined) await rm(one, { recursive: true, force: true });
});

interface InspectedService {
  readonly Spec: { readonly Name: string };
}
/** The specs of a stack's services as the API shows them. */
const specsOf = async (name: string): Promise<readonly object[]> => {
  const filters = encodeURIComponent(`{"label":["com.docker.stack.namespace=${name}"]}`);
  const { body } = await daemon.api('GET', `/services?filters=${filters}`);
  return (body as readonly InspectedService[])
    .map(({ Spec }) => Spec)
    .sort((a, b) => (a.Name < b.Name ? -1 : 1));
};

(hasCompose ? describe : describe.skip)('with Docker Compose', () => {
  test('a stack file gives the services of docker stack deploy, with labels for their volumes', async () => {
    await writeFile(file(), stack);
    // Compose has no such name for a project
    const args = ['--detach', '--resolve-image', 'never', '--compose-file', file(), 'Same_1'];
    await daemon.mustDocker('stack', 'deploy', ...args);
    const specs = await specsOf('Same_1');
    expect(specs).toHaveLength(2);
    const nothing = { code: 0, stdout: 'Nothing would change.\n', stderr: '' };
    expect(await deploy('--detach', 'Same_1')).toMatchObject({ code: 0, stderr: '' });
    const withoutVolumeLabels = JSON.stringify(await specsOf('Same_1'), (key, value: unknown) =>
      key.startsWith('natswarm.volumes') ? undefined : value,
    );
    expect(JSON.parse(withoutVolumeLabels)).toEqual(specs);
    expect(await deploy('--dry-run', 'Same_1')).toEqual(nothing);
    await daemon.mustDocker('stack', 'rm', 'Same_1');
  });

  test('a compose file runs when the command ends; what fails is rolled back', async () => {
    await writeFile(file(), project('', 'Welcome'));
    const first = await deploy('--timeout', '60s', '--verbose');
    expect(first).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/Stack shop is running\.\n$/),
    });
    expect(first.stdout).toContain('shop_web: 2/2 running');
    expect(first.stdout).toContain('shop_once: 0/1 running, 1 complete');
    expect(first.stderr).toContain('web: container_name: ');
    const seen = ['exec', 'shop_web.1', 'sh', '-c', 'cat /motd /greeting'];
    expect(await daemon.mustDocker(...seen)).toBe('Welcome to townWelcome');

    const before = await specsOf('shop');
    const failing = `${project('entrypoint: ["false"]', 'Goodbye')}secrets: { new: { file: ./key } }\n`;
    await writeFile(file(), failing);
    const second = await deploy('--timeout', '8s', '--rollback-on-failure');
    expect(second).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('shop was rolled back'),
      stdout: expect.stringContaining('shop_db: restored'),
    });
    expect(await specsOf('shop')).toEqual(before);
    expect(await daemon.mustDocker(...seen)).toBe('Welcome to townWelcome');
  });

  test('image prune removes a replaced build, but not that of a release or one with a user’s tag', async () => {
    const images: string[] = [];
    // the last two builds fill the history
    for (const [n, GREETING] of [
      'zero',
      'one',
      'two',
      ...Array(9).fill('three'),
      'four',
    ].entries()) {
      const build = { context: '.', args: { GREETING } };
      const web = { build, environment: { n }, deploy: { replicas: 0 } };
      await writeFile(file(), JSON.stringify({ services: { web } }));
      // The last good release is retained beyond the limit, so it must not be one of the first three, as it can be on a slow machine.
      const flags = n === 3 ? [] : ['--detach'];
      expect(await deploy(...flags, '--replace', 'builds')).toMatchObject({ code: 0 });
      const format = '--format={{.Spec.TaskTemplate.ContainerSpec.Image}}';
      images.push(await daemon.mustDocker('service', 'inspect', format, 'builds_web'));
    }
    // it ends in the image's ID, like the tags of a deploy
    const usersTag = String(images[0]).replace(/^[^:]+/, 'mine');
    await daemon.mustDocker('tag', String(images[0]), usersTag);
    // and this one is the user's since it was removed
    await daemon.mustDocker('tag', String(images[1]), 'held');
    await daemon.mustDocker('rmi', String(images[1]));
    const records = () => readFile(join(daemon.stateDir, 'fetched-images.json'), 'utf8');
    await until(async () => !(await records()).includes(String(images[1])), 5_000, 'the removal');
    await daemon.mustDocker('tag', 'held', String(images[1]));
    expect(await daemon.natswarm({}, 'image', 'prune', '--force')).toMatchObject({ code: 0 });
    const left = await engine.mustDocker('images', '--format={{.Repository}}:{{.Tag}}');
    expect([...new Set(images)].map((image) => left.includes(image))).toEqual([
      false,
      true,
      false,
      true,
      true,
    ]);
    expect(left).toContain(usersTag);
    await daemon.mustDocker('stack', 'rm', 'builds');
  });

  test('a failed deploy names the failing service and prints its last log lines', async () => {
    const services = `
services:
  web: { image: "${SLEEP}", stop_grace_period: 0s, depends_on: { db: { condition: service_healthy } } }
  db:
    image: ${SLEEP}
    entrypoint: [sh, -c, "(seq 20; echo no password) >&2; exit 3"]
    healthcheck: { test: "false" }
    deploy: { restart_policy: { delay: 1h } }
`;
    await writeFile(file(), services);
    // the rollback removes the containers, so the logs must be read before it
    const { code, stderr } = await deploy('--timeout', '15s', '--rollback-on-failure', 'broken');
    expect(code).toBe(1);
    expect(stderr).toMatch(/^natswarm: broken_db /m);
    const lines = [...range(12, 21), 'no password'].map((line) => `  ${line}\n`).join('');
    expect(stderr).toContain(`Last log lines of broken_db:\n${lines}`);
  });

  test('a rollback restores contents and pruned services, and ends when the new tasks have stopped', async () => {
    const compose = (version: number, more: string): string => `
services:
  bad:
    image: ${SLEEP}
    entrypoint: ${version === 1 ? '[sleep, "999"]' : '["false"]'}
    stop_grace_period: 0s
    deploy: { update_config: { failure_action: rollback } }
  slow:
    image: ${SLEEP}
    entrypoint: [sleep, "99${version}"]
    stop_grace_period: 4s
    secrets: [token]
    deploy: { replicas: 2 }
  ${more}: { image: "${SLEEP}", ports: ["8099:80"], stop_grace_period: 0s }
secrets: { token: { file: ./token } }
`;
    const state = async () => ({
      services: await daemon.mustDocker(
        'stack',
        'services',
        '--format={{.ID}} {{.Replicas}} {{.Ports}}',
        'undo',
      ),
      secret: await daemon.mustDocker('secret', 'inspect', '--format={{.ID}}', 'undo_token'),
      commands: (await engine.mustDocker('ps', '--filter=name=undo_', '--format={{.Command}}'))
        .split('\n')
        .toSorted(),
    });
    await writeFile(join(dir, 'shop/token'), 'first');
    await writeFile(file(), compose(1, 'old'));
    expect(await deploy('undo')).toMatchObject({ code: 0 });
    const before = await state();
    await writeFile(join(dir, 'shop/token'), 'second');
    await writeFile(file(), compose(2, 'renamed'));
    const failed = await deploy('--prune', '--rollback-on-failure', 'undo');
    expect(failed.stderr).toContain('undo was rolled back');
    expect(await state()).toEqual(before);

    await writeFile(join(dir, 'shop/token'), 'first');
    await writeFile(file(), compose(1, 'renamed'));
    expect(await deploy('--prune', '--rollback-on-failure', 'undo')).toMatchObject({ code: 0 });
    expect(await daemon.docker('service', 'inspect', 'undo_old')).toMatchObject({ code: 1 });
    await daemon.mustDocker('stack', 'rm', 'undo');
  });

  test('the job before an update is written first, and --prune keeps it', async () => {
    const service = (name: string, more = ''): string =>
      `  ${name}: { image: "${SLEEP}", scale: 0, ${more} }\n`;
    const waits = 'depends_on: { migrate: { condition: service_completed_successfully } }';
    const kept = `services:\n${service('app', waits)}  migrate: { image: "${SLEEP}", entrypoint: ["true"] }\n`;
    await writeFile(file(), kept + service('old'));
    await deploy('--detach', 'order');
    await writeFile(file(), kept);
    const { code, stdout } = await deploy('--detach', '--prune', 'order');
    expect(code).toBe(0);
    expect(stdout.match(/\w+ service \w+/g)).toEqual([
      'Removing service order_old',
      'Updating service order_migrate',
      'Unchanged service order_app',
    ]);
    await daemon.mustDocker('stack', 'rm', 'order');
  });

  test('Ctrl+C leaves the deploy to the swarm', async () => {
    await writeFile(file(), `services: { late: { image: "${SLEEP}" } }`);
    const args = ['deploy', '--resolve-image', 'never', '--host', `unix://${daemon.socket}`];
    const child = spawn(process.execPath, [builtEntry, ...args, '--file', file(), 'left']);
    const said = text(child.stderr);
    const ended = once(child, 'close');
    const waits = new Promise<void>((resolve) =>
      child.stdout.on('data', (part) => {
        if (String(part).includes('left_late: ')) resolve();
      }),
    );
    await Promise.race([waits, ended]);
    child.kill('SIGINT');
    expect(await ended).toEqual([130, null]);
    expect(await said).toContain('The deploy continues in the background.');
    expect(await specsOf('left')).toHaveLength(1);
  });
});
