// Next.js, Gitea and ttyd (a terminal over WebSockets) on a worker, behind the manager's proxy, with only the host label.

import type { RequestOptions } from 'node:https';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { Host } from '../support/hosts.ts';
import { resultsAtRate, withHeaders } from '../support/https.ts';
import { patient } from '../support/patience.ts';
import {
  browserAt,
  handshakesDuring,
  importApps,
  postJson,
  realApp,
} from '../support/real-apps.ts';
import { SiteSwarm } from '../support/sites.ts';
import { mustRun } from '../support/volumes.ts';

let swarm: SiteSwarm;
let worker: Host;

beforeAll(async () => {
  swarm = await SiteSwarm.create(2);
  worker = swarm.hosts.host(2);
  await swarm.start();
  await importApps(worker);
});
afterAll(() => swarm.stop());

const containerOf = (service: string): Promise<string> =>
  worker.engine.mustDocker('ps', '-q', `--filter=label=com.docker.swarm.service.name=${service}`);

/** Replaces the service's only task twice, in the default order: stop-first. */
async function updateTwice(service: string): Promise<void> {
  const update = ['service', 'update', '--force', '--quiet', '--update-monitor=500ms', service];
  const containers = new Set([await containerOf(service)]);
  for (let count = 0; count < 2; count++) {
    await swarm.manager.mustDocker(...update);
    containers.add(await containerOf(service));
  }
  expect([...containers]).toEqual(Array(3).fill(expect.stringMatching(/^\w{12}$/)));
}

/** The distinct results of 50 requests/s during the updates. */
async function resultsOf(target: RequestOptions, updates: Promise<void>): Promise<string[]> {
  return Object.keys(await resultsAtRate(target, 50, () => updates));
}

/** Types a command into ttyd's page, and waits for its output. */
async function expectWorkingTerminal(): Promise<void> {
  const browser = await browserAt(swarm.manager.ip);
  try {
    // Chromium does not know Pebble's root; the other requests verify the certificate.
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    page.setDefaultTimeout(patient(10_000));
    const sockets: string[] = [];
    page.on('websocket', (socket) => sockets.push(socket.url()));
    await page.goto('http://term.example.org/');
    await page.getByText(/^[~/] #/).waitFor();
    await page.keyboard.type('echo $((6 * 7)) on $(hostname)\n');
    await page.getByText(`42 on ${await containerOf('term_web')}`).waitFor();
    expect(sockets).toEqual(['wss://term.example.org/ws']);
  } finally {
    await browser.close();
  }
}

test('two Next.js servers, which listen on $HOSTNAME, both answer at their printed URLs', async () => {
  const sites = ['shop1', 'shop2'];
  const services = Object.fromEntries(sites.map((site) => [site, realApp('nextjs', site)]));
  const output = await swarm.mustDeploy('next', { services });
  for (const site of sites) {
    expect(output).toContain(`https://${site}.example.org/`);
    expect((await swarm.get(site)).text).toContain('<h1>Shop</h1>');
    const log = await swarm.manager.mustDocker('service', 'logs', '--raw', `next_${site}`);
    expect(log).toContain(`http://${await containerOf(`next_${site}`)}:3000`);
  }
});

test('Gitea, whose image exposes ports 22 and 3000, stores a repository in its volume', async () => {
  const project = {
    services: { web: realApp('gitea', 'git', 'data:/data') },
    volumes: { data: {} },
  };
  expect(await swarm.mustDeploy('git', project)).toContain('https://git.example.org/');
  expect(await mustRun(swarm.manager, 'proxy', 'ls')).toMatch(/git_web:3000 +ACME .* ok/);
  const command = 'gitea admin user generate-access-token --username=ops --scopes=all --raw';
  const container = await containerOf('git_web');
  const output = await worker.engine.mustDocker('exec', container, ...command.split(' '));
  const login = { authorization: `token ${/\b[\da-f]{40}\b/.exec(output)?.[0]}` };
  const repositories = withHeaders(swarm.at('git', '/api/v1/user/repos'), login);
  const repository = { name: 'notes', description: 'Written before the updates' };
  expect(await postJson(repositories, repository)).toMatch(/^201 /);
});

test('Gitea fails no request in two updates, and keeps its data', async () => {
  // Gitea's POST routes need a login, which writes to SQLite in every request.
  const target = { ...swarm.at('git', '/api/v1/version'), method: 'GET' };
  const results = await resultsOf(target, updateTwice('git_web'));
  expect(results).toEqual([expect.stringMatching(/^200 \{"version":/)]);
  const { text } = await swarm.get('git', '/api/v1/repos/ops/notes');
  expect(text).toContain('Written before the updates');
});

test('Next.js fails no request in two updates', async () => {
  const results = await resultsOf(swarm.at('shop1', '/task'), updateTwice('next_shop1'));
  // each task answers with its hostname
  expect(results).toEqual(Array(3).fill(expect.stringMatching(/^200 \w{12}$/)));
});

test('ttyd fails no request and no WebSocket handshake in two updates, and runs a command from Chromium', async () => {
  const output = await swarm.mustDeploy('term', { services: { web: realApp('ttyd', 'term') } });
  expect(output).toContain('https://term.example.org/');
  const updates = updateTwice('term_web');
  const [results, handshakes] = await Promise.all([
    resultsOf(swarm.at('term', '/token'), updates),
    handshakesDuring(swarm.at('term', '/ws'), updates),
  ]);
  expect(results).toEqual(['200 {"token": ""}']);
  expect(handshakes).toEqual(['101']);
  await expectWorkingTerminal();
});

test('no daemon has logged an error', () => {
  expect(swarm.hosts.loggedErrors()).toEqual([]);
});
