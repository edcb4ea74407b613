// A shop loses all its servers twice, and is recovered each time with only recovery.json. Each test continues from the previous one.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { BASH, type CommandResult, until } from '../support/engine.ts';
import { TRAEFIK } from '../support/https.ts';
import {
  Bucket,
  domain,
  enableRecovery,
  mustRunLong,
  Shop,
  wipe,
} from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const complete = { postgres: [], sqlite: [], uploads: [], integrity: 'ok' };
const volumes = ['shop_data', 'shop_db', 'shop_uploads'];
/** Servers inherit this machine's restic. After this, one has to download it. */
const moveResticToMirror = `set -e
PATH=/usr/local/lib/natswarm/bin:$PATH
restic=$(command -v restic)
version=$($restic version | cut -d ' ' -f 2)
mkdir -p /srv/v$version && cd /srv/v$version
busybox bzip2 -1 <$restic >restic_\${version}_linux_$(dpkg --print-architecture).bz2
sha256sum *.bz2 >SHA256SUMS
rm -f $restic /usr/bin/restic
echo 'SetEnv RESTIC_RELEASES=copy:/srv' >>/etc/ssh/sshd_config
systemctl restart ssh`;
let hosts: SshHosts;
let bucket: Bucket;
let shop: Shop;
let certificate: string;
/** The writes that were acknowledged before the last backup began. */
let saved: readonly number[];

beforeAll(async () => {
  hosts = await startSshHosts(6);
  bucket = new Bucket(hosts);
  shop = new Shop(hosts);
  await Promise.all([bucket.start(), shop.deploy()]);
  certificate = await shop.certificate(s(1));
  // hides what this machine's other programs write
  for (const host of [s(4), s(5)])
    await mustRunLong(
      host,
      'for dir in /tmp /var/tmp /root/.cache; do mount -m -t tmpfs tmpfs $dir; done',
    );
  await mustRunLong(s(4), moveResticToMirror);
});

afterAll(async () => {
  shop?.pebble.stop();
  await bucket?.stop();
  await hosts?.down();
});

const s = (n: number): SshHost => hosts.host(n);
const must = (script: string): Promise<string> => mustRunLong(hosts.laptop, script);
/** The docker CLI, for the swarm of this server. */
const swarmOf = (host: SshHost, command: string): Promise<string> =>
  mustRunLong(host, `docker -H unix:///run/natswarm.sock ${command}`);

const restoreCommand = (targets: readonly SshHost[], file = 'recovery.json'): string[] => [
  ...'natswarm recovery restore --force'.split(' '),
  file,
  ...targets.map(({ name }) => `root@${name}`),
];
const run = (argv: readonly string[]): Promise<CommandResult> =>
  hosts.laptop.exec(argv, { timeoutMs: 600_000 });

/** Backs up under writes through `entry`. No request may fail, and no task may be replaced. */
async function backUp(entry: SshHost, command: () => Promise<unknown>): Promise<void> {
  const tasks = "service ps shop_db shop_web --format '{{.ID}} {{.DesiredState}}' | sort";
  const before = await swarmOf(entry, tasks);
  const responses = await shop.writeDuring(entry, async () => {
    await shop.untilWritten(5);
    saved = [...shop.acknowledged];
    await command();
    await shop.untilWritten(5);
  });
  expect(responses).toEqual(['200 stored']);
  expect(await swarmOf(entry, tasks)).toBe(before);
  // later writes are lost with the servers
  shop.acknowledged.length = saved.length;
}

/** Leaves the laptop with nothing of the swarm but recovery.json. */
async function forgetSwarm(): Promise<void> {
  await must('rm -rf ~/.docker ~/.config/natswarm');
  expect(await must('ls -A')).toBe('recovery.json');
}

/**
 * The checks after each recovery. They do not wait, because the command has.
 * @param reused a server whose address was in the lost swarm too
 */
async function expectRecovered(
  targets: readonly SshHost[],
  summary: string,
  reused?: SshHost,
): Promise<void> {
  const proxies = await must(
    "docker service ps natswarm-proxy -f desired-state=running --format '{{.Node}}'",
  );
  const entries = targets.filter(({ name }) => proxies.split('\n').includes(name));
  expect(entries).toContain(targets[0]);
  for (const host of entries) {
    expect(await shop.audit(host, saved)).toEqual(complete);
    expect(await shop.certificate(host)).toBe(certificate);
  }
  for (const word of [
    ...volumes,
    domain,
    ...entries.flatMap((host) => (host === reused ? [] : host.ip)),
  ])
    expect(summary).toContain(word);
  const nodes = await must("docker node ls --format '{{.Hostname}} {{.Status}}'");
  expect(nodes.split('\n').toSorted()).toEqual(
    targets.map(({ name }) => `${name} Ready`).toSorted(),
  );
  expect(
    await must("docker info --format '{{.Swarm.Cluster.Spec.EncryptionConfig.AutoLockManagers}}'"),
  ).toBe('true');
}

