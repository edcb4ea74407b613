// `natswarm run` from a laptop over SSH. The manager is s1, and the data is on the worker s2.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import type { AuditEntry } from '../../cmd/commands/audit-entry.ts';
import { BASH, type CommandResult, SLEEP, until, WEB_1 } from '../support/engine.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { RunningCommand } from '../support/running-command.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;

const docker = (args: string): Promise<string> =>
  hosts
    .host(1)
    .must(...BASH, `set -e; export DOCKER_HOST=unix:///run/natswarm.sock; docker ${args}`);
const create = (name: string, rest: string): Promise<string> =>
  docker(`service create --quiet --no-resolve-image --name ${name} ${rest}`);
const natswarm = ['natswarm', '--host=ssh://root@s1'];
const run = (...args: string[]): Promise<CommandResult> =>
  hosts.laptop.run(...natswarm, 'run', ...args);
const shell = (script: string): Promise<CommandResult> =>
  hosts.laptop.run(...BASH, `export NATSWARM_HOST=ssh://root@s1; ${script}`);
const start = (...args: string[]): RunningCommand =>
  new RunningCommand([...hosts.laptop.entering, ...natswarm, ...args]);
const untilPrinted = (command: RunningCommand, text: string): Promise<void> =>
  until(() => command.stdout.includes(text), 30_000, `"${text}"`);

async function untilNoRunIsLeft(): Promise<void> {
  const lists = (): Promise<string[]> =>
    Promise.all([
      docker('service ls'),
      ...hosts.all.map((host) => host.must('docker', 'ps', '--all')),
    ]);
  await until(async () => !(await lists()).join().includes('-run-'), 45_000, 'the removal');
}

beforeAll(async () => {
  hosts = await startSshHosts(2);
  await hosts.loadImage();
  await mustRunLong(hosts.laptop, 'natswarm node add --init root@s1 && natswarm node add root@s2');
  await docker('network create --driver overlay back');
  await docker('secret create token - <<<hunter2');
  const stack = '--label com.docker.stack.namespace=shop --label natswarm.protect=true';
  await create(
    'shop_db',
    `${stack} --constraint node.hostname==s2 --network name=back,alias=db --hostname dbhost --publish 8080:80 \
      --secret token --env 'WHO={{.Service.Name}}.{{.Task.Slot}}' --mount 'src=data-{{.Task.Slot}},dst=/data' \
      --health-cmd 'test -z "$(pidof sleep)"' --health-interval 1s --health-retries 1 \
      ${WEB_1} sh -c 'test -e /data/row || echo first >/data/row; exec start-web'`,
  );
  await docker('service update --quiet --constraint-rm node.hostname==s2 shop_db');
  await create('crash', `--detach --constraint node.hostname==s1 --env A=1 ${SLEEP} false`);
});
afterAll(() => hosts?.down());

test('a command gets the variables, secrets and data of a service on another node, with a warning about the writer', async () => {
  expect(
    await run('shop_db', 'sh', '-c', 'echo $WHO; cat /run/secrets/token /data/row'),
  ).toMatchObject({
    code: 0,
    stdout: 'shop_db.1\nhunter2\nfirst\n',
    stderr: expect.stringContaining('volume data-1 is also mounted writable by shop_db.1'),
  });
  await untilNoRunIsLeft();
});

test('a command runs while its service crashes, and has the exit code and both streams of its container', async () => {
  const { code, stdout, stderr } = await run('crash', 'sh', '-c', 'echo $A; echo oops >&2; exit 7');
  expect([code, stdout]).toEqual([7, '1\n']);
  expect(stderr).toMatch(/^oops$/m);
});

test.each([
  [['crash', 'no-such-program'], 127, 'the container did not start'],
  [['absent', 'true'], 125, 'service absent not found'],
])('%j fails with a reason', async (args, code, reason) => {
  expect(await run(...args)).toMatchObject({ code, stderr: expect.stringContaining(reason) });
});

test('binary input passes through an image without a shell on another node, and reaches no log', async () => {
  const importImage = `cd $(mktemp -d); docker cp $(docker create ${SLEEP}):/bin/busybox cat
    tar -c cat | docker import - bare:1`;
  await hosts.host(2).must(...BASH, importImage);
  await create(
    'bare',
    '--detach --replicas 0 --constraint node.hostname==s2 --entrypoint /absent bare:1',
  );
  const { code, stderr } = await shell(`set -eo pipefail; head -c 20000000 /dev/urandom >in
    natswarm run --entrypoint '' bare /cat <in | cmp - in`);
  expect([code, stderr]).toEqual([0, expect.not.stringContaining('natswarm:')]);
  await using command = start('run', '--entrypoint=/cat', 'bare', '-');
  command.child.stdin.write('open\n');
  await untilPrinted(command, 'open');
  const driver = `docker inspect --format {{.HostConfig.LogConfig.Type}} $(docker ps -qf name=bare-run)`;
  expect(await hosts.host(2).must(...BASH, driver)).toBe('none');
  command.child.stdin.end();
  expect(await command.ended).toBe(0);
});

