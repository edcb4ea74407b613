// The live page with its real server, and the API's front with a swarm in memory behind that. Needs `npm run build` and Chromium.

import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { DashboardSource } from '../../client/dashboard-source.ts';
import { readPageFiles } from '../../dashboard/server/page-files.ts';
import { createDashboard } from '../../dashboard/server/server.ts';
import {
  aTask,
  FakeSwarm,
  type Front,
  nodeId,
  serviceId,
  spec,
  startFront,
  taskId,
} from '../support/api.ts';
import { findChromium, openPage, startBrowser } from '../support/page/browser.ts';
import { patient } from '../support/patience.ts';

const token = 'the-token';
const chromium = findChromium();
const inBrowser = chromium === undefined ? describe.skip : describe;

const swarm = new FakeSwarm();
let browser: Browser;
let front: Front;
let server: Server;
let url: string;
beforeAll(async () => {
  if (chromium === undefined) return;
  browser = await startBrowser(chromium);
  front = await startFront(swarm);
  server = createDashboard({
    daemon: new DashboardSource({ url: `unix://${front.socket}`, from: 'the test' }),
    files: readPageFiles('dist/page'),
    token,
    names: [],
    mayWrite: true,
    hasLogs: true,
    log: () => undefined,
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
});
afterAll(async () => {
  await browser?.close();
  server?.closeAllConnections();
  server?.close();
  await front?.stop();
});

inBrowser('with the real server', () => {
  test('the page shows the swarm, and each change of it', async () => {
    const { page } = await openPage(browser, { url, token });
    await page.getByRole('table', { name: 'Services' }).waitFor();
    const before = await page.locator('#legend').innerText();
    swarm.apply({ op: 'put', kind: 'task', object: aTask({ id: 'other', slot: 2 }) });
    await page.waitForFunction(
      (old) => document.querySelector<HTMLElement>('#legend')?.innerText !== old,
      before,
    );
    await page.close();
  });

  test.each([
    ['service', serviceId, 'Settings'],
    ['node', nodeId, 'Machine'],
  ])('a %s opens with its details, and nothing is refused', async (kind, id, words) => {
    const { page, complaints } = await openPage(
      browser,
      { url, token },
      { hash: `#${kind}/${id}` },
    );
    await page.getByRole('heading', { name: words }).waitFor();
    await page.waitForTimeout(500);
    expect(await page.locator('main .error').allInnerTexts()).toEqual([]);
    // a swarm in memory has no past
    expect(complaints.filter((text) => !text.includes('Failed to load resource'))).toEqual([]);
    await page.close();
  });
});

const heading = (page: Page, name: string): Promise<void> =>
  page.getByRole('heading', { name, exact: true }).waitFor();

async function newTab({ page }: { readonly page: Page }, address: string): Promise<Page> {
  const tab = await page.context().newPage();
  await tab.goto(address);
  return tab;
}

inBrowser('the token', () => {
  const hash = `#service/${serviceId}`;

  test('a copied URL has none, and opens the same view in a new tab', async () => {
    const first = await openPage(browser, { url, token }, { hash });
    expect(first.page.url()).toBe(url + hash);
    const tab = await newTab(first, first.page.url());
    await heading(tab, 'Settings');
    await first.page.close();
    await tab.reload();
    await heading(tab, 'Settings');
    expect(tab.url()).toBe(url + hash);
    await tab.context().close();
  });

  test('pasting the printed URL gives access to the view, and to the other tabs', async () => {
    const denied = await openPage(browser, { url, token: 'outdated' }, { hash });
    await heading(denied.page, 'Access denied');
    const tab = await newTab(denied, url + hash);
    await heading(tab, 'Access denied');
    await tab.goto(`${url}#token=${token}`);
    for (const page of [tab, denied.page]) await heading(page, 'Settings');
    expect(tab.url()).toBe(url + hash);
    await tab.context().close();
  });

  test('a link with a wrong token does not lock a tab out', async () => {
    const { page } = await openPage(browser, { url, token });
    const refusal = page.waitForResponse((response) => response.status() === 401);
    await page.goto(`${url}#token=wrong`);
    await refusal;
    await heading(page, 'No problems');
    await page.context().close();
  });

  test('a program on another port gets it neither in a header nor from the open tabs', async () => {
    const received: string[] = [];
    const other = createServer((req, res) => {
      received.push(...req.rawHeaders);
      res.setHeader('content-type', 'text/html').end('<title>other</title>');
    });
    await once(other.listen(0, '127.0.0.1'), 'listening');
    const first = await openPage(browser, { url, token });
    try {
      const stranger = await newTab(
        first,
        `http://127.0.0.1:${(other.address() as AddressInfo).port}/`,
      );
      await stranger.evaluate(() => {
        const channel = new BroadcastChannel('natswarm.token');
        channel.addEventListener('message', ({ data }) => (document.title += JSON.stringify(data)));
        channel.postMessage('request');
        Object.assign(window, { channel });
      });
      // by now, the first tab has answered a later request
      await heading(await newTab(first, url), 'No problems');
      expect(await stranger.title()).toBe('other');
      expect(received.join()).not.toContain(token);
      expect(JSON.stringify(await first.page.context().storageState())).not.toContain(token);
    } finally {
      await first.page.context().close();
      other.close();
    }
  });

  test('it is gone with the last tab', async () => {
    const first = await openPage(browser, { url, token });
    await first.page.close();
    await heading(await newTab(first, url), 'Access denied');
    await first.page.context().close();
  });
});

inBrowser('the browser’s six connections', () => {
  const hash = `#service/${serviceId}`;
  const say = (text: string): void => {
    swarm.logs = async function* ({ id }) {
      if (id === taskId)
        yield { stream: 'stdout', data: Buffer.from(`2026-01-01T00:00:00Z  ${text}\n`) };
    };
  };

  test('five windows with a service view get new log lines and previews', async () => {
    say('earlier');
    const first = await openPage(browser, { url, token }, { hash });
    const followed: string[] = [];
    first.page.context().on('request', (request) => {
      if (request.url().includes('follow=')) followed.push(request.url());
    });
    const pages = [first.page];
    while (pages.length < 5) pages.push(await newTab(first, url + hash));
    for (const page of pages) await page.getByText('earlier').waitFor();
    say('later');
    for (const page of pages) await page.getByText('later').waitFor({ timeout: patient(6_000) });
    await first.page.getByRole('button', { name: 'Scale' }).click();
    await first.page.getByText('docker service scale').waitFor();
    expect(followed).toEqual([]);
    await first.page.context().close();
  });

  test('a request that gets none of them shows an error', async () => {
    const { page } = await openPage(browser, { url, token }, { hash });
    await heading(page, 'Settings');
    await page.evaluate(async (authorization) => {
      const open = () => fetch('/api/watch', { headers: { authorization }, cache: 'no-store' });
      Object.assign(window, { streams: await Promise.all(Array.from({ length: 5 }, open)) });
    }, `Bearer ${token}`);
    await page.clock.install();
    const asked = page.waitForRequest('**/api/preview');
    await page.getByRole('button', { name: 'Scale' }).click();
    await asked;
    await page.clock.runFor(16_000);
    await page.getByRole('alert').getByText('no response within 15 s').waitFor();
    await page.context().close();
  });
});

inBrowser('a service of a stack', () => {
  const Image = `shop/api:2@sha256:${'a'.repeat(64)}`;
  const hash = `#service/${serviceId}`;
  beforeAll(() => {
    const Labels = { 'com.docker.stack.namespace': 'shop' };
    const api = spec({ Name: 'shop_api', Labels, TaskTemplate: { ContainerSpec: { Image } } });
    swarm.apply({ op: 'patch', kind: 'service', id: serviceId, fields: { spec: api } });
  });

  test('the search finds Docker’s names, and no task that does not exist', async () => {
    const { page } = await openPage(browser, { url, token });
    await page.getByRole('link', { name: 'api', exact: true }).waitFor();
    await page.keyboard.press('/');
    for (const [words, found] of [
      ['shop_api', /^api.*service$/],
      ['shop_api.99', /^No matches/],
      ['shop_api.1', /^api\.1.*task$/],
      ['shop_api.1.unknown', /^No matches/],
      [`shop_api.1.${taskId}`, /^api\.1\.task1.*task$/],
    ] as const) {
      await page.getByRole('combobox').fill(words);
      await page.locator('#found li, .none').filter({ hasText: found }).waitFor();
    }
    await page.keyboard.press('Enter');
    await heading(page, 'api');
    await page.close();
  });

  test('an invalid scale is explained, and Enter submits a valid one', async () => {
    const { page } = await openPage(browser, { url, token }, { hash });
    await page.getByRole('button', { name: 'Scale' }).click();
    const field = page.getByRole('textbox', { name: 'Tasks' });
    for (const text of ['-1', 'abc', '1.5', '']) {
      await field.fill(text);
      await field.press('Enter');
      expect(await page.getByRole('alert').innerText()).toContain('whole number');
      expect(await page.locator('dialog button.main').isDisabled()).toBe(true);
    }
    await field.fill('3');
    await page.getByText('docker service scale shop_api=3').waitFor();
    await field.press('Enter');
    await page.locator('dialog').waitFor({ state: 'detached' });
    expect(swarm.commands.splice(0)).toMatchObject([
      { body: { spec: { Mode: { Replicated: { Replicas: 3 } } } } },
    ]);
    await page.close();
  });

  test.each([
    ['keeps the digest of the same name', 'shop/api:2', Image],
    ['does not pin another tag to the old digest', 'shop/api:3', 'shop/api:3'],
    ['takes a new digest', Image.replaceAll('aaaa', 'bbbb'), Image.replaceAll('aaaa', 'bbbb')],
  ])('"Change image" %s', async (_, entered, sent) => {
    const { page } = await openPage(browser, { url, token }, { hash });
    await page.getByRole('button', { name: 'Change image' }).click();
    await page.getByRole('textbox', { name: 'Image' }).fill(entered);
    await page.getByText(`docker service update --image ${sent} shop_api`).waitFor();
    await page.getByRole('button', { name: 'Update' }).click();
    await page.locator('dialog').waitFor({ state: 'detached' });
    expect(swarm.commands.splice(0)).toMatchObject([
      { body: { spec: { TaskTemplate: { ContainerSpec: { Image: sent } } } } },
    ]);
    await page.close();
  });

  test('a truncated log line has a mark', async () => {
    swarm.logs = async function* ({ id }) {
      for (const text of id === taskId ? ['a'.repeat(10_000), 'b'.repeat(10_001)] : [])
        yield { stream: 'stdout', data: Buffer.from(`2026-01-01T00:00:00Z  ${text}\n`) };
    };
    const { page } = await openPage(browser, { url, token }, { hash: `#logs/${serviceId}` });
    await page.locator('.line', { hasText: 'bbb … [truncated]' }).waitFor();
    expect(await page.locator('.line', { hasText: 'aaa' }).innerText()).toMatch(/a\n$/);
    await page.close();
  });
});
