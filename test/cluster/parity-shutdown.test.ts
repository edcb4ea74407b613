// A plain reboot of a server treats its containers as Docker does. The tests of one installation share the server.

import { afterAll, describe as always, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { SLEEP } from '../support/engine.ts';
import { isExtended } from '../support/extended.ts';
import { dockerOracle, isDocker } from '../support/parity/oracle.ts';
import {
  install,
  newInstallation,
  oldestInstaller,
  on,
  untilOn,
  upgradesFrom,
} from '../support/parity/servers.ts';
import * as work from '../support/parity/work.ts';
import { latestRelease } from '../support/releases.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const describe = canRunSystemd ? always : always.skip;
const natswarmTest = isDocker ? test.skip : test;
const expectParity = dockerOracle('shutdown');
const { logsOf, politeScript, runCommand, serviceCommand, untilStarted } = work;

let hosts: SshHosts;
let server: SshHost;

/** Needs this many seconds to stop, during which its child process must get no signal. */
const slowScript = (name: string, seconds: number): string =>
  `(trap "echo child-signalled >>/out/${name}" TERM; while :; do sleep 9 & wait; done) &
  trap "sleep ${seconds}; echo drained >>/out/${name}; exit 0" TERM
  echo start >>/out/${name}; wait`;

/** Starts a unit like a user's, which runs this script when the machine shuts down. */
async function atShutdown(script: string): Promise<void> {
  await server.write('/run/at-shutdown', script);
  await server.write(
    '/run/systemd/system/users.service',
    '[Unit]\nAfter=docker.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStop=/bin/bash /run/at-shutdown\n',
  );
  await on(server, 'systemctl daemon-reload; systemctl start users');
}

/** Unlike a real server, a test host cannot reboot while it has a frozen process, so a failure would hang the test. */
async function thawAfterEngine(): Promise<void> {
  await server.write(
    '/run/thaw',
    'echo THAWED | tee /sys/fs/cgroup/freezer/docker/*/freezer.state',
  );
  await on(server, "systemd-run -r -p Before=docker.service -p 'ExecStop=sh /run/thaw' true");
}

/** Starts a one-off job with the operation that `runJob` uses. */
async function startJob(name: string): Promise<void> {
  const Mounts = [{ Type: 'bind', Source: '/srv/out', Target: '/out' }];
  const ContainerSpec = { Image: SLEEP, Command: ['sh', '-c', politeScript(name)], Mounts };
  const spec = JSON.stringify({ Name: name, TaskTemplate: { ContainerSpec } });
  await on(server, `natswarm send /srv/client service.run 'spec=${spec}'`);
}

async function outcomeOf(name: string): Promise<string> {
  const command = `natswarm send /srv/client service.wait id=${name} waitMs=5000`;
  await untilOn(server, `${command} | grep Outcome`);
  return JSON.parse(await on(server, command)).Result.Outcome;
}

const killDaemon = (): Promise<string> =>
  on(
    server,
    `mkdir /run/systemd/system/natswarm.service.d
    printf '[Service]\nExecStart=\nExecStart=/bin/false\n' >/run/systemd/system/natswarm.service.d/broken.conf
    systemctl daemon-reload; systemctl kill --kill-who=main --signal=KILL natswarm`,
  );

const installations = isExtended
  ? upgradesFrom(oldestInstaller)
  : [newInstallation, ...upgradesFrom(latestRelease)];

describe.each(installations)('$name', (installation) => {
  beforeAll(async () => {
    hosts = await startSshHosts(1, true);
    server = hosts.host(1);
    await install(hosts, installation);
    await work.startDatabase(hosts, server);
    await on(server, 'docker network create --driver overlay --attachable net');
    if (!isDocker) await on(server, 'natswarm client create runner /srv/client --allow services');
  });
  afterAll(() => hosts?.down());

  beforeEach(async () => {
    await untilOn(
      server,
      `docker service ls --format '{{.Name}}' | grep -vx db | xargs -r docker service rm
      docker ps --all --format '{{.Names}}' | grep -v '^db[.]' | xargs -r docker rm --force`,
    );
    await on(server, 'rm -rf /srv/out; mkdir -p /srv/out');
    await work.untilDatabaseRuns(server);
    await work.openSession(server);
  });

  test('each container gets its stop signal and grace period, after the units that need Docker', async () => {
    const onFailure = '--restart on-failure';
    await on(
      server,
      `${serviceCommand('interrupt', '--stop-signal INT')}
      ${serviceCommand('worker', '', slowScript('worker', 3))}
      ${serviceCommand('never', '--restart-condition none')}
      ${runCommand('no')}
      ${runCommand('always', '--restart always')}
      ${runCommand('unless-stopped', '--restart unless-stopped')}
      ${runCommand('on-failure', onFailure)}
      ${runCommand('failing', onFailure, politeScript('failing').replace('exit 0', 'exit 1'))}
      ${runCommand('attached', '--restart unless-stopped --network net')}
      ${runCommand('stopped', '--restart unless-stopped')}
      ${runCommand('paused', '--restart unless-stopped')}
      ${runCommand('of-unit')}`,
    );
    const returning = 'interrupt worker always unless-stopped failing attached paused'.split(' ');
    const names = [...returning, 'never', 'no', 'on-failure', 'stopped', 'of-unit'];
    await untilStarted(server, names);
    await on(server, 'docker stop stopped; docker pause paused');
    await thawAfterEngine();
    await atShutdown(
      'sleep 3; docker exec always true && docker stop of-unit; echo exit-$? >/srv/out/unit',
    );
    const settings = `stat -c '%i %z' /etc/docker/* || true; docker info -f '{{.LiveRestoreEnabled}}'`;
    const before = await on(server, settings);
    await server.reboot();
    await untilStarted(server, returning, 2);
    expectParity('signals', {
      hasDatabaseCrashed: await work.hasDatabaseCrashed(server),
      // A file that is never written cannot be left changed by a power cut.
      areSettingsUntouched: (await on(server, settings)) === before,
      ...(await logsOf(server, [...names, 'unit'])),
    });
  });

  // One reboot shows that an upgrade has installed the units. The extended tier repeats all tests after an upgrade.
  if (installation.upgradedFrom === latestRelease) return;

  test('containers with 60 s of grace stop in parallel, also with a dead daemon', async () => {
    // One after the other, they would exceed the 90 s that systemd allows.
    await on(
      server,
      `${serviceCommand('task', '--stop-grace-period 60s', slowScript('task', 50))}
      ${runCommand('alone', '--stop-timeout 60 --restart unless-stopped', slowScript('alone', 50))}`,
    );
    await untilStarted(server, ['task', 'alone']);
    if (!isDocker) await killDaemon();
    await server.reboot();
    await untilStarted(server, ['task', 'alone'], 2);
    const observed = {
      hasDatabaseCrashed: await work.hasDatabaseCrashed(server),
      ...(await logsOf(server, ['task', 'alone'])),
    };
    expectParity('long grace', observed, {
      row: 'A task needs long to stop in a shutdown',
      natswarm: { task: 'start drained start' },
    });
  });

  test('containers stop cleanly if the engine was stopped before the reboot', async () => {
    await on(
      server,
      `${serviceCommand('worker', '', slowScript('worker', 3))}
      ${runCommand('alone', '--restart unless-stopped --stop-signal INT')}`,
    );
    await untilStarted(server, ['worker', 'alone']);
    await on(server, 'systemctl stop docker.socket docker');
    await server.reboot();
    await untilStarted(server, ['worker', 'alone'], 2);
    expectParity('stopped engine', {
      hasDatabaseCrashed: await work.hasDatabaseCrashed(server),
      ...(await logsOf(server, ['worker', 'alone'])),
    });
  });

  natswarmTest.each(['running', 'dead'])(
    'with a %s daemon, interrupted work runs again or is lost, and finished work stays finished',
    async (daemon) => {
      const services = ['cut', 'done', 'by-hand'];
      for (const name of services)
        await on(server, serviceCommand(name, '--restart-condition on-failure'));
      for (const name of ['cut-job', 'done-job']) await startJob(name);
      const names = [...services, 'cut-job', 'done-job'];
      await untilStarted(server, names);
      await on(server, 'docker stop $(docker ps --quiet --filter name=by-hand)');
      if (daemon === 'dead') await killDaemon();
      await atShutdown(`touch /srv/out/{done,done-job}.finish
        while docker -H unix:///run/docker-engine.sock ps | grep -q ' done[.-]'; do sleep 0.2; done`);
      await server.reboot();
      expect(await outcomeOf('cut-job')).toBe('lost');
      expect(await outcomeOf('done-job')).toBe('succeeded');
      await untilStarted(server, ['cut'], 2);
      expect(await logsOf(server, names)).toEqual({
        cut: 'start TERM start',
        done: 'start finish',
        'by-hand': 'start TERM',
        'cut-job': 'start TERM',
        'done-job': 'start finish',
      });
      expect(await on(server, 'docker service ps --quiet done by-hand | wc -l')).toBe('2');
    },
  );

  natswarmTest(
    'no task starts during a shutdown, even if a unit stops the previous one',
    async () => {
      await on(server, serviceCommand('old', '--restart-condition on-failure'));
      await untilStarted(server, ['old']);
      await atShutdown(`docker stop $(docker ps --quiet --filter name=old)
      ${serviceCommand('late')}
      sleep 8; echo shutdown | tee -a /srv/out/{old,late}`);
      await server.reboot();
      await untilStarted(server, ['late']);
      await untilStarted(server, ['old'], 2);
      expect(await logsOf(server, ['old', 'late'])).toEqual({
        old: 'start TERM shutdown start',
        late: 'shutdown start',
      });
    },
  );

  natswarmTest('the database stops cleanly if live-restore is a flag of the engine', async () => {
    await server.write('/etc/docker/daemon.json', '{}');
    await server.write('/etc/default/docker', 'DOCKER_OPTS=--live-restore\n');
    await on(server, 'systemctl restart docker');
    await server.reboot();
    expect(await work.hasDatabaseCrashed(server)).toBe(false);
  });

  natswarmTest(
    'uninstall stops no container, removes the units, and warns of live-restore',
    async () => {
      const before = await on(server, `echo ${work.database}`);
      expect(await on(server, 'natswarm uninstall')).toMatch(/Warning: .*shutdown/);
      expect(await on(server, `echo ${work.database}`)).toBe(before);
      expect(await on(server, "find /etc/systemd -name '*natswarm*'")).toBe('');
    },
  );
});
