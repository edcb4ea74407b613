// A Docker Swarm with Traefik and Prometheus on servers with systemd moves by the commands of docs/from-docker-swarm.md, and back.
// The tests build on each other.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { BASH, SLEEP, until } from '../support/engine.ts';
import { readProjectFile } from '../support/project-files.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const limitMs = 600_000;
let hosts: SshHosts;
let manager: SshHost;
let worker: SshHost;

const tool = (port: number, ...entrypoint: readonly string[]): object => ({
  image: SLEEP,
  entrypoint,
  ports: [`${port}:${port}`],
  configs: ['scrape'],
  volumes: ['/var/run/docker.sock', '/usr', '/lib', '/lib64'].map((path) => `${path}:${path}:ro`),
  deploy: { placement: { constraints: ['node.role == manager'] } },
  stop_grace_period: '1s',
});
const stack = {
  services: {
    traefik: tool(
      8093,
      '/usr/local/lib/natswarm/traefik/bin/traefik',
      '--providers.swarm.exposedbydefault=false',
      '--providers.swarm.refreshseconds=1',
      '--entrypoints.web.address=:8093',
    ),
    prometheus: tool(9090, '/usr/local/lib/natswarm/bin/prometheus', '--config.file=/scrape'),
    web: {
      image: 'natswarm-web:1',
      hostname: '{{.Task.ID}}',
      deploy: {
        replicas: 2,
        labels: {
          'traefik.enable': 'true',
          'traefik.http.routers.web.rule': 'PathPrefix(`/`)',
          'traefik.http.services.web.loadbalancer.server.port': '80',
        },
      },
    },
  },
  configs: { scrape: { file: 'scrape.yml' } },
};
const scrape = `
scrape_configs:
  - job_name: tasks
    dockerswarm_sd_configs: [{ host: 'unix:///var/run/docker.sock', role: tasks, refresh_interval: 1s }]
    relabel_configs:
      - { source_labels: [__meta_dockerswarm_task_state], regex: running, action: keep }
`;

const on = (host: SshHost, script: string): Promise<string> =>
  mustRunLong(host, `exec 2>&1; set -e; ${script}`);

/** The guide's block of commands that contains this text. */
const guide = (text: string): string =>
  readProjectFile('docs/from-docker-swarm.md')
    .split('\n\n')
    .find((block) => block.startsWith('    ') && block.includes(text)) ?? 'false';

const words = (text: string): readonly string[] =>
  [...new Set(text.match(/\b[a-z\d]{25}\b/g))].sort();

/** The tasks whose containers run. */
async function tasks(prefix: string): Promise<readonly string[]> {
  const list = (host: SshHost) => on(host, `docker ps -f name=${prefix} --format '{{.Names}}'`);
  return words((await Promise.all(hosts.all.map(list))).join(' '));
}

/** Scales first, so that a tool that only remembers its last result fails. */
async function expectToolsSee(replicas: number, host = worker): Promise<void> {
  const scale = ['docker', 'service', 'scale', '--detach', `shop_web=${replicas}`];
  await until(async () => (await host.run(...scale)).code === 0, 30_000, 'the manager');
  const get = async (url: string): Promise<string> =>
    (await hosts.laptop.run('curl', '-s', '-m2', '--fail-early', `http://${host.ip}:${url}`))
      .stdout;
  let seen = {};
  const agree = async (): Promise<boolean> => {
    const [web, all] = [await tasks('shop_web'), await tasks('shop_')];
    const traefik = words(await get('8093/?[1-8]'));
    const targets = await get('9090/api/v1/targets?state=active');
    const prometheus = words(String(targets.match(/dockerswarm_task_id":"\w+/g)));
    seen = { web, traefik, all, prometheus };
    return web.length === replicas && String([web, all]) === String([traefik, prometheus]);
  };
  await until(agree, 40_000, 'the tools').catch(async () => {
    throw new Error(
      `${JSON.stringify(seen)}\n${await on(host, 'docker stack ps --no-trunc shop')}`,
    );
  });
}

/** Runs a command until it has completed this call of systemctl, and kills it. */
async function killAfter(call: string, host: SshHost, command: string): Promise<void> {
  const wrapper = `#!/bin/sh\n/bin/systemctl "$@" || exit\n[ "$*" != '${call}' ] || kill -9 $PPID\n`;
  await host.write('/root/killing/systemctl', wrapper, '755');
  expect(await on(host, `PATH=/root/killing:$PATH; ${command} || echo "exit $?"`)).toMatch(
    /exit 137$/,
  );
}

const identity = (host: SshHost): Promise<string> =>
  on(host, "docker info -f '{{.Swarm.LocalNodeState}} {{.Swarm.NodeID}} {{.Labels}}'");
const ofDockerSwarm = /^active \w+ \[\]$/;
const firstSwitch = guide('switch /root/old-swarm').trim();

/** Resolves with the command for the other node, for which this one goes on waiting. */
async function switchFirst(command: string): Promise<string> {
  const log = await on(
    worker,
    `: >/root/log; { ${command}; } </dev/null >/root/log 2>&1 &
    until grep -q 'labels nodes' /root/log; do kill -0 $! || { cat /root/log; exit 1; }; sleep 0.2; done; cat /root/log`,
  );
  await manager.write('/root/token', await on(worker, 'docker swarm join-token -q manager'));
  return `${/s1: (natswarm .*)/.exec(log)?.[1]} </root/token`;
}

