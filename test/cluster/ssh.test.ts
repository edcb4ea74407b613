// A swarm that is set up, used and upgraded from a laptop. Each test continues from the previous one.

import { spawn } from 'node:child_process';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { BASH, type CommandResult, until } from '../support/engine.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;

beforeAll(async () => {
  hosts = await startSshHosts(4);
  await hosts.loadImage();
});
afterAll(() => hosts?.down());

const run = (script: string): Promise<CommandResult> => hosts.laptop.run(...BASH, script);
const must = (script: string): Promise<string> => hosts.laptop.must(...BASH, script);
const on = (n: number, script: string): Promise<string> => hosts.host(n).must(...BASH, script);
const onAll = (script: string): Promise<string[]> =>
  Promise.all([1, 2, 3].map((n) => on(n, script)));
const failure = (pattern: RegExp): Record<string, unknown> => ({
  code: 1,
  stderr: expect.stringMatching(pattern),
});
const untilPrints = (script: string, text: string): Promise<void> =>
  until(async () => (await run(script)).stdout.includes(text), 20_000, `${text} from ${script}`);
const logins = (): Promise<number> => hosts.host(1).logins();
const daemons = 'systemctl show natswarm --property InvocationID';

/** Runs a command until `body` ends, then kills it. */
async function whileRunning(command: string, body: () => Promise<void>): Promise<void> {
  const [program = '', ...args] = [...hosts.laptop.entering, ...command.split(' ')];
  const child = spawn(program, args, { env: { PATH: process.env['PATH'] }, stdio: 'ignore' });
  try {
    await body();
  } finally {
    child.kill('SIGKILL');
  }
}