test('enable backs up every volume under writes, without a failed request or a replaced task', async () => {
  await backUp(s(1), () => enableRecovery(hosts, bucket));
  expect(await must('stat -c %a recovery.json')).toBe('600');
  const status = await must('natswarm recovery status');
  for (const volume of volumes) expect(status).toContain(volume);
  await bucket.cheapenKeys();
});

/** The files that a restore could leave on a server, and its engine's objects. */
const inventory = (host: SshHost): Promise<string> =>
  mustRunLong(
    host,
    `find /etc /tmp /var/tmp /root/.cache /var/lib/natswarm /usr/local/bin /usr/local/lib/natswarm /var/log -maxdepth 2 \\
      -type d -printf '%p\\n' -o ! -path '/var/log/*tmp*' ! -name 'lastlog*' -printf '%p %T@\\n' | sort
    ls -A /run /root; docker ps -aq; docker images -q; docker volume ls -q; pidof node restic; nft list tables`,
  );

async function expectRefusal(file: string, reason: RegExp): Promise<void> {
  const bare = [s(4), s(5)];
  const before = await Promise.all(bare.map(inventory));
  const { code, stderr } = await run(restoreCommand(bare, file));
  expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringMatching(reason) });
  expect(stderr).toContain('s4: downloading restic');
  // the server removes it when the connection has closed
  await until(
    async () => (await s(4).must('ls', '-A', '/tmp')) === '',
    5_000,
    'the removal of restic',
  );
  expect(await Promise.all(bare.map(inventory))).toEqual(before);
  for (const host of bare) await host.must(...BASH, '! command -v natswarm');
}

async function fileWithWrong(part: RegExp): Promise<string> {
  await hosts.laptop.write(
    '../wrong.json',
    (await must('cat recovery.json')).replace(part, 'oops'),
  );
  return '../wrong.json';
}

