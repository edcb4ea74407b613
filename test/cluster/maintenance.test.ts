// Three managers are rebooted, and one is retired, from a laptop. The tests build on each other.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { postgres, postgresArchive, postgresBin } from '../support/databases.ts';
import { BASH, type CommandResult, SLEEP, until } from '../support/engine.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;

const must = (script: string): Promise<string> => mustRunLong(hosts.laptop, script);
const run = (script: string): Promise<CommandResult> =>
  hosts.laptop.exec([...BASH, script], { timeoutMs: 600_000 });
const create = (flags: string, script: string): Promise<string> =>
  must(
    `docker service create --quiet --no-resolve-image --update-monitor=1s ${flags} ${SLEEP} sh -c '${script}'`,
  );
/** Kills the command when it has printed the pattern, and the shell's condition holds. */
const killAt = (command: string, pattern: string, condition = 'true'): Promise<string> =>
  must(
    `${command} >log 2>&1 & until grep -qi '${pattern}' log && ${condition}; do kill -0 $! || { cat log; exit 1; }; sleep 0.05; done; kill -9 $!`,
  );
const boots = (): Promise<string[]> =>
  Promise.all(hosts.all.map((host) => host.must('cut', '-d', ' ', '-f22', '/proc/1/stat')));
const homeOfDb = (): Promise<string> =>
  must("docker service ps db -f desired-state=running --format '{{.Node}}'");
/** One line for each start and each clean stop. */
const journal = async (): Promise<string> =>
  mustRunLong(
    hosts.host(Number((await homeOfDb()).slice(1))),
    'cat /var/lib/docker/volumes/data/_data/log',
  );

/** Requests the site through one host. Resolves with the times at which failed requests were sent, ms. */
async function visit(ip: string, isOver: () => boolean): Promise<readonly number[]> {
  const script = `import { get } from 'node:http';
    import { setTimeout as sleep } from 'node:timers/promises';
    for (const end = Date.now() + 10000; Date.now() < end; await sleep(100)) {
      const at = Date.now();
      const isServed = await new Promise((resolve) =>
        get('http://${ip}:8080/', { agent: false, signal: AbortSignal.timeout(2000) }, (response) =>
          response.on('close', () => resolve(response.complete && response.statusCode === 200)).resume(),
        ).on('error', () => resolve(false)));
      if (!isServed) console.log(String(at));
    }`;
  let times = '';
  while (!isOver())
    times += `${await hosts.laptop.must('node', '--input-type=module', '-e', script)}\n`;
  return times.split('\n').filter(Boolean).map(Number);
}

beforeAll(async () => {
  hosts = await startSshHosts(3, true);
  await hosts.loadImage();
  await hosts.loadImage(await postgresArchive(hosts.dir));
  await must(
    'natswarm node add --init --manager root@s1 root@s2 root@s3 && docker swarm update --autolock=true',
  );
  for (const host of hosts.all)
    await mustRunLong(
      host,
      'systemctl add-wants machine.target ssh.service docker.service natswarm.service',
    );
  await create(
    '--name=web --replicas=2 --publish=8080:80 --stop-grace-period=1s --health-cmd="wget -qO- 127.0.0.1" --health-interval=2s',
    'mkdir /w; echo ok >/w/index.html; exec busybox httpd -f -h /w',
  );
  await create(
    '--name=db --mount=src=data,dst=/data',
    'trap "echo stop >>/data/log; exit" TERM; echo start >>/data/log; sleep 9999 & wait',
  );
}, 400_000);
afterAll(() => hosts?.down());

test('a dry run shows the plan, and changes nothing', async () => {
  const before = await boots();
  expect(await must('natswarm node reboot --all --dry-run')).toMatch(
    /move web[^]*No node was rebooted/,
  );
  expect(await boots()).toEqual(before);
});

test('all nodes reboot, and a volume that only prefers its node stays there', async () => {
  const [before, home] = [await boots(), await homeOfDb()];
  let isOver = false;
  const stamp = 'while read -r line; do echo "$(date +%s%3N) $line"; done';
  const reboots = must(`natswarm node reboot --all 2>&1 | ${stamp}`).finally(() => (isOver = true));
  const failures = await Promise.all(hosts.all.map(({ ip }) => visit(ip, () => isOver)));
  const log = await reboots;
  expect(log).toContain('Rebooted 3 nodes');
  const timeOf = (line: string): number => Number(new RegExp(`(\\d+) ${line}`).exec(log)?.[1]);
  const lost = hosts.all.map(({ name }, i) => {
    const [from, to] = [timeOf(`root@${name}: rebooting`), timeOf(`root@${name}: rebooted`)];
    return failures[i]?.filter((at) => !(at >= from && at <= to));
  });
  expect(lost.flat().map((at) => `lost at ${at}:\n${log}`)).toEqual([]);
  expect((await boots()).filter((boot) => before.includes(boot))).toEqual([]);
  const ask = (script: string) => must(`DOCKER_HOST=ssh://root@s1/run/natswarm.sock ${script}`);
  expect(await ask("docker node ls --format '{{.Status}} {{.Availability}}' | uniq")).toBe(
    'Ready Active',
  );
  expect(await ask('docker node inspect s1 s2 s3')).not.toContain('reboot.');
  expect([await homeOfDb(), await journal()]).toEqual([home, 'start\nstop\nstart']);
}, 600_000);