test('one unusable server stops node add before anything is changed', async () => {
  const add = (other: string): Promise<CommandResult> =>
    run(`natswarm node add --init root@s1 ${other}`);
  const { ip } = hosts.host(2);
  expect(await add(`root@${ip}`)).toMatchObject(failure(/host key is unknown. Run "ssh root@10/));
  await must(`echo ${ip} $(cat ~/.ssh/id_ed25519.pub) >>~/.ssh/known_hosts`);
  expect(await add(`root@${ip}`)).toMatchObject(failure(/host key has changed/));
  expect(await add('stranger@s2')).toMatchObject(failure(/Permission denied.*ssh-copy-id/));
  await on(
    2,
    'useradd -m -p "*" guest; mv /etc/os-release{,.old}; echo ID=alpine >/etc/os-release',
  );
  expect(await add('guest@s2')).toMatchObject(failure(/cannot become root.*Log in as root/));
  expect(await add('root@s2')).toMatchObject(failure(/operating system \(alpine\). Use Debian/));
  await on(2, 'mv /etc/os-release{.old,}');
  expect(await run('natswarm node add root@s1')).toMatchObject(failure(/with --init/));
  expect(await run('natswarm tree -H ssh://root@s1')).toMatchObject(failure(/node add root@s1/));
  await onAll('test ! -e /var/log/natswarm-install.log -a ! -e /usr/local/bin/natswarm');
  expect(await must('docker context ls --quiet')).toBe('default');
});

test('a duplicate hostname, an unknown interface and a Docker Swarm are reported before anything is changed', async () => {
  const add = 'natswarm node add --init root@s1 root@s2';
  await on(2, 'hostname s1');
  expect(await run(add)).toMatchObject(failure(/hostname s1 is also that of root@s2/));
  await on(2, 'hostname s2');
  expect(await run(`${add} --advertise-addr eth9`)).toMatchObject(failure(/eth9 is neither/));
  await on(
    2,
    `systemctl stop docker.socket docker; cp -a /etc/docker{,.old}
    printf '{\\n"data-root" :\\n"/var/lib/docker/other root"}' >/etc/docker/daemon.json
    install -D /dev/null '/var/lib/docker/other root/swarm/docker-state.json'`,
  );
  expect(await run(add)).toMatchObject(failure(/is in a Docker Swarm/));
  await on(
    2,
    '! pidof dockerd && rm -r /etc/docker && mv /etc/docker{.old,} && systemctl start docker',
  );
  await on(
    2,
    `printf '#!/bin/sh\\necho 26.1.5' | install /dev/stdin /usr/local/sbin/dockerd
    sed -i.old '/^Package: docker.io$/,/^$/d' /var/lib/dpkg/status`,
  );
  expect(await run(add)).toMatchObject(failure(/26.1.5 is too old.*\nNo server was changed/));
  await on(2, 'rm /usr/local/sbin/dockerd; mv /var/lib/dpkg/status{.old,}');
  await onAll('test ! -e /var/log/natswarm-install.log');
});

test('--init works through sudo and with several addresses, and docker uses its context', async () => {
  await on(1, 'ip address add 192.0.2.7/24 dev eth0');
  const before = await logins();
  const { stdout, stderr } = await run('natswarm node add ops@s1 --init');
  expect(stdout).toContain('1 manager');
  expect(stderr).not.toContain('waiting for natswarm');
  expect(stderr.split('\n').length).toBeLessThan(20);
  expect(await logins()).toBe(before + 1);
  expect(await must('docker info --format {{.Swarm.NodeAddr}}')).toBe(hosts.host(1).ip);
  expect(await must('stat -c %a ~/.config/natswarm/servers.json')).toBe('600');
  const again = 'natswarm node add ops@s1 --init --advertise-addr';
  expect(await run(`${again} 192.0.2.7`)).toMatchObject(failure(/already advertises 10\./));
  await must(`${again} ${hosts.host(1).ip}`);
});

test('node add continues after an interruption, restarts no member, and logs no token', async () => {
  const add = 'natswarm node add root@s2 ops@s3 --manager';
  await on(2, 'echo "echo Welcome; printf uid=7" >/root/.bashrc');
  const isInstalling = async (): Promise<boolean> =>
    (await hosts.host(2).run('test', '-e', '/var/log/natswarm-install.log')).code === 0;
  await whileRunning(add, () => until(isInstalling, 20_000, 'the installer'));
  expect(await run(`${add} --verbose`)).toMatchObject({
    stdout: expect.stringContaining('3 managers'),
    stderr: expect.stringMatching(/root@s2: warning: .*\.bashrc[^]*waiting for natswarm/),
  });
  const before = await onAll(daemons);
  expect(await must('natswarm node add ops@s1 root@s2 --init')).toContain('3 managers');
  expect(await onAll(daemons)).toEqual(before);
  // sudo logs the arguments of each command
  const log = await on(3, 'journalctl; cat /var/log/natswarm-install.log');
  expect(log).toContain('dial-stdio');
  expect(log).not.toContain(await must('docker swarm join-token --quiet manager'));
});

const compose = (mount: string): string => `
services:
  web:
    build: .
    volumes: ['./page.txt:/www/page.txt:ro', '${mount}']
volumes: { data: {} }`;

test('deploy builds and sends configs over one connection, and rejects mounts that it cannot send', async () => {
  const { laptop } = hosts;
  await laptop.write('Dockerfile', 'FROM natswarm-web:1\nCOPY page.txt /data/built.txt\n');
  await laptop.write('page.txt', 'from the laptop');
  for (const mount of ['.:/data', '~/data:/data', './absent:/data:ro']) {
    await laptop.write('compose.yaml', compose(mount));
    expect(await run('natswarm deploy')).toMatchObject(failure(/cannot bind-mount.*\n {2}web: /));
  }
  await laptop.write('compose.yaml', compose('data:/data'));
  const before = await logins();
  expect(await must('natswarm deploy --resolve-image never shop')).toContain('shop is running');
  expect(await logins()).toBe(before + 1);
  await must(
    'mkdir ~/.docker/cli-plugins; ! c=$(which docker-compose) || ln -s $c ~/.docker/cli-plugins',
  );
  await must('natswarm deploy --resolve-image never --dry-run shop');
  expect(await logins()).toBe(before + 2);
});

test.each([
  ['s2', 'no'],
  ['s3', 'yes'],
])('streams work through %s with DisableForwarding %s', async (name, isDisabled) => {
  const n = Number(name[1]);
  await on(n, `echo DisableForwarding ${isDisabled} >>/etc/ssh/sshd_config; systemctl restart ssh`);
  const natswarm = `env DOCKER_HOST=ssh://root@${name} natswarm`;
  await whileRunning(`${natswarm} port-forward shop_web.1 808${n}:80`, () =>
    untilPrints(`curl -s 127.0.0.1:808${n}/page.txt`, 'from the laptop'),
  );
  await whileRunning(`${natswarm} dashboard --port 795${n}`, () =>
    untilPrints(`curl -s 127.0.0.1:795${n}`, 'page.js'),
  );
  expect(await must(`${natswarm} top`)).toContain('shop');
  await must('mkdir -p ~/in; head -c 20M /dev/urandom >~/in/file');
  const upload = `tar -cC ~/in . | ${natswarm} volume import copy${n} --to`;
  expect(await run(`${upload} s9`)).toMatchObject(failure(/s9 not found/));
  await must(`${upload} s1`);
  await must(`${natswarm} volume export copy${n} | tar -xO | cmp - ~/in/file`);
  const isClosed = async (): Promise<boolean> =>
    (await on(n, 'ss -Ht state established sport = 22')) === '';
  await until(isClosed, 5_000, 'the connections of killed commands to close');
});

test('doctor examines the server, and a user without access gets the remedy', async () => {
  expect(await must('natswarm doctor')).toMatch(RegExp(`node address +${hosts.host(1).ip}`));
  await on(1, `mkdir "/tmp/it's \\$x"; echo '{ x' >"/tmp/it's \\$x/node.json"`);
  const { stdout } = await hosts.laptop.run('natswarm', 'doctor', '--state-dir', "/tmp/it's $x");
  expect(stdout).toContain('line 1, column 3');
  expect(await run('natswarm tree -H ssh://guest@s2')).toMatchObject(failure(/docker group/));
});

test('node upgrade refuses a wrong destination, and to lose the quorum', async () => {
  expect(await must('natswarm node upgrade')).toContain('Nothing to upgrade');
  await hosts.laptop.setVersion('9.0.0+abcdef0');
  await must('docker node update --label-add ssh.destination=root@s3 s2');
  expect(await run('natswarm node upgrade')).toMatchObject(failure(/is not node s2/));
  await must('docker node update --label-add ssh.destination=root@s2 s2');
  await on(3, 'systemctl stop natswarm.socket natswarm');
  await untilPrints('docker node ls', 'Unreachable');
  expect(await run('natswarm node upgrade s2')).toMatchObject(failure(/lose the quorum.*: s3/));
  expect((await onAll('natswarm --version')).join()).not.toContain('9.0.0');
});

test('node upgrade stops at the first failure', async () => {
  const before = await onAll(daemons);
  await on(3, 'mount --bind -o ro /usr/local/lib/natswarm{,}');
  expect(await run('natswarm node upgrade')).toMatchObject(
    failure(/Docker Engine \d[^]*Read-only.*\nStopped after upgrading 0 of 3/),
  );
  expect(await onAll(daemons)).toEqual(before);
  await on(3, 'umount /usr/local/lib/natswarm');
  expect(await must('natswarm node upgrade s3')).toContain('Upgraded 1 node');
});

test('node upgrade unlocks managers, while writes succeed and containers keep running', async () => {
  await must('docker swarm update --autolock');
  const containers = await onAll('docker ps --quiet');
  const writes = on(
    3,
    'until [ -e /tmp/done ]; do natswarm swarm label n=$((++n)) || exit; sleep 0.5; done',
  );
  const upgrade = async (): Promise<CommandResult> => {
    const result = await run('natswarm node upgrade');
    await on(3, 'touch /tmp/done');
    return result;
  };
  const [result] = await Promise.all([upgrade(), writes]);
  expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining('Upgraded 2 nodes') });
  expect((await must('docker node ls')).match(/Ready.*natswarm-9\.0\.0/g)).toHaveLength(3);
  expect(await onAll('docker ps --quiet')).toEqual(containers);
});

