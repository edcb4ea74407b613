// Updates behind the proxy to versions that respond late, never, or only to the proxy.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until } from '../support/engine.ts';
import { visit } from '../support/https.ts';
import { shortened, shortWaits } from '../support/short-waits.ts';
import { siteProject as project, SiteSwarm, startFirst } from '../support/sites.ts';
import { said } from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

let swarm: SiteSwarm;

beforeAll(async () => {
  swarm = await SiteSwarm.create(2, shortWaits);
  await swarm.start();
}, 180_000);
afterAll(() => swarm.stop());

/** Outlasts the limit of a probe, and allows 40 s for the start of six deploys. */
const afterProbe = `--timeout=${shortened(60_000) + 40_000}ms`;

const remove = (...stacks: string[]) => swarm.manager.mustDocker('stack', 'rm', ...stacks);

test('silent versions replace nothing, slow ones do, and only a lasting silence is an error', async () => {
  const sites = ['mute', 'hung', 'admin', 'stall', 'busy'];
  await Promise.all(sites.map((site) => swarm.mustDeploy(site, project(site, {}, startFirst))));
  const next = (site: string, environment: object, ...flags: string[]) =>
    swarm.deploy(site, project(site, { NAME: 'next', ...environment }, startFirst), ...flags);
  await Promise.all([
    visit(swarm.at('stall', '/stall/900000')),
    visit(swarm.at('busy', `/stall/${shortened(70_000)}`)),
  ]);
  const slowStart = { ADMIN: '9000', DELAY: `${shortened(120_000)}` };
  const statuses = new Set<string | undefined>();
  const deploys = Promise.all([
    next('mute', { SERVER: 'mute' }, afterProbe),
    next('hung', { STALL: '900000' }, afterProbe),
    next('admin', slowStart),
    swarm.deploy('first', project('first', slowStart)),
    swarm.deploy('never', project('never', { SERVER: 'mute' }), afterProbe),
    swarm.deploy('sockets', project('sockets', { STALL: '900000' })),
  ]);
  const settled = Promise.allSettled([deploys]);
  do {
    for (const site of ['mute', 'hung']) expect(await visit(swarm.at(site))).toMatch(/^200 web/);
    statuses.add((await swarm.domain('busy'))?.Status);
  } while (!(await Promise.race([settled, sleep(500)])));
  const [mute, hung, admin, first, never, sockets] = await deploys;
  for (const { code, output } of [mute, hung, never])
    expect([code, output]).toEqual([1, expect.stringContaining('does not respond to HEAD /')]);
  for (const { code, output } of [admin, first])
    expect([code, output]).toEqual([0, expect.stringContaining('listens on 0.0.0.0:9000, but')]);
  expect(await visit(swarm.at('admin'))).toMatch(/^200 next/);
  // a server for WebSockets only may never respond to other requests
  expect(sockets.code).toBe(0);
  expect((await swarm.domain('sockets'))?.Status).toBe('unchecked');
  const stalled = await swarm.untilStatus('stall', 'error', 120_000);
  expect(said(await swarm.manager.doctor())).toContain(stalled.Error);
  expect(stalled.Error).toContain('stall_web listens on port 3000, but does not respond');
  expect([...statuses]).toEqual(['ok']);
  await remove(...sites, 'first', 'never', 'sockets');
});

/** Allow lists refuse the gateway's address, so no probe may come from there. */
const nodesAddress = (): Promise<string> =>
  swarm.manager.mustDocker(
    'network',
    'inspect',
    '--format={{(index .IPAM.Config 0).Gateway}}',
    'natswarm-proxy',
  );

test('a version that rejects or ignores its node must respond to the proxy', async () => {
  const DENY = await nodesAddress();
  const sites = ['403', '401', 'none'];
  const version = (DENIAL: string, environment = {}) =>
    project(`deny${DENIAL}`, { DENY, DENIAL, ...environment }, startFirst);
  const forAll = (work: (site: string, denial: string) => Promise<void>) =>
    Promise.all(sites.map((denial) => work(`deny${denial}`, denial)));
  await forAll(async (site, denial) => {
    expect(await swarm.mustDeploy(site, version(denial))).not.toContain('Warning');
    const hung = version(denial, { STALL: '900000' });
    expect(await swarm.deploy(site, hung, '--timeout=30s')).toMatchObject({ code: 1 });
    expect(await visit(swarm.at(site))).toMatch(/^200 web/);
    await swarm.mustDeploy(site, version(denial, { NAME: 'next' }));
    expect(await visit(swarm.at(site))).toMatch(/^200 next/);
  });
  // without a proxy, nothing can be confirmed, and the update succeeds as in earlier versions
  await mustRun(swarm.manager, 'proxy', 'disable', '--force');
  await forAll(async (site, denial) => {
    const unasked = version(denial, { NAME: 'last' });
    expect(await swarm.mustDeploy(site, unasked, '--rollback-on-failure')).toContain(
      'the proxy is not enabled',
    );
  });
  await mustRun(swarm.manager, 'proxy', 'enable');
  await forAll(async (site) => {
    await swarm.untilStatus(site, 'ok');
    expect(await visit(swarm.at(site))).toMatch(/^200 last/);
    await remove(site);
  });
});

