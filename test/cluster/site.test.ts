// The usual site, with Traefik and Pebble: one replica with a volume, on another port than 80, without a health check.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { resultsAtRate } from '../support/https.ts';
import { siteApp, SiteSwarm } from '../support/sites.ts';
import { mustRun } from '../support/volumes.ts';

let swarm: SiteSwarm;

beforeAll(async () => {
  swarm = await SiteSwarm.create(1);
  await swarm.start();
}, 180_000);
afterAll(() => swarm.stop());

const shop = (NAME: string): object => ({
  services: {
    web: siteApp(
      { host: 'shop.example.org' },
      { NAME, DELAY: '1500', BIND: 'hostname' },
      { volumes: ['data:/data'] },
    ),
  },
  volumes: { data: {} },
});

test('the printed URL works, and an update that stops first loses and repeats no request', async () => {
  expect(await swarm.mustDeploy('shop', shop('old'))).toContain('https://shop.example.org/');
  expect((await swarm.get('shop')).text).toMatch(/^old \/ /);
  expect(await mustRun(swarm.manager, 'proxy', 'ls')).toMatch(/shop_web:3000 +ACME .* ok/);
  const results = await resultsAtRate(swarm.at('shop'), 20, () =>
    swarm.mustDeploy('shop', shop('new')),
  );
  expect(Object.keys(results).sort()).toEqual(['200 new', '200 old']);
  const log = await swarm.manager.mustDocker('service', 'logs', '--raw', 'shop_web');
  const sent = (results['200 new'] ?? 0) + (results['200 old'] ?? 0);
  // each task is asked for a response, and the checks of the site add nothing to that
  const lines = log.split('\n');
  expect(lines.filter((line) => line === 'HEAD /').length).toBeGreaterThanOrEqual(2);
  expect(lines.filter((line) => line !== 'HEAD /').sort()).toEqual([
    'GET /',
    ...Array<string>(sent).fill('POST /'),
  ]);
  expect(swarm.hosts.loggedErrors()).toEqual([]);
}, 180_000);
