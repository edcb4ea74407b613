// The dashboard's CPU and memory usage, in a browser, with the real server and API in front of a swarm in memory. Needs `npm run build`.

import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { DashboardSource } from '../../client/dashboard-source.ts';
import { usageEveryMs } from '../../dashboard/model/usage-words.ts';
import { readPageFiles } from '../../dashboard/server/page-files.ts';
import { createDashboard } from '../../dashboard/server/server.ts';
import {
  aNode,
  aService,
  aTask,
  FakeSwarm,
  type Front,
  nodeId,
  serviceId,
  spec,
  startFront,
  taskId,
} from '../support/api.ts';
import { until } from '../support/engine.ts';
import { MiB } from '../support/memory-holder.ts';
import { findChromium, type Looks, openPage, startBrowser } from '../support/page/browser.ts';

const token = 'the-token';
const chromium = findChromium();
const inBrowser = chromium === undefined ? describe.skip : describe;

const hostname = '<b>host2</b>';
const description = { ...aNode().description, hostname } as never;
const swarm = new FakeSwarm({
  node: [aNode(), aNode({ id: 'silent', description })],
  service: [aService(), aService({ id: 'db', spec: spec({ Name: 'db' }) })],
  task: [
    aTask(),
    aTask({ id: 'web2', slot: 2, nodeId: 'silent' }),
    aTask({ id: 'db1', serviceId: 'db', serviceName: 'db' }),
  ],
});
const asked = jest.spyOn(swarm, 'usageOn');
const report = (dbMiB: number): unknown =>
  swarm.usages.set(
    nodeId,
    new Map([
      [taskId, { cpu: 0.125, memory: 10 * MiB }],
      ['db1', { cpu: 2, memory: dbMiB * MiB }],
    ]),
  );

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
  await once(server.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
});
beforeEach(() => {
  report(500);
});
afterAll(async () => {
  await browser?.close();
  server?.closeAllConnections();
  server?.close();
  await front?.stop();
});

const open = async (looks?: Looks): Promise<Page> =>
  (await openPage(browser, { url, token }, looks)).page;

async function expectRows(page: Page, rows: readonly string[]): Promise<void> {
  const read = async (): Promise<readonly string[]> =>
    (await page.locator('.usage tbody tr').allInnerTexts()).map((row) =>
      row.replaceAll(/\s+/g, ' '),
    );
  const isShown = async (): Promise<boolean> => (await read()).join() === rows.join();
  // the assertion shows the difference
  await until(isShown, usageEveryMs, 'the usage').catch(() => undefined);
  expect(await read()).toEqual(rows);
}

inBrowser('CPU and memory', () => {
  test('the overview ranks services by memory, follows changes, and links to their tasks', async () => {
    const page = await open();
    await expectRows(page, ['db 200.0% 500 MiB', 'web ≥12.5% ≥10 MiB']);
    expect(await page.locator('.usage p').innerText()).toContain(`unknown on ${hostname}:`);
    report(1);
    await expectRows(page, ['web ≥12.5% ≥10 MiB', 'db 200.0% 1 MiB']);
    await page.locator('.usage').getByRole('link', { name: 'web' }).click();
    await expectRows(page, [
      'All tasks ≥12.5% ≥10 MiB',
      'web.1 12.5% 10 MiB',
      'web.2 unknown unknown',
    ]);
    await page.close();
  });

  test('sorting by CPU reveals a busy service with little memory', async () => {
    const names = ['a', 'b', 'c', 'd', 'e', 'busy'];
    const services = names.map((name) => ({
      name,
      used: name === 'busy' ? { cpu: 1, memory: MiB } : { cpu: 0, memory: 9 * MiB },
      unknownTasks: 0,
    }));
    const page = await open();
    await page.route('**/api/usage?*', (route) =>
      route.fulfill({ json: { services, tasks: [], silentNodes: [] } }),
    );
    await page.reload();
    const idle = names.slice(0, 5).map((name) => `${name} 0.0% 9 MiB`);
    await expectRows(page, idle);
    await page.getByRole('button', { name: 'CPU' }).click();
    await expectRows(page, ['busy 100.0% 1 MiB', ...idle.slice(0, 4)]);
    expect(await page.locator('[aria-sort=descending]').innerText()).toBe('CPU');
    await page.getByRole('button', { name: 'Memory' }).click();
    await expectRows(page, idle);
    await page.close();
  });

  test('a node lists its tasks, also on a phone', async () => {
    const page = await open({ hash: `#node/${nodeId}`, width: 360 });
    await expectRows(page, ['db.1 200.0% 500 MiB', 'web.1 12.5% 10 MiB']);
    const { x = 0, width = Infinity } = (await page.locator('.usage table').boundingBox()) ?? {};
    expect(x + width).toBeLessThanOrEqual(360);
    await page.close();
  });

  test('a failed request removes the values, and the next one restores them', async () => {
    const page = await open({ hash: `#service/${serviceId}` });
    await page.locator('.usage').getByText('web.1').waitFor();
    await page.route('**/api/usage?*', (route) => route.abort());
    await expectRows(page, []);
    expect(await page.locator('.usage p').innerText()).toContain('Usage is unknown:');
    await page.unrouteAll();
    await page.locator('.usage').getByText('web.1').waitFor();
    await page.close();
  });

  test('no node is asked while the tab is hidden', async () => {
    const page = await open({ hash: '#service/db' });
    await expectRows(page, ['db.1 200.0% 500 MiB']);
    // a headless browser hides no tab
    const hide = (value: boolean): Promise<unknown> =>
      page.evaluate((isHidden) => {
        Object.defineProperty(document, 'hidden', { value: isHidden, configurable: true });
        return document.dispatchEvent(new Event('visibilitychange'));
      }, value);
    await hide(true);
    await expectRows(page, []);
    asked.mockClear();
    await page.waitForTimeout(1.5 * usageEveryMs);
    expect(asked).not.toHaveBeenCalled();
    await hide(false);
    await expectRows(page, ['db.1 200.0% 500 MiB']);
    // only the node with the service's task
    expect(new Set(asked.mock.calls.flat())).toEqual(new Set([nodeId]));
    await page.close();
  });
});
