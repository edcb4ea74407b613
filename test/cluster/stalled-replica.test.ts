// One of three managers can no longer write.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { failOneWrite, untilDoctorSays } from '../support/disk-faults.ts';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import {
  logLeaderOf,
  nodeIdOf,
  said,
  swarmOfManagers,
  untilManagers,
  write,
} from '../support/swarm-hosts.ts';
import { powerOn } from '../support/volumes.ts';

let hosts: Hosts;
let written = 0;

const writeOne = (through: Host): Promise<void> => write(through, `service-${written++}`);
const besides = (host: Host) => hosts.all.filter((one) => one !== host) as [Host, Host];

async function logLeader(): Promise<Host> {
  const ids = await Promise.all(hosts.all.map(nodeIdOf));
  return hosts.host(ids.indexOf(await logLeaderOf(await untilManagers(hosts.all))) + 1);
}

const untilUnreachable = (seenBy: Host, { name }: Host): Promise<void> =>
  until(
    async () =>
      (await seenBy.mustDocker(
        'node',
        'inspect',
        '--format={{.ManagerStatus.Reachability}}',
        name,
      )) === 'unreachable',
    120_000,
    `${name} to be unreachable`,
  );

async function startSwarm(): Promise<void> {
  hosts = await startHosts(3, { diskMiB: 512 });
  await hosts.startDaemons();
  await swarmOfManagers(hosts.all);
}

beforeAll(startSwarm, 300_000);
afterAll(() => hosts?.down());

test("a read-only disk of the swarm's leader is reported with its cause, and the quorum is protected", async () => {
  const broken = await untilManagers(hosts.all);
  const [one, other] = besides(broken);
  for (const { name } of hosts.all)
    await one.mustDocker('node', 'update', `--label-add=ssh.destination=root@${name}`, name);
  const server = broken.pid('server');
  await broken.disk?.turnReadOnly(broken.engine.enter);
  await writeOne(one);
  const report = await untilDoctorSays(one, RegExp(`${broken.name} +has a stalled state log`));
  expect(report).toMatch(/quorum, because .*read-only file system/);
  expect((await broken.doctor()).stdout).toMatch(/^BAD +disk .*read-only file system/m);
  for (const verb of ['reboot', 'retire'])
    expect(said(await one.daemon.natswarm({}, 'node', verb, other.name))).toMatch(
      RegExp(`lose the quorum.*: ${broken.name}\n.*read-only file system.*systemctl reboot`),
    );
  expect(said(await one.docker('node', 'demote', other.name))).toContain('loss of quorum');
  expect(broken.pid('server')).toBe(server);
  await broken.powerOff();
  await powerOn(hosts, broken);
  expect((await one.doctor()).stdout).not.toContain('stalled');
}, 400_000);

test('a replica repairs itself after a write error on a healthy disk', async () => {
  const broken = await logLeader();
  const [one, other] = besides(broken);
  const server = broken.pid('server');
  await failOneWrite(broken, () => writeOne(one));
  await until(() => ![0, server].includes(broken.pid('server')), 30_000, 'another nats-server');
  await untilManagers(hosts.all);
  // no write succeeds now without the repaired replica
  await other.stopDaemon();
  await until(
    () =>
      writeOne(one).then(
        () => true,
        () => false,
      ),
    60_000,
    'a write',
  );
  await other.startDaemon();
}, 300_000);

test('a replica on a hung disk is reported, and catches up without a restart', async () => {
  const leaders = [await untilManagers(hosts.all), await logLeader()] as const;
  const hung = hosts.all.find((host) => !leaders.includes(host)) as Host;
  const server = hung.pid('server');
  const freeze = (flag: string) => hung.exec(['fsfreeze', flag, hung.disk?.dir ?? '']);
  expect(await freeze('--freeze')).toMatchObject({ code: 0 });
  try {
    await writeOne(leaders[0]);
    await untilUnreachable(leaders[0], hung);
    expect((await leaders[0].doctor()).stdout).toContain('behind and makes no progress');
  } finally {
    await freeze('--unfreeze');
  }
  await untilManagers(hosts.all);
  expect(hung.pid('server')).toBe(server);
}, 400_000);

// The API does not show which manager leads JetStream's meta group, so each gets a turn.
test.each([1, 2, 3])(
  'manager %i can be demoted after its disk has turned read-only',
  async (index) => {
    await hosts.down();
    await startSwarm();
    const broken = hosts.host(index);
    const [one, other] = besides(broken);
    await broken.disk?.turnReadOnly(broken.engine.enter);
    await until(
      () =>
        writeOne(one).then(
          () => true,
          () => false,
        ),
      60_000,
      'a write',
    );
    await untilUnreachable(one, broken);
    await one.mustDocker('node', 'demote', broken.name);
    await untilManagers([one, other]);
    await writeOne(other);
  },
  400_000,
);
