// The first manager has a `wg` that cannot configure a device. The tests build on each other.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';
import { loadTraefik } from '../support/https.ts';
import { createOn, untilState } from '../support/images.ts';
import { breakWg, repairWg } from '../support/network-hosts.ts';
import { siteApp, SiteSwarm } from '../support/sites.ts';
import { nodeIdOf, said } from '../support/swarm-hosts.ts';

let swarm: SiteSwarm;
const docker = (...args: string[]): Promise<string> => swarm.manager.daemon.mustDocker(...args);
const hasProxy = async ({ engine }: Host): Promise<boolean> =>
  (await engine.mustDocker('ps', '--quiet', '--filter=name=natswarm-proxy')) !== '';

beforeAll(async () => {
  swarm = await SiteSwarm.create(2);
  expect(await swarm.manager.exec(['sh', '-ec', breakWg])).toMatchObject({ code: 0 });
  await Promise.all([swarm.start('worker', { isPlain: true }), loadTraefik(swarm.hosts.host(2))]);
});
afterAll(() => swarm?.stop());

test('a site on a plain network responds, and doctor names the cause', async () => {
  await swarm.mustDeploy('plain', { services: { web: siteApp({ host: 'plain.example.org' }) } });
  await swarm.untilStatus('plain', 'ok');
  expect(await swarm.get('plain')).toMatchObject({ status: 200 });
  expect(said(await swarm.manager.doctor())).toMatch(/no WireGuard.*Permission denied/s);
});

test('a task shows why it waits if wg breaks while its daemon runs, and starts after the repair', async () => {
  const other = swarm.hosts.host(2);
  expect(await other.exec(['sh', '-ec', breakWg])).toMatchObject({ code: 0 });
  await docker('network', 'create', '--driver=overlay', '--opt=encrypted', 'late');
  await createOn(swarm.manager, other, 'late', '--network=late', SLEEP);
  await untilState(swarm.manager, 'late', /waiting for its networks.*Permission denied/);
  expect(await other.exec(['sh', '-ec', repairWg])).toMatchObject({ code: 0 });
  await untilState(swarm.manager, 'late', /^Running/);
  await docker('service', 'rm', 'late');
});

test('a site on an encrypted network is unreachable, and is reported so', async () => {
  const networks = { default: { driver_opts: { encrypted: '' } } };
  const web = siteApp({ host: 'sealed.example.org' });
  await swarm.mustDeploy('sealed', { services: { web }, networks }, '--detach');
  const isNamed = async (): Promise<boolean> =>
    (await swarm.domain('sealed'))?.Error?.includes('its node has no WireGuard') === true;
  await until(isNamed, 60_000, 'the cause');
  for (const host of swarm.hosts.all)
    expect(said(await host.doctor())).not.toContain('allow UDP port');
  expect(await swarm.get('plain')).toMatchObject({ status: 200 });
});

test('the proxy moves to a manager with WireGuard, and both sites respond', async () => {
  const other = swarm.hosts.host(2);
  await docker('node', 'promote', await nodeIdOf(other.daemon));
  await until(async () => !(await hasProxy(swarm.manager)), 60_000, 'the first proxy to end');
  expect(await hasProxy(other)).toBe(true);
  for (const site of ['plain', 'sealed']) {
    await swarm.untilStatus(site, 'ok');
    expect(await swarm.get(site)).toMatchObject({ status: 200 });
  }
});