test('a silent version stays held back while the proxy restarts, and a rollback to it does not block', async () => {
  const { manager } = swarm;
  const hung = (NAME: string) => project('held', { NAME, STALL: '900000' }, startFirst);
  // the first version begins to respond between two probes
  await swarm.mustDeploy('held', project('held', { STALL: '16000' }, startFirst));
  await until(async () => (await visit(swarm.at('held'), 1_000)).startsWith('200'), 20_000, 'web');
  expect(await swarm.deploy('held', hung('second'), '--timeout=20s')).toMatchObject({ code: 1 });
  const proxy = await manager.mustDocker('ps', '--quiet', '--filter=name=natswarm-proxy');
  await manager.mustDocker('kill', proxy);
  const flags = ['--timeout=20s', '--rollback-on-failure'];
  await until(
    async () => (await visit(swarm.at('held'), 1_000)).startsWith('200'),
    20_000,
    'proxy',
  );
  const began = Date.now();
  expect(await swarm.deploy('held', hung('third'), ...flags)).toMatchObject({ code: 1 });
  expect(Date.now() - began).toBeLessThan(300_000);
  expect(await visit(swarm.at('held'))).toMatch(/^200 web/);
  await remove('held');
});

test('a version that its node cannot reach replaces the old one only if it responds to the proxy', async () => {
  const sites = { guarded: { NAME: 'next' }, blocked: { SERVER: 'mute' } };
  const names = Object.keys(sites);
  await Promise.all(names.map((site) => swarm.mustDeploy(site, project(site, {}, startFirst))));
  const gateway = await nodesAddress();
  const rule = `table ip guard { chain out { type filter hook output priority 0; ip saddr ${gateway} tcp dport 3000 drop; }; }`;
  const nft = (command: string) =>
    Promise.all(swarm.hosts.all.map((host) => host.exec(['nft', command])));
  expect(await nft(rule)).toMatchObject([{ code: 0 }, { code: 0 }]);
  const [guarded, blocked] = await Promise.all(
    Object.entries(sites).map(([site, environment]) =>
      swarm.deploy(site, project(site, environment, startFirst), '--timeout=60s'),
    ),
  );
  expect(guarded).toMatchObject({ code: 0 });
  expect(blocked).toEqual({
    code: 1,
    output: expect.stringContaining('does not respond to HEAD /'),
  });
  expect(await visit(swarm.at('guarded'))).toMatch(/^200 next/);
  expect(await visit(swarm.at('blocked'))).toMatch(/^200 web/);
  await visit(swarm.at('guarded', '/stall/900000'));
  // the same holds for a service that its node has never reached
  await swarm.mustDeploy('always', project('always', {}, startFirst));
  await swarm.untilStatus('always', 'ok');
  await swarm.untilLogged('always', 'HEAD /');
  const hung = project('always', { SERVER: 'mute' }, startFirst);
  expect(await swarm.deploy('always', hung, '--timeout=40s')).toMatchObject({ code: 1 });
  expect(await visit(swarm.at('always'))).toMatch(/^200 web/);
  const [silent, sockets] = await Promise.all([
    swarm.deploy('silent', project('silent', { SERVER: 'mute' }), '--timeout=40s'),
    swarm.mustDeploy('ws', project('ws', { STALL: '900000' })),
  ]);
  expect(silent).toEqual({
    code: 1,
    output: expect.stringContaining('does not respond to HEAD /'),
  });
  expect(sockets).toContain('Warning: ws.example.org is unchecked');
  const again = project('ws', { NAME: 'next', STALL: '900000' }, startFirst);
  await swarm.mustDeploy('ws', again, '--timeout=40s');
  // one response does not count for ever
  expect((await swarm.untilStatus('guarded', 'error', 180_000)).Error).toContain(
    'does not respond',
  );
  await nft('delete table ip guard');
  await remove(...names, 'always', 'silent', 'ws');
});