test('a wrong key changes nothing on bare servers', async () => {
  await expectRefusal(
    await fileWithWrong(/(?<="stateKey": ")..../),
    /key in the recovery file is wrong/,
  );
});

test('a wrong repository password changes nothing on bare servers, unless the state has the right one', async () => {
  await bucket.changePassword('repository-key', 'unknown');
  try {
    await expectRefusal('recovery.json', /wrong password/);
  } finally {
    await bucket.changePassword('unknown', 'repository-key');
  }
  const { code, stdout, stderr } = await run([
    ...restoreCommand([s(4), s(5)], await fileWithWrong(/repository-key/)),
    '--dry-run',
  ]);
  expect({ code, said: stdout + stderr }).toEqual({
    code: 0,
    said: expect.stringMatching(/shop_db +as of/),
  });
  await until(
    async () => (await s(4).must('ls', '-A', '/tmp')) === '',
    5_000,
    'the removal of restic',
  );
});

test('a bucket that only the first server reaches changes nothing on bare servers', async () => {
  const rule = `OUTPUT -p tcp --dport ${Bucket.port} -j REJECT`;
  await mustRunLong(s(5), `iptables -I ${rule}`);
  try {
    await expectRefusal('recovery.json', new RegExp(`s5: [^]*${Bucket.port}`));
  } finally {
    await mustRunLong(s(5), `iptables -D ${rule}`);
  }
});

/** Counts the packets that leave a server, its containers' included. Returns a function that reads the count. */
async function countPackets(
  host: SshHost,
  name: string,
  match: string,
): Promise<() => Promise<number>> {
  const chain = `chain leaving { type filter hook postrouting priority 500; ${match} counter; }`;
  await host.must('nft', `table ip ${name} { ${chain}; }`);
  return async () =>
    Number(/packets (\d+)/.exec(await host.must('nft', 'list', 'table', 'ip', name))?.[1]);
}

test('a drill has the data, and affects neither production nor anything else', async () => {
  const [spare, { gateway }] = [s(6), hosts.fabric];
  const oldNodes = [1, 2, 3].map((n) => s(n).ip);
  const toOldNodes = await countPackets(
    spare,
    'to_old_nodes',
    `ip daddr { ${oldNodes.join(', ')} }`,
  );
  const toAcme = await countPackets(spare, 'to_acme', `ip daddr ${gateway} tcp dport 14000`);
  const outside = (): Promise<unknown[]> =>
    Promise.all([
      bucket.listing(),
      bucket.writeCounters(),
      must('docker context ls; cat ~/.config/natswarm/servers.json'),
    ]);
  const before = await outside();
  expect(before).not.toContainEqual([]);

  await must([...restoreCommand([spare]), '--drill'].join(' '));
  expect(await shop.audit(spare, saved)).toEqual(complete);
  expect((await run([...restoreCommand([s(1)]), '--drill'])).stderr).toContain('the real swarm');

  // Without the drill, a new hostname causes an order at once. Production's job measures the time for that, and for the drill's job.
  await swarmOf(
    spare,
    `service update --detach --label-add natswarm.http.host=${domain},new.example.org shop_web`,
  );
  const runs = new Set<string>();
  const lastRun = "docker service inspect shop_report --format '{{.JobStatus.LastExecution}}'";
  await until(async () => runs.add(await must(lastRun)).size > 2, 30_000, 'two runs in production');
  expect(await spare.must(...'docker ps -aq --filter name=shop_report'.split(' '))).toBe('');

  const connect = `timeout 3 nc ${gateway} ${Bucket.port} -e true && echo open || echo closed`;
  const fromTask = (host: SshHost, service: string): Promise<string> =>
    mustRunLong(host, `docker exec $(docker ps -q --filter name=${service}) sh -c '${connect}'`);
  expect(await fromTask(s(2), 'shop_web')).toBe('open');
  for (const service of ['shop_web', 'shop_db'])
    expect(await fromTask(spare, service)).toBe('closed');

  expect({ toOldNodes: await toOldNodes(), toAcme: await toAcme() }).toEqual({
    toOldNodes: 0,
    toAcme: 0,
  });
  expect(await outside()).toEqual(before);
  expect(await shop.audit(s(1), saved)).toEqual(complete);

  const image = await mustRunLong(
    spare,
    "docker inspect --format '{{.Image}}' $(docker ps -q --filter name=shop_web)",
  );
  await swarmOf(spare, 'swarm leave --force');
  expect(
    await mustRunLong(
      spare,
      `docker run --rm ${image} sh -c '${connect}; ping -c 1 ${s(1).ip} >/dev/null'`,
    ),
  ).toBe('open');
  expect(await toOldNodes()).toBeGreaterThan(0);
  await wipe(spare);
  // only the drill needs frequent runs
  await must(
    "docker service update --detach --label-add 'natswarm.schedule=* * * * *' shop_report",
  );
});

test('after autolock is enabled and all three servers are lost, the drill’s server and a bare one serve every saved write with the old certificate', async () => {
  await must('docker swarm update --autolock=true');
  await backUp(s(1), () => must('natswarm recovery backup'));
  shop.pebble.stop();
  await Promise.all([1, 2, 3].map((n) => s(n).stop()));
  await forgetSwarm();
  for (const bare of [s(4), s(5)])
    expect(await bare.must('docker', 'images', '--format={{.Repository}}:{{.Tag}}')).toBe(TRAEFIK);
  const targets = [s(6), s(4)];
  await expectRecovered(targets, await must(restoreCommand(targets).join(' ')));
});

test('the recovered swarm rotates its unlock key and its CA, and backs up again', async () => {
  await must('docker swarm unlock-key --rotate && docker swarm ca --rotate --quiet');
  await backUp(s(6), () => must('natswarm recovery backup'));
  await must('natswarm recovery status');
});

interface Phase {
  /** The line of progress with which it begins. */
  readonly line: RegExp;
  /** A script that succeeds on the first server once the phase is changing it. */
  readonly isUnderWay?: string;
}

const phases: readonly Phase[] = [
  { line: /reading the backups/ },
  { line: /installing natswarm/, isUnderWay: 'test -e /var/log/natswarm-install.log' },
  {
    line: /restoring the swarm's state/,
    isUnderWay: '! systemctl is-active natswarm || test -e /var/lib/natswarm/node.json',
  },
  { line: /unlocking the manager/ },
  { line: /joining the swarm/ },
  { line: /^shop_\w+: restoring/ },
  { line: /^images: restoring/ },
  { line: /waiting for .* to run/ },
];

/** Runs the restore until it is in this phase, and kills it. */
async function killIn(
  { line, isUnderWay }: Phase,
  targets: readonly [SshHost, SshHost],
): Promise<void> {
  const [program = '', ...args] = [...hosts.laptop.entering, ...restoreCommand(targets)];
  const child = spawn(program, args, {
    env: { PATH: process.env['PATH'] },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const exit = once(child, 'exit');
  const shown: string[] = [];
  try {
    for await (const text of createInterface(child.stderr)) {
      shown.push(text);
      if (line.test(text)) break;
    }
    expect(shown).toContainEqual(expect.stringMatching(line));
    if (isUnderWay !== undefined)
      await until(
        async () => (await targets[0].run(...BASH, isUnderWay)).code === 0,
        20_000,
        isUnderWay,
      );
  } finally {
    child.kill('SIGKILL');
    child.stderr.destroy();
  }
  expect(await exit).toEqual([null, 'SIGKILL']);
}

test('recovery.json still restores, and a restore that is killed in each phase continues when it is run again', async () => {
  await Promise.all([s(4).stop(), wipe(s(6))]);
  await forgetSwarm();
  const targets = [s(5), s(6)] as const;
  for (const phase of phases) await killIn(phase, targets);
  await expectRecovered(targets, await must(restoreCommand(targets).join(' ')), s(6));
});