test('a reboot that is killed continues without a second boot, and starts what it has stopped', async () => {
  const onS3 = '--constraint=node.hostname==s3 --stop-grace-period=0s';
  await create(`--name=once --restart-condition=none ${onS3}`, 'sleep 9999');
  await create(`--name=first --update-order=start-first ${onS3}`, 'sleep 9999');
  await create('--name=broken --detach --constraint=node.labels.absent==1', 'sleep 9999');
  const [, , before] = await boots();
  // the line is printed before the reboot is requested
  const hasBegun = `! ssh -o ConnectTimeout=1 root@s3 cat /proc/1/stat | grep -qw ${before}`;
  await killAt('natswarm node reboot s3 --timeout=25s', 'rebooting', hasBegun);
  // nobody has unlocked it, so the swarm shows it as ready only until its heartbeat expires
  const state = `ssh root@s3 docker -H unix:///run/natswarm.sock info -f '{{.Swarm.LocalNodeState}}'`;
  const isBack = async (): Promise<boolean> =>
    (await boots().then(
      (all) => all[2] !== before,
      () => false,
    )) && (await run(state)).stdout.trim() === 'locked';
  await until(isBack, 60_000, 'the boot');
  const booted = await boots();
  expect(await must('natswarm node reboot s3')).toContain('Rebooted 1 node');
  expect(await boots()).toEqual(booted);
  expect(await must("docker node inspect s3 --format '{{.Spec.Availability}}'")).toBe('active');
  expect(await must("docker service ls -f name=once --format '{{.Replicas}}'")).toBe('1/1');
  await must('docker service rm once first broken');
}, 600_000);

test('a service that cannot move stops the reboot, and a bind mount keeps its task on the node', async () => {
  const server = hosts.host(3);
  await mustRunLong(server, 'mkdir -p /srv/only');
  const onS3 = '--constraint=node.hostname==s3 --stop-grace-period=0s --restart-delay=1s';
  await create(`--name=picky ${onS3} --mount=type=bind,src=/srv/only,dst=/f,ro`, 'sleep 9999');
  await create(
    `--name=kept ${onS3} --mount=type=bind,src=/srv/only,dst=/f`,
    'echo start >>/f/log; sleep 9999',
  );
  for (const name of ['picky', 'kept'])
    await must(`docker service update --detach --constraint-rm=node.hostname==s3 ${name}`);
  const before = await boots();
  expect(await run('natswarm node reboot s3')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/picky cannot start on another node .*\/srv\/only/),
  });
  expect(await boots()).toEqual(before);
  expect(await must('docker service inspect picky')).not.toContain('paused');
  expect(await must("docker service ls -f name=picky --format '{{.Replicas}}'")).toBe('1/1');
  await must('docker service rm picky && natswarm node reboot s3');
  expect(await mustRunLong(server, 'cat /srv/only/log')).toBe('start\nstart');
  await must('docker service rm kept');
}, 600_000);

test('retire abandons a bind mount only on request; it moves PostgreSQL and a local image, although it is killed', async () => {
  const home = await homeOfDb();
  const server = hosts.host(Number(home.slice(1)));
  for (const host of hosts.all) await mustRunLong(host, 'mkdir /srv/files');
  await mustRunLong(server, `docker commit $(docker create ${SLEEP}) only:1`);
  await create(
    `--name=files --constraint=node.hostname==${home} --mount=type=bind,src=/srv/files,dst=/f --stop-grace-period=0s`,
    'sleep 9999',
  );
  expect(await run(`natswarm node retire ${home} --force`)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/\/srv\/files: writable bind mount[^]*fit no other node/),
  });
  await must(`docker service update --quiet --constraint-rm=node.hostname==${home} files`);
  await must(`docker service create --quiet --no-resolve-image --name=pg --publish=5432:5432 --constraint=node.hostname==${home} \\
    --mount=src=pg,dst=${postgres().dataDir} database:1 && docker service update --quiet --constraint-rm=node.hostname==${home} pg`);
  const via = hosts.all.find((host) => host !== server)?.ip;
  const sql = (query: string) =>
    run(`timeout 3 ${postgresBin()}/psql -h ${via} -U postgres -Atc '${query}'`);
  await until(async () => (await sql('create table t (n int)')).code === 0, 30_000, 'PostgreSQL');
  const [acknowledged, lines] = [[] as number[], await journal()];
  let isOver = false;
  const retire = `natswarm node retire ${home} --force --abandon /srv/files`;
  const retired = killAt(retire, '^pg: ')
    .then(() => must(retire))
    .finally(() => (isOver = true));
  for (let n = 1; !isOver; n++, await sleep(100))
    if ((await sql(`insert into t values (${n})`)).code === 0) acknowledged.push(n);
  expect(await retired).toContain(`Retired ${home}`);
  expect(acknowledged.length).toBeGreaterThan(10);
  const rows = (await sql('select n from t')).stdout.split('\n').map(Number);
  expect(acknowledged.filter((n) => !rows.includes(n))).toEqual([]);
  await must(
    `docker context use $(docker context create other --docker host=ssh://root@${home === 's1' ? 's2' : 's1'}/run/natswarm.sock)`,
  );
  expect(await must("docker node ls --format '{{.Hostname}}'")).not.toContain(home);
  expect(await must('natswarm image ls')).toContain('only:1');
  expect(await must("docker service ls --filter name=files --format '{{.Replicas}}'")).toBe('1/1');
  expect(await journal()).toBe(`${lines}\nstop\nstart`);
}, 600_000);
