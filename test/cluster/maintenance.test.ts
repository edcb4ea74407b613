// Three managers are rebooted, and one is retired, from a laptop. The tests build on each other.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { BASH, type CommandResult, SLEEP } from '../support/engine.ts';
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

/** Requests the site through one host. Resolves with the failures, apart from those between its shutdown and its return. */
async function visit(name: string, ip: string, isOver: () => boolean): Promise<readonly string[]> {
  const script = `for i in 1 2 3 4 5; do curl -sf -m 2 http://${ip}:8080/ || echo failed; sleep 0.1; done`;
  let responses = '';
  while (!isOver()) responses += (await run(script)).stdout;
  // the host's own reboot is one unbroken series
  return (responses.match(/(?:failed\n)+/g) ?? []).slice(1).map((series) => `${name}: ${series}`);
}

beforeAll(async () => {
  hosts = await startSshHosts(3, true);
  await hosts.loadImage();
  await must(
    'natswarm node add --init --manager root@s1 root@s2 root@s3 && docker swarm update --autolock=true',
  );
  for (const host of hosts.all)
    await mustRunLong(
      host,
      'systemctl add-wants machine.target ssh.service docker.service natswarm.service',
    );
  await create(
    '--name=web --replicas=2 --publish=8080:80 --stop-grace-period=1s',
    'mkdir /w; echo ok >/w/index.html; exec busybox httpd -f -h /w',
  );
  await create(
    '--name=db --mount=src=data,dst=/data',
    'trap "echo stop >>/data/log; exit" TERM; echo start >>/data/log; sleep 9999 & wait',
  );
});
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
  const reboots = must('natswarm node reboot --all').finally(() => (isOver = true));
  const failures = await Promise.all(
    hosts.all.map(({ name, ip }) => visit(name, ip, () => isOver)),
  );
  expect(await reboots).toContain('Rebooted 3 nodes');
  expect(failures).toEqual([[], [], []]);
  expect((await boots()).filter((boot) => before.includes(boot))).toEqual([]);
  const ask = (script: string) => must(`DOCKER_HOST=ssh://root@s1/run/natswarm.sock ${script}`);
  expect(await ask("docker node ls --format '{{.Status}} {{.Availability}}' | uniq")).toBe(
    'Ready Active',
  );
  expect(await ask('docker node inspect s1 s2 s3')).not.toContain('reboot.');
  expect([await homeOfDb(), await journal()]).toEqual([home, 'start\nstop\nstart']);
}, 600_000);

test('retire refuses to abandon a bind mount, and then moves the volume and a local image', async () => {
  const home = await homeOfDb();
  const server = hosts.host(Number(home.slice(1)));
  await mustRunLong(server, `mkdir /srv/files && docker commit $(docker create ${SLEEP}) only:1`);
  await create(
    `--name=files --constraint=node.hostname==${home} --mount=type=bind,src=/srv/files,dst=/f --stop-grace-period=0s`,
    'sleep 9999',
  );
  expect(await run(`natswarm node retire ${home} --force`)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/\/srv\/files: writable bind mount[^]*fit no other node/),
  });
  await must('docker service rm files');
  expect(await must(`natswarm node retire ${home} --force`)).toContain(`Retired ${home}`);
  await must(
    `docker context use $(docker context create other --docker host=ssh://root@${home === 's1' ? 's2' : 's1'}/run/natswarm.sock)`,
  );
  expect(await must("docker node ls --format '{{.Hostname}}'")).not.toContain(home);
  expect(await must('natswarm image ls')).toContain('only:1');
  expect(await journal()).toBe('start\nstop\nstart\nstop\nstart');
}, 600_000);
