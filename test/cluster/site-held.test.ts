// A version that hangs behind an allow list, while leaders, nodes and the proxy come and go.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';
import { resultsAtRate, TRAEFIK, visit } from '../support/https.ts';
import { shortWaits } from '../support/short-waits.ts';
import { siteApp, SiteSwarm } from '../support/sites.ts';
import { containerOf, untilManagers } from '../support/swarm-hosts.ts';
import { mustRun, powerOn } from '../support/volumes.ts';

let swarm: SiteSwarm;
/** The application responds to its node with 401, so only a proxy sees it hang. */
let allowList: Record<string, string>;

beforeAll(async () => {
  swarm = await SiteSwarm.create(3, shortWaits);
  await swarm.start();
  const { manager, hosts } = swarm;
  await mustRun(manager, 'proxy', 'enable', `--constraint=node.hostname==${manager.name}`);
  await manager.mustDocker('node', 'promote', hosts.host(2).name, hosts.host(3).name);
  await untilManagers(hosts.all);
  const gateway = '--format={{(index .IPAM.Config 0).Gateway}}';
  const DENY = await manager.mustDocker('network', 'inspect', gateway, 'natswarm-proxy');
  allowList = { DENY, DENIAL: '401' };
});
afterAll(() => swarm.stop());

function project(site: string, environment: object, constraints: readonly string[] = []) {
  const deploy = { update_config: { order: 'start-first' }, placement: { constraints } };
  const web = siteApp(
    { host: `${site}.example.org` },
    { ...allowList, ...environment },
    { deploy },
  );
  return { services: { web } };
}

test('a version that was deployed without a proxy is not ok before one has confirmed it', async () => {
  await mustRun(swarm.manager, 'proxy', 'disable', '--force');
  await swarm.mustDeploy('works', project('works', {}));
  await swarm.mustDeploy('hangs', project('hangs', { STALL: '900000' }));
  await mustRun(swarm.manager, 'proxy', 'enable', '--detach');
  const statuses = new Set<string | undefined>();
  const isSettled = async (): Promise<boolean> =>
    statuses.add((await swarm.domain('hangs'))?.Status).size > 1;
  await until(isSettled, 90_000, 'the proxy’s request to time out');
  // its server is up, and no version has responded, as with a server for WebSockets only
  expect([...statuses]).toEqual(['pending', 'unchecked']);
  await swarm.untilStatus('works', 'ok');
  await swarm.manager.mustDocker('stack', 'rm', 'works', 'hangs');
});

test('a server that ignores ordinary requests is replaced only by one that is up too', async () => {
  const containers = async (): Promise<readonly string[]> =>
    (await swarm.manager.engine.mustDocker('ps', '-qfname=chat_web')).split('\n');
  const version = (environment: object) =>
    project('chat', environment, [`node.hostname==${swarm.manager.name}`]);
  await swarm.mustDeploy('chat', version({ STALL: '900000' }));
  const [first] = await containers();
  const mute = await swarm.deploy('chat', version({ SERVER: 'mute' }), '--timeout=30s');
  expect(mute).toMatchObject({ code: 1, output: expect.stringContaining('did not converge') });
  expect(await containers()).toContain(first);
  await swarm.mustDeploy('chat', version({ STALL: '900000', NAME: 'next' }));
  // a deploy does not wait for the old tasks to stop
  await until(
    async () => !(await containers()).includes(first as string),
    5_000,
    'the old task to stop',
  );
  await swarm.manager.mustDocker('stack', 'rm', 'chat');
});

test('a healthy update does not wait for a proxy that cannot start', async () => {
  const { manager } = swarm;
  await swarm.mustDeploy('alone', project('alone', {}));
  await mustRun(manager, 'proxy', 'disable', '--force');
  await mustRun(manager, 'proxy', 'enable', '--detach', '--image=missing:1');
  await swarm.mustDeploy('alone', project('alone', { NAME: 'next' }), '--timeout=90s');
  await mustRun(manager, 'proxy', 'enable', `--image=${TRAEFIK}`);
  await swarm.untilStatus('alone', 'ok');
  expect(await visit(swarm.at('alone'))).toMatch(/^200 next/);
  await manager.mustDocker('stack', 'rm', 'alone');
});

test('a held version stays so through the loss of the leader, the proxy and its own node', async () => {
  const { manager, hosts } = swarm;
  const leader = await untilManagers(hosts.all);
  const [second, third] = [hosts.host(2), hosts.host(3)];
  const [oldHost, newHost] = leader === second ? [third, second] : [second, third];
  const on = ({ name }: Host): readonly string[] => [`node.hostname==${name}`];
  const ask = (...args: string[]): Promise<string> => oldHost.mustDocker(...args).catch(() => '');
  const untilDown = ({ name }: Host) =>
    until(
      async () => (await ask('node', 'inspect', '--format={{.Status.State}}', name)) === 'down',
      60_000,
      name,
    );
  const untilHeld = () =>
    until(
      async () =>
        (await ask('service', 'ps', '--no-trunc', '-fdesired-state=running', 'shop_web')).includes(
          'waiting for a response',
        ),
      60_000,
      'the held task',
    );
  await swarm.mustDeploy('shop', project('shop', {}, on(oldHost)));
  const container = await oldHost.engine.mustDocker('ps', '-qfname=shop_web');
  const hung = project('shop', { STALL: '900000' }, on(newHost));
  expect(await swarm.deploy('shop', hung, '--timeout=20s')).toMatchObject({ code: 1 });
  for (const host of new Set([leader, manager])) {
    await host.killDaemon();
    await untilDown(host);
    // the proxy would outlast its daemon, and a new one has not seen the version hang
    if (host === manager)
      await host.engine.mustDocker('kill', await containerOf(host, 'natswarm-proxy'));
    // the time for several reports without a proxy
    await sleep(15_000);
    await host.startDaemon();
    await untilManagers(hosts.all);
    await untilHeld();
  }
  await until(async () => (await visit(swarm.at('shop'))).startsWith('200'), 30_000, 'the proxy');
  const results = await resultsAtRate(swarm.at('shop'), 5, async () => {
    await newHost.powerOff();
    await untilDown(newHost);
    await powerOn(hosts, newHost);
    // the former task is shown as held until its node has reported its end
    await until(
      () => containerOf(newHost, 'shop_web').then(Boolean, () => false),
      60_000,
      'a new task',
    );
    await untilHeld();
  });
  expect(Object.keys(results)).toEqual(['200 web']);
  expect(await oldHost.engine.mustDocker('ps', '-qfname=shop_web')).toBe(container);
  await swarm.mustDeploy('shop', project('shop', { NAME: 'mended' }));
  expect(await visit(swarm.at('shop'))).toMatch(/^200 mended/);
});
