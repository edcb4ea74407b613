// The live page with its real server, and the API's front with a swarm in memory behind that. Needs `npm run build` and Chromium.

import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { Browser } from 'playwright-core';
import { DashboardSource } from '../../client/dashboard-source.ts';
import { readPageFiles } from '../../dashboard/server/page-files.ts';
import { createDashboard } from '../../dashboard/server/server.ts';
import { aTask, FakeSwarm, type Front, nodeId, serviceId, startFront } from '../support/api.ts';
import { findChromium, openPage, startBrowser } from '../support/page/browser.ts';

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
    mayWrite: false,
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
