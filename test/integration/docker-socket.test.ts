// natswarm in the engine's place, on a machine that systemd runs: what people deploy with Docker's socket mounted finds the
// swarm, and keeps finding it when the daemon restarts.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { BASH, imageArchive, run, until } from '../support/engine.ts';
import { canRunSystemd, startSystemd, type SystemdMachine } from '../support/systemd-machine.ts';

const traefik = '/usr/local/lib/natswarm/traefik/bin/traefik';
const canRun = canRunSystemd && existsSync(traefik);
const withSystemd = canRun ? test : test.skip;
const address = '192.0.2.1';
let machine: SystemdMachine;

/** Programs that ask Docker's API, as stack files on the web have them: each repeats what its kind asks for. */
const tool = (...script: readonly string[]): string => `
    image: natswarm-sleep:1
    environment: { PATH: '/bin:/usr/bin:/usr/local/bin' }
    command: [sh, -c, 'while sleep 3; do ${script.join(' ').replaceAll('$', '$$$$')}; done']
    volumes: ['/var/run/docker.sock:/var/run/docker.sock', '/usr:/usr:ro', '/lib:/lib:ro', '/lib64:/lib64:ro']
    deploy: { placement: { constraints: [node.role == manager] } }`;
const stack = `
services:
  proxy:
    image: traefik:v3
    command:
      - --providers.swarm.endpoint=unix:///var/run/docker.sock
      - --providers.swarm.exposedbydefault=false
      - --providers.swarm.network=tools_web
      - --providers.swarm.refreshseconds=1
      - --entrypoints.web.address=:80
    networks: [web]
    ports: ['8093:80']
    volumes: ['/var/run/docker.sock:/var/run/docker.sock:ro']
    deploy: { placement: { constraints: [node.role == manager] } }
  shop:
    image: natswarm-web:1
    networks: [web]
    deploy:
      labels:
        traefik.enable: 'true'
        traefik.http.routers.shop.rule: Host(\`shop.example\`)
        traefik.http.services.shop.loadbalancer.server.port: '80'
  dashboard:${tool('docker node ls -q; docker ps -q; docker service ls --format "sees {{.Name}}"')}
  visualizer:${tool('docker node ps --format "sees {{.Name}}" $(docker node ls -q)')}
  updater:${tool(
    'for id in $(docker service ls -q --filter label=update);',
    'do docker service update --detach --no-resolve-image --image natswarm-web:2 $id; done',
  )}
  cron:${tool(
    'for id in $(docker service ls -q --filter label=cron);',
    'do docker service scale --detach $id=1; done',
  )}
  monitoring:${tool(
    'docker network ls -q; for id in $(docker service ls -q);',
    'do docker service ps --format "sees {{.Name}}" $id; done',
  )}
networks: { web: {} }
`;

/** A page behind Traefik. */
const page = async (host: string): Promise<string> =>
  (await machine.run('curl', '-sS', '-m5', '-H', `Host: ${host}`, `http://${address}:8093/`))
    .stdout;
const containers = (): Promise<string> =>
  machine.must('docker', 'ps', '--no-trunc', '--format={{.ID}} {{.Names}}');

/** Pipes what a command of this machine prints into one of the other. */
async function pipe(command: string, ...into: readonly string[]): Promise<void> {
  const argv = [...BASH, `${command} | "$@"`, 'pipe', ...machine.entering, ...into];
  const { code, stderr } = await run(argv);
  if (code !== 0) throw new Error(`${into.join(' ')}: ${stderr}`);
}

beforeAll(async () => {
  if (!canRun) return;
  machine = await startSystemd();
  await machine.write('/etc/docker/daemon.json', '{ "live-restore": true }');
  await machine.must('systemctl', 'enable', '--now', 'docker', 'natswarm.socket', 'natswarm');
  await pipe(`cat ${await imageArchive()}`, 'docker', 'load', '--quiet');
  const files = `tar -ch -C ${dirname(traefik)} traefik -C / lib64/ld-linux-x86-64.so.2`;
  await pipe(files, 'docker', 'import', '--change=ENTRYPOINT ["/traefik"]', '-', 'traefik:v3');
});
afterAll(async () => {
  await machine?.stop();
});

withSystemd('stacks that mount Docker’s socket find the swarm, through restarts too', async () => {
  await machine.must('docker', 'run', '--detach', '--name=before', 'natswarm-sleep:1');
  const before = await containers();
  await machine.must('natswarm', 'install', '--take-socket');
  expect(await containers()).toBe(before);

  await machine.must('docker', 'swarm', 'init', `--advertise-addr=${address}`);
  await machine.write('/root/tools.yml', stack);
  const deploy = ['stack', 'deploy', '--detach', '--resolve-image=never', '-c=/root/tools.yml'];
  await machine.must('docker', ...deploy, 'tools');
  await until(async () => (await page('shop.example')).includes('version 1'), 30_000, 'the shop');

  // requests go on while the daemon is away
  const running = await containers();
  const restart = machine.must('systemctl', 'restart', 'natswarm');
  const answers = [page('shop.example'), machine.must('docker', 'service', 'ls', '--quiet')];
  await restart;
  for (const answer of await Promise.all(answers)) expect(answer).not.toBe('');
  const labels = [
    'traefik.enable=true',
    'traefik.http.routers.late.rule=Host(`late.example`)',
    'traefik.http.services.late.loadbalancer.server.port=80',
    'cron=yes',
    'update=yes',
  ].map((label) => `--label=${label}`);
  const late = ['--name=late', '--replicas=0', '--network=tools_web', '--no-resolve-image'];
  await machine.must(
    'docker',
    'service',
    'create',
    '--detach',
    ...late,
    ...labels,
    'natswarm-web:1',
  );
  // the cron job starts it, the updater brings version 2, and the proxy leads there
  await until(
    async () => (await page('late.example')).includes('version 2'),
    30_000,
    'the late one',
  );
  for (const name of ['dashboard', 'visualizer', 'monitoring']) {
    const log = (): Promise<string> => machine.must('docker', 'service', 'logs', `tools_${name}`);
    await until(async () => (await log()).includes('sees late'), 10_000, name);
  }
  const after = await containers();
  for (const line of running.split('\n')) expect(after).toContain(line);

  // the steps around a restore
  await machine.must('systemctl', 'stop', 'natswarm*.socket', 'natswarm');
  expect((await machine.run('docker', 'ps')).code).toBe(1);
  await machine.must('systemctl', 'start', 'sockets.target', 'natswarm');
  expect(await machine.must('docker', 'service', 'ls')).toContain('late');

  await machine.must('natswarm', 'install', '--return-socket');
  expect(await containers()).toContain(before);
  expect(await machine.must('docker', 'info', '--format={{.Swarm.LocalNodeState}}')).toBe(
    'inactive',
  );
});
