// A route that has responded and now closes the probe, in a swarm of three managers. The tests build on each other.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { until } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';
import { loadTraefik } from '../support/https.ts';
import { shortWaits } from '../support/short-waits.ts';
import { siteProject, SiteSwarm } from '../support/sites.ts';
import { managersSeenBy, untilManagers } from '../support/swarm-hosts.ts';

let swarm: SiteSwarm;

async function findingsOn(host: Host): Promise<string> {
  const flag = `--host=unix://${host.daemon.socket}`;
  return (await host.exec([process.execPath, builtEntry, 'doctor', flag])).stdout;
}

const untilReportedOn = (host: Host): Promise<void> =>
  until(
    async () => /shop\.example\.org.*has stopped responding/s.test(await findingsOn(host)),
    30_000,
    `${host.name} to report the closed probe`,
  );

beforeAll(async () => {
  swarm = await SiteSwarm.create(3, shortWaits);
  await Promise.all(swarm.hosts.all.slice(1).map((host) => loadTraefik(host)));
  await swarm.start('manager');
});

afterAll(async () => {
  await swarm?.stop();
});

test('a deploy whose version begins to close the probe succeeds, and doctor reports the site', async () => {
  await swarm.mustDeploy('shop', siteProject('shop'));
  await swarm.mustDeploy('shop', siteProject('shop', { CLOSE: '/' }), '--rollback-on-failure');
  expect(await swarm.get('shop')).toMatchObject({ status: 502 });
  await untilReportedOn(swarm.manager);
});

test('the problem survives a leader change and the restart of every daemon', async () => {
  const { all } = swarm.hosts;
  const leader = await untilManagers(all);
  const others = all.filter((host) => host !== leader);
  await leader.killDaemon();
  await until(
    async () =>
      (await managersSeenBy(others[0] as Host).catch(() => undefined))?.[leader.name] ===
      'Unreachable',
    30_000,
    'a new leader',
  );
  await untilReportedOn(others[0] as Host);
  await Promise.all(others.map((host) => host.stopDaemon()));
  await swarm.hosts.startDaemons();
  await untilManagers(all);

  // The restarted agent must come to the same result, for which it needs two probes.
  const countProbes = async (): Promise<number> =>
    (await swarm.manager.mustDocker('service', 'logs', 'shop_web')).split('HEAD /').length;
  await swarm.untilLogged('shop', 'HEAD /');
  const before = await countProbes();
  await until(async () => (await countProbes()) >= before + 2, 30_000, 'two more probes');
  await untilReportedOn(swarm.manager);
});

test('the problem ends when the probe label names a path that responds', async () => {
  const label = '--label-add=natswarm.http.probe=/up';
  await swarm.manager.mustDocker('service', 'update', '--detach', label, 'shop_web');
  await swarm.untilStatus('shop', 'ok');
  expect(await findingsOn(swarm.manager)).not.toContain('shop.example.org');
});
