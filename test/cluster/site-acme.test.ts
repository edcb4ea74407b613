// Pebble behind a mock of Let's Encrypt's limits and of its rule for contact addresses.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, request, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { TokenBucket } from '../../domain/common/bucket.ts';
import { until } from '../support/engine.ts';
import { visit } from '../support/https.ts';
import { selfSigned } from '../support/pebble.ts';
import { siteApp, SiteSwarm } from '../support/sites.ts';
import { said } from '../support/swarm-hosts.ts';
import { range } from '../support/tier.ts';

let swarm: SiteSwarm;
let front: Server;
let flags: readonly string[];
const nonces = new TokenBucket({ burst: 10, perS: 20 }, performance.now());
/** The next requests that are refused, as if another client at the same address had used up the limit. */
let overloaded = 0;

async function limited(req: IncomingMessage, res: ServerResponse): Promise<unknown> {
  const body = await buffer(req);
  const isOverLimit = req.url?.includes('nonce') && !nonces.take(1, performance.now());
  if (isOverLimit || overloaded-- > 0) return res.writeHead(503, { 'retry-after': '2' }).end();
  const { payload = '' } = JSON.parse(String(body) || '{}') as { payload?: string };
  if (Buffer.from(payload, 'base64url').includes('@example.org'))
    return res
      .writeHead(400, { 'content-type': 'application/problem+json' })
      .end('{"type":"urn:ietf:params:acme:error:invalidContact","detail":"forbidden domain"}');
  const { method, url: path, headers } = req;
  const { gateway: host, dir } = swarm.hosts;
  const ca = readFileSync(`${dir}/pebble.crt`);
  // the Host header stays, so that Pebble's URLs lead here
  const options = {
    host,
    port: 14_000,
    method,
    path,
    headers,
    ca,
    checkServerIdentity: () => undefined,
  };
  const [answer] = (await once(request(options).end(body), 'response')) as [IncomingMessage];
  return answer.pipe(res.writeHead(answer.statusCode ?? 500, answer.headers));
}

beforeAll(async () => {
  swarm = await SiteSwarm.create(1);
  await swarm.start();
  const [{ dir }, machine] = [swarm.hosts, swarm.visitorAddress];
  front = createServer(await selfSigned(dir, 'front', `IP:${machine}`), (req, res) => {
    limited(req, res).catch(() => res.destroy());
  });
  await once(front.listen(0, machine), 'listening');
  const { port } = front.address() as AddressInfo;
  flags = [`--acme-directory=https://${machine}:${port}/dir`, `--acme-ca=${dir}/front.crt`];
}, 180_000);

afterAll(async () => {
  front.close().closeAllConnections();
  await swarm.stop();
});

const enable = async (email: string): Promise<string> =>
  said(await swarm.manager.daemon.natswarm({}, 'proxy', 'enable', ...flags, `--email=${email}`));

test('proxy enable reports a rejected account, and a corrected address ends the back-off', async () => {
  expect(await enable('ops@example.org')).toMatch(/rejects the email address.*forbidden domain/);
  const project = { services: { web: siteApp({ host: 'first.example.org' }) } };
  expect(await swarm.mustDeploy('first', project)).toContain('Warning: first.example.org');
  const waitMs = async () => Date.parse((await swarm.domain('first'))?.RetryAt ?? '') - Date.now();
  await until(async () => (await waitMs()) > 50_000, 30_000, 'a long back-off');
  expect(await enable('ops@shop.example')).not.toContain('Warning');
  await swarm.untilStatus('first', 'ok', 20_000);
}, 120_000);

test('all of 12 certificates arrive with the deploy', async () => {
  const sites = range(0, 12).map((n) => `s${n}`);
  const host = sites.map((site) => `${site}.example.org`).join();
  overloaded = 12;
  expect(await swarm.mustDeploy('many', { services: { web: siteApp({ host }) } })).not.toContain(
    'Warning',
  );
  for (const site of sites) expect(await visit(swarm.at(site))).toMatch(/^200 web/);
}, 120_000);