beforeAll(async () => {
  hosts = await startSshHosts(2, true);
  [manager, worker] = [hosts.host(1), hosts.host(2)];
  await hosts.loadImage();
  await on(manager, `docker swarm init --advertise-addr ${manager.ip}`);
  await on(worker, await on(manager, "docker swarm join-token worker | grep -e '--token'"));
  await manager.write('/root/stack.yml', JSON.stringify(stack));
  await manager.write('/root/scrape.yml', scrape);
  await on(manager, 'docker stack deploy -d --resolve-image=never -c /root/stack.yml shop');
}, limitMs);
afterAll(() => hosts?.down());

const copyExport = (): Promise<string> =>
  hosts.laptop.must(...BASH, 'ssh root@s1 tar -c old-swarm | ssh root@s2 tar -x');

test(
  'natswarm is installed beside the swarm, and the plan names the socket',
  async () => {
    for (const { name } of hosts.all) {
      const install = `tar -cC ~ natswarm | ssh root@${name} 'tar -xC /opt && /opt/natswarm/deploy/install'`;
      expect(await mustRunLong(hosts.laptop, install)).toContain('natswarm migrate plan');
    }
    expect(await on(manager, 'natswarm migrate plan')).toContain(
      'shop_prometheus, shop_traefik: natswarm takes /run/docker.sock',
    );
    await on(manager, 'natswarm migrate export /root/old-swarm');
    await copyExport();
  },
  limitMs,
);

test(
  'a switch that is killed after each step continues, and the node can rejoin the old swarm',
  async () => {
    for (const call of [
      'enable natswarm.socket natswarm.service',
      'daemon-reload',
      'stop docker.socket docker.service --job-mode=ignore-requirements',
      'stop natswarm.service',
      'enable --now natswarm-docker.socket',
    ])
      await killAfter(call, worker, firstSwitch);
    await switchFirst(`echo $BASHPID >/root/pid; exec ${firstSwitch}`);
    expect(await identity(worker)).toMatch(/^active .*natswarm/);

    await on(worker, 'kill $(cat /root/pid)');
    const token = await on(manager, 'docker swarm join-token -q worker');
    await on(worker, guide('swarm leave').replace('TOKEN', token).replace('10.0.0.1', manager.ip));
    expect(await identity(worker)).toMatch(ofDockerSwarm);
  },
  limitMs,
);

test(
  'a standalone container keeps running, and the warnings name the command',
  async () => {
    const join = await switchFirst(firstSwitch);
    expect(join).toContain('--take-socket');
    await on(manager, `docker run -d --name alone ${SLEEP}`);
    const [, command = 'false'] =
      /standalone containers: alone.\n.*you run: (.*)/.exec(await on(manager, join)) ?? [];
    const warning = /not the swarm on s1\b[^]*natswarm install --take-socket/;
    expect(await on(worker, 'natswarm doctor || true')).toMatch(warning);
    const create = `docker service create -d --no-resolve-image --name agent --replicas 0 --mount type=bind,src=/var/run/docker.sock,dst=/s ${SLEEP}; docker service rm agent`;
    expect(await on(worker, create)).toMatch(warning);
    const deploy = 'stack deploy -d --resolve-image=never -c /root/stack.yml shop';
    expect(await on(manager, `docker -H unix:///run/natswarm.sock ${deploy}`)).toMatch(warning);

    const restarts = (await on(manager, command)).match(/docker service update .*/g) ?? [];
    const isQuiet = async (): Promise<boolean> => !warning.test(await on(worker, create));
    await until(() => isQuiet().catch(() => false), 30_000, 'the end of the warning');
    for (const restart of restarts) await on(worker, restart);
    await on(manager, 'docker exec alone true');
    await expectToolsSee(3);
  },
  limitMs,
);

test(
  'a repeated switch leaves nothing',
  async () => {
    const state = () => Promise.all([...hosts.all.map(identity), tasks('shop_')]);
    const before = await state();
    for (const env of ['', 'DOCKER_HOST=unix:///run/natswarm.sock']) {
      await on(worker, `${env} ${firstSwitch}`);
      await on(
        manager,
        `${env} natswarm migrate switch --join ${worker.ip}:2377 --take-socket </root/token`,
      );
    }
    await on(
      manager,
      `systemctl stop 'natswarm*.socket' natswarm; natswarm migrate switch --join ${worker.ip}:2377 </root/token`,
    );
    expect(await state()).toEqual(before);
  },
  limitMs,
);

test(
  'the tools find every task after a restart of the daemons, and after a reboot',
  async () => {
    const before = await tasks('shop_');
    for (const host of hosts.all) await on(host, 'systemctl restart natswarm');
    await expectToolsSee(4);
    expect(await tasks('shop_')).toEqual(expect.arrayContaining([...before]));
    await Promise.all(hosts.all.map((host) => host.reboot()));
    await expectToolsSee(2);
  },
  limitMs,
);

test(
  'a migration in reverse returns the socket, also if it is killed or repeated',
  async () => {
    const [exporting = '', switching = ''] = guide('/root/new-swarm').split('\n');
    expect(await on(worker, exporting)).toContain(switching.trim());
    const disabling = 'disable --now natswarm-docker.socket --job-mode=ignore-requirements';
    await killAfter(disabling, worker, switching);
    await killAfter('daemon-reload', worker, switching);
    const join = await switchFirst(switching);
    await on(manager, `docker start alone; ${join}; ${join}; docker exec alone true`);
    for (const host of hosts.all) expect(await identity(host)).toMatch(ofDockerSwarm);
    await until(async () => (await tasks('shop_')).length === 4, 40_000, 'the tasks');
  },
  limitMs,
);