test('-it gives the command a terminal of the client’s size, which passes Ctrl+C on', async () => {
  const session = `stty rows 31 cols 97; ${natswarm.join(' ')} run -it shop_db sh`;
  const script = ['script', '--quiet', '--return', '--command', session, '/dev/null'];
  await using terminal = new RunningCommand([...hosts.laptop.entering, ...script]);
  const type = (text: string): boolean => terminal.child.stdin.write(text);
  await untilPrinted(terminal, '# ');
  type('until [ "$(stty size)" = "31 97" ]; do usleep 50000; done; stty size | tr " " x; cat\r');
  await untilPrinted(terminal, '31x97');
  type('\u0003');
  await untilPrinted(terminal, '^C');
  type('exit 5\r');
  expect(await terminal.ended).toBe(5);
});

test('a run reaches its service, has none of its names, ports or health check, and gets the client’s signals', async () => {
  const script = `trap 'exit 9' INT; wget -qO- db; echo address $(hostname -i); sleep 600 & wait`;
  await using command = start('run', 'shop_db', 'sh', '-c', script);
  await untilPrinted(command, 'address');
  expect(command.stdout).toContain('on dbhost');
  const address = /address (\S+)/.exec(command.stdout)?.[1] ?? '';
  const lookups = 'for n in db tasks.db shop_db tasks.shop_db dbhost; do nslookup -type=a $n; done';
  const found = (await docker(`exec shop_db.1 sh -c '${lookups}'`)).match(/(?<=Address: )10\.\S+/g);
  expect(found).toHaveLength(5);
  expect(address).toMatch(/^10\./);
  expect(found).not.toContain(address);
  const format = '{{.Config.Healthcheck.Test}} {{.HostConfig.PortBindings}}';
  const inspect = `docker inspect --format '${format}' $(docker ps -qf name=shop_db-run)`;
  expect(await hosts.host(2).must(...BASH, inspect)).toBe('[NONE] map[]');
  expect(await docker('service ls --filter name=shop_db-run --format {{.Ports}}')).toBe('');
  expect(await hosts.laptop.run(...natswarm, 'logs', 'shop')).toMatchObject({
    code: 0,
    stderr: '',
  });
  // Ctrl+C signals the whole process group.
  process.kill(-Number(command.child.pid), 'SIGINT');
  expect(await command.ended).toBe(9);
});

test('the container of a killed client is removed, while that of a live client stays', async () => {
  await using live = start('run', 'crash', 'sh', '-c', 'echo up; cat');
  await untilPrinted(live, 'up');
  await using killed = start('run', 'shop_db', 'sh', '-c', 'echo up; exec start-sleep');
  await untilPrinted(killed, 'up');
  killed.child.kill('SIGKILL');
  const isGone = async (): Promise<boolean> =>
    !(await hosts.host(2).must('docker', 'ps', '--all')).includes('-run-');
  await until(isGone, 45_000, 'the removal');
  live.child.stdin.end('still here\n');
  expect([await live.ended, live.stdout]).toEqual([0, 'up\nstill here\n']);
  await untilNoRunIsLeft();
});

test('the audit log has runs, execs and port forwards, without arguments', async () => {
  await docker('exec shop_db.1 echo marker');
  await hosts.host(1).must('docker', 'run', '--detach', '--name=plain', SLEEP);
  await docker('exec plain echo marker');
  await using forward = start('port-forward', 'shop_db.1', '18080:80');
  await untilPrinted(forward, 'forwarding');
  await shell('for n in 1 2 3; do curl -s 127.0.0.1:18080; done');
  const audit = (...flags: string[]): Promise<string> =>
    hosts.laptop.must(...natswarm, 'audit', ...flags);
  await until(async () => (await audit()).includes('port-forward'), 10_000, 'the entry');
  const text = await audit('--json');
  expect(text).not.toMatch(/marker|start-sleep|container\.(?:run|attend|remove)/);
  const entries = text.split('\n').map((line) => JSON.parse(line) as AuditEntry);
  const of = (wanted: string): readonly AuditEntry[] =>
    entries.filter(({ command }) => command === wanted);
  const task = { via: 'user root', name: 'shop_db', change: 'shop_db.1 on node s2' };
  expect(of('port-forward')).toMatchObject([task]);
  expect(of('exec').slice(-2)).toMatchObject([task, { kind: 'container', name: 'plain' }]);
  expect(of('run')[0]).toMatchObject({ via: 'user root', kind: 'service', name: 'shop_db' });
  expect(await audit('--service', 'shop_db')).toMatch(/user root +run +service shop_db/);
});

test('a command finds the data of a service without replicas, and fails if that node is drained', async () => {
  await docker('service scale shop_db=0');
  await until(
    async () => (await hosts.host(2).must('docker', 'ps', '-q')) === '',
    30_000,
    'the stop',
  );
  expect(await run('shop_db', 'cat', '/data/row')).toMatchObject({
    code: 0,
    stdout: 'first\n',
    stderr: expect.not.stringContaining('Warning'),
  });
  await using interrupted = start('run', 'shop_db', 'sh', '-c', 'echo up; exec start-sleep');
  await untilPrinted(interrupted, 'up');
  await docker('node update --availability drain s2');
  expect(await interrupted.ended).toBe(125);
  expect(interrupted.stderr).toContain('node s2 was drained');
  expect(await run('shop_db', 'cat', '/data/row')).toMatchObject({
    code: 125,
    stderr: expect.stringContaining('volume data-1 is on node s2, which is drained'),
  });
  await untilNoRunIsLeft();
});
