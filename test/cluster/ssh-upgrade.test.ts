// `natswarm node upgrade` on an autolocked swarm of 0.4.0, with the managers s1 to s3. Each test continues from the previous one.

import { afterAll, test as always, beforeAll, expect } from '@jest/globals';
import { floorLevel } from '../../domain/store/format/levels.ts';
import { version } from '../../daemon/version.ts';
import { must } from '../support/debian-host.ts';
import { BASH, type CommandResult, SLEEP, until } from '../support/engine.ts';
import { on, untilOn } from '../support/parity/servers.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { releasedCommand } from '../support/released-command.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;
let containers: readonly string[];

const laptop = (script: string): Promise<string> => mustRunLong(hosts.laptop, `set -e; ${script}`);
const attempt = (script: string): Promise<CommandResult> =>
  hosts.laptop.exec([...BASH, script], { timeoutMs: 900_000 });
const onAll = (script: string): Promise<readonly string[]> =>
  Promise.all(hosts.all.map((host) => on(host, script)));
const setLabels = (flag: string, ...names: readonly string[]): Promise<string> =>
  laptop(`for name in ${names.join(' ')}; do docker node update ${flag} $name; done`);
const [removal, addition] = [
  '--label-rm=ssh.destination',
  '--label-add=ssh.destination=root@$name',
];

async function refusalOf(command: string): Promise<string> {
  const { code, stderr } = await attempt(command);
  expect(code).toBe(1);
  expect(await onAll('natswarm version')).toEqual(
    hosts.all.map(() => expect.stringMatching(/^0\.4\.0/)),
  );
  return stderr;
}

beforeAll(async () => {
  hosts = await startSshHosts(5);
  const released = await releasedCommand(hosts, '2ba1786b');
  await laptop(`${released} node add --init --manager root@s1 root@s2 root@s3`);
  await laptop(`${released} node add root@s4 root@s5`);
  await hosts.loadImage();
  await laptop(`docker swarm update --autolock
    docker service create --quiet --no-resolve-image --name web --replicas 5 --label natswarm.outage.grace=0s ${SLEEP}`);
  containers = await onAll('docker ps --quiet');
  expect(containers).not.toContain('');
});
afterAll(() => hosts?.down());

test.each(['node add root@s5', 'node add root@s1 --init'])(
  '"%s" names the upgrade as its remedy',
  async (command) => {
    expect(await refusalOf(`natswarm ${command}`)).toMatch(
      /run "natswarm node upgrade".*\nNo server was changed/,
    );
  },
);

test.each([
  ['s1 s2 s3', /too: s[45], s[45]\./],
  ['s2 s3 s4 s5', /too: s1\./],
])('an upgrade of only %s is refused', async (names, refusal) => {
  expect(await refusalOf(`natswarm node upgrade ${names}`)).toMatch(refusal);
});

test('an upgrade that would leave no majority of working managers is refused', async () => {
  await setLabels(removal, 's2', 's3');
  const refusal = await refusalOf('natswarm node upgrade');
  for (const text of ['a majority', 's2: no SSH destination', 's3: no SSH destination'])
    expect(refusal).toContain(text);
  await setLabels(addition, 's2', 's3');
});

test('the Debian package warns on an outdated manager and worker, and does not refuse', async () => {
  const quickly = { BUILD: 'no', DPKG_DEB_COMPRESSOR_TYPE: 'none' };
  const deb = await must(['deploy/deb', hosts.dir], quickly);
  await must(['dpkg-deb', '--control', deb, `${hosts.dir}/control`]);
  for (const host of [hosts.host(1), hosts.host(4)]) {
    await host.feed(`${hosts.dir}/control/preinst`, ...BASH, 'cat >/srv/preinst');
    const output = await on(host, 'PATH=/usr/sbin:/usr/bin bash /srv/preinst install 2>&1');
    expect(output).toMatch(/^warning: .*before 0\.7.*natswarm node upgrade/s);
  }
});

/** Freezes the leader during the second follower's upgrade, so that an upgraded manager takes over before the leader's turn. */
async function deposeEarly(leader: SshHost, followers: readonly SshHost[]): Promise<void> {
  const hasBegun = async (host: SshHost): Promise<boolean> =>
    (await host.run('flock', '-n', '/run/natswarm-install.lock', 'true')).code !== 0;
  const begun = new Set<SshHost>();
  const haveBegun = async (): Promise<boolean> => {
    for (const host of followers) if (await hasBegun(host)) begun.add(host);
    return begun.size === followers.length;
  };
  await until(haveBegun, 120_000, 'the second installation');
  await on(leader, 'systemctl kill --kill-who=main --signal=STOP natswarm');
  const [first] = begun;
  const isRaised = `grep -q '"featureLevel": *${floorLevel}' /var/lib/natswarm/level.json`;
  await untilOn(first as SshHost, isRaised);
  await on(leader, 'systemctl kill --kill-who=main --signal=CONT natswarm');
}

test('one run upgrades all nodes within reach and names the other, even if the selected manager stops serving', async () => {
  await setLabels(removal, 's5');
  expect(await laptop('docker node inspect --format {{.ManagerStatus.Leader}} s1')).toBe('true');
  const [{ code, stdout, stderr }] = await Promise.all([
    attempt('natswarm node upgrade'),
    deposeEarly(hosts.host(1), [hosts.host(2), hosts.host(3)]),
  ]);
  expect({ code, stderr }).toMatchObject({ code: 0 });
  expect(stderr).toMatch(/s5: no SSH destination.*\n.*shown as Down/);
  expect(stderr).not.toContain('upgrade all other nodes');
  expect(stdout).toMatch(/^Upgraded 4 nodes .* Still to be upgraded: s5\./);
  expect(await onAll('docker ps --quiet')).toEqual(containers);
});

test('a repeated run upgrades the worker that is held', async () => {
  expect(await laptop('docker node inspect --format {{.Status.State}} s5')).toBe('down');
  expect(await attempt('natswarm node upgrade')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('s5: no SSH destination'),
  });
  await setLabels(addition, 's5');
  for (const command of ['reboot', 'retire'])
    expect(await attempt(`natswarm node ${command} s5 --dry-run`)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(
        /s5 (is down, and )?needs an upgrade: run "natswarm node upgrade"/,
      ),
    });
  expect(await laptop('natswarm node upgrade')).toContain('Upgraded 1 node ');
  const nodes = await laptop("docker node ls --format '{{.Status}} {{.EngineVersion}}'");
  expect(nodes.split('\n')).toEqual(
    hosts.all.map(() => expect.stringMatching(`^Ready .*natswarm-${version}`)),
  );
  expect(await onAll('docker ps --quiet')).toEqual(containers);
});