test('node upgrade says that it waits for an earlier installation', async () => {
  await on(3, 'systemd-run --unit=earlier flock /run/natswarm-install.lock sleep infinity');
  const output = await must(`
    natswarm node upgrade --reinstall s3 2>&1 | while read -r line; do
      echo "$line"
      case $line in *'an earlier installation'*) ssh -n root@s3 systemctl stop earlier ;; esac
    done`);
  expect(output).toMatch(/waiting for an earlier installation[^]*Upgraded 1 node/);
});

test('a manager whose daemon hangs is replaced by another, except by follow and --host', async () => {
  await must('docker swarm update --autolock=false');
  await on(1, 'systemctl kill --kill-who=main --signal=STOP natswarm');
  const [label, ...pinned] = await Promise.all(
    ['swarm label hung=1', 'follow', 'tree -H ssh://ops@s1'].map((args) => run(`natswarm ${args}`)),
  );
  await on(1, 'systemctl kill --kill-who=main --signal=CONT natswarm');
  expect(label).toMatchObject({ code: 0, stderr: expect.stringContaining('Using the manager') });
  expect(pinned).toMatchObject([failure(/ops@s1/), failure(/ops@s1/)]);
});

test('node add records the context and a manager’s second destination; an isolated manager is replaced', async () => {
  await untilPrints('docker node ls | grep -cE "Ready.*(Reachable|Leader)"', '3');
  const file = '~/.config/natswarm/servers.json';
  await must(`rm ${file}; natswarm node add root@s2 ops@s3 root@s1`);
  const recorded = await must(`grep -o '[a-z]*@s[0-9]' ${file} | sort`);
  expect(recorded.split('\n')).toEqual(['ops@s1', 'ops@s3', 'root@s1', 'root@s2']);
  const rules = (verb: string): string =>
    [2, 3]
      .flatMap((n) => [`INPUT -s ${hosts.host(n).ip}`, `OUTPUT -d ${hosts.host(n).ip}`])
      .map((rule) => `iptables ${verb} ${rule} -j DROP`)
      .join('; ');
  await on(1, rules('-I'));
  await untilPrints(
    'ssh root@s2 docker -H unix:///run/natswarm.sock node ls | grep -c Unreachable',
    '1',
  );
  const label = await run('natswarm swarm label isolated=1');
  await on(1, rules('-D'));
  expect(label).toMatchObject({ code: 0, stderr: expect.stringContaining('Using the manager') });
});

