// What containers see after `natswarm deploy` and after `docker compose up` of the same files.

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { findCompose } from '../../compose/read/compose.ts';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, run, SLEEP, startEngine, WEB_1 } from '../support/engine.ts';
import { hasCompose } from '../support/has-compose.ts';

const files = {
  '.env': 'WORD="two words"\nPRICE=\'5$\'\n',
  'app.env': 'QUOTED="a b"\nFROM=${WORD}\nHASH=a#b # comment\n',
  'compose.yaml': `
x-common: &common { A: "1", B: "\${WORD}" }
services:
  web:
    image: ${WEB_1}
    container_name: front
    networks: { default: { aliases: [www] } }
    stop_grace_period: 0s
  app:
    image: ${SLEEP}
    user: "0:1000"
    working_dir: /tmp
    hostname: app-1
    env_file: app.env
    environment: { <<: *common, B: "\${PRICE} \${NONE:-none}", C: "$$HOME", D: 0x10, E: yes, F: "{{{ $$a }}} {{.B}}" }
    links: ["web:backend"]
    volumes: ["./data:/data:ro", "kept:/kept"]
    tmpfs: ["/scratch:size=1m"]
    extra_hosts: ["outside:192.0.2.1"]
    cap_drop: [MKNOD]
    mem_limit: 20m
    ulimits: { nofile: 100 }
    configs: [{ source: motd, target: /motd }]
    secrets: [word]
    stop_grace_period: 0s
  offline:
    image: ${SLEEP}
    network_mode: none
    stop_grace_period: 0s
volumes: { kept: }
configs: { motd: { content: "Hello \${WORD}" } }
secrets: { word: { environment: PRICE } }
`,
};

/** Prints what a program in the container can find out. */
const look = `env | sort; id; pwd; hostname
  grep -E ' /(data|kept|scratch) ' /proc/mounts | cut -d ' ' -f 2,4 | sed 's/\\(r[wo]\\),.*/\\1/' | sort
  cat /motd /run/secrets/word; grep outside /etc/hosts; ulimit -n; grep Cap /proc/self/status
  cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes
  for name in web front www backend; do ping -c 1 -W 5 $name | grep -c '1 packets received'; done`;
const waysOut = 'ip route | grep -c ^default';

let dir: string;
/** In memory: contents of secrets must not lie on a disk. */
let runDir: string;
let engine: Engine;
let daemon: Daemon;

beforeAll(async () => {
  if (!hasCompose) return;
  dir = await mkdtemp(join(tmpdir(), 'natswarm-compose-up-'));
  runDir = await mkdtemp('/dev/shm/natswarm-compose-up-');
  await mkdir(join(dir, 'same'));
  for (const [name, text] of Object.entries(files)) await writeFile(join(dir, 'same', name), text);
  engine = await startEngine({ name: 'compose-up' });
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

(hasCompose ? test : test.skip)('containers see the same as with docker compose up', async () => {
  const file = ['--file', join(dir, 'same/compose.yaml')];
  const compose = async (...args: readonly string[]): Promise<void> => {
    const env = { DOCKER_HOST: `unix://${engine.socket}` };
    const done = await run([...(await findCompose()), ...file, ...args], { env });
    expect(done).toMatchObject({ code: 0 });
  };
  const seen = async (label: string, script = look): Promise<string> => {
    const id = await engine.mustDocker('ps', '--quiet', '--filter', `label=${label}`);
    return (await engine.docker('exec', id, 'sh', '-c', script)).stdout;
  };
  await compose('up', '--detach', '--pull', 'never');
  const before = await seen('com.docker.compose.service=app');
  expect(await seen('com.docker.compose.service=offline', waysOut)).toBe('0\n');
  await compose('down', '--timeout', '0');
  expect(before).toContain('FROM=two words');

  const deployed = await daemon.natswarm({}, 'deploy', '--resolve-image', 'never', ...file);
  expect(deployed).toMatchObject({ code: 0 });
  expect(await seen('com.docker.swarm.service.name=same_app')).toBe(before);
  expect(await seen('com.docker.swarm.service.name=same_offline', waysOut)).toBe('0\n');
});