test('a write whose connection is lost is not repeated on another manager', async () => {
  await untilPrints('docker node ls | grep -cE "Ready.*(Reachable|Leader)"', '3');
  // without forwarding, each request runs the server's docker CLI; this one drops writes
  await on(1, 'echo DisableForwarding yes >>/etc/ssh/sshd_config; systemctl restart ssh');
  const docker = await on(1, 'd=$(command -v docker); mv $d{,.real}; echo $d');
  const script = '[[ $line = POST* ]] || exec $0.real "$@" < <(echo "$line"; cat)';
  await hosts.host(1).write(docker, `#!/bin/bash\nread -r line\n${script}\n`, '755');
  expect(await run('natswarm swarm label lost=1')).toMatchObject(failure(/may have been applied/));
  await on(1, `mv ${docker}{.real,}`);
  expect(await must('natswarm swarm label')).not.toContain('lost');
});

test('after a power failure of the context’s manager, commands use another one', async () => {
  await hosts.host(1).stop();
  const start = performance.now();
  expect(await run('natswarm swarm label after=1')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/ops@s1.*\n.*point docker/),
  });
  // less than the timeout of a login; failover.test.ts asserts the exact deadline
  expect(performance.now() - start).toBeLessThan(25_000);
  expect((await run('natswarm doctor')).stdout).toContain('node address');
  // ops is not in the docker group of s3
  await on(2, 'systemctl stop ssh');
  expect((await run('natswarm tree')).stderr).toContain('Using the manager ops@s3');
  await on(2, 'systemctl start ssh');
});

test('node add succeeds with a warning while a manager is down, and switches the context', async () => {
  await on(2, 'rm /root/.bashrc');
  const warned = { code: 0, stderr: expect.stringMatching(/warning: .* down .*: s1/) };
  const added = await run('natswarm node add root@s4');
  expect(added).toMatchObject(warned);
  expect(added.stderr).not.toContain('firewall');
  const [, remedy = ''] = /"(natswarm node add .* --init)"/.exec(added.stderr) ?? [];
  expect(await run(remedy)).toMatchObject(warned);
  await must('docker node promote s4');
  const managers =
    'natswarm tree >/dev/null; grep -c isManager.*true ~/.config/natswarm/servers.json';
  await untilPrints(managers, '5');
});
