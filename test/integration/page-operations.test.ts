// What the dashboard shows during drains, restart loops and failed releases: a browser, the real server and API, and the leader's
// own plans on a virtual clock. Needs `npm run build`.

import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { DashboardSource } from '../../client/dashboard-source.ts';
import { readPageFiles } from '../../dashboard/server/page-files.ts';
import { createDashboard } from '../../dashboard/server/server.ts';
import type { Applied } from '../../domain/store/changes.ts';
import { FakeSwarm, startFront } from '../support/api.ts';
import { until } from '../support/engine.ts';
import { findChromium, type Looks, openPage, startBrowser } from '../support/page/browser.ts';
import { advanceFetches } from '../unit/domain/releases/fetches.ts';
import { service, Shop } from '../unit/domain/releases/world.ts';

const MINUTE = 60_000;
const token = 'the-token';
const chromium = findChromium();
const inBrowser = chromium === undefined ? describe.skip : describe;

let browser: Browser;
let shop: Shop;
let server: Server;
let page: Page;
const cleanups: (() => unknown)[] = [];

beforeAll(async () => {
  if (chromium !== undefined) browser = await startBrowser(chromium);
});
beforeEach(() => {
  shop = new Shop();
  shop.world.now = Date.UTC(2027, 0, 1);
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});
afterAll(() => browser?.close());

function swarmOf({ world, store, registry }: Shop): FakeSwarm {
  const listeners = new Set<(changes: readonly Applied[]) => void>();
  world.onApplied = (changes) => listeners.forEach((listener) => listener(changes));
  return Object.assign(new FakeSwarm(), {
    store,
    leaderId: () => 'n1',
    watch(listener: (changes: readonly Applied[]) => void) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    images: async (nodeIds: readonly string[], names: readonly string[]) =>
      nodeIds.map((nodeId) => ({ nodeId, images: names.map((name) => ({ name })), left: 0 })),
    answer(name: string, body: object) {
      const result = world.send(name, body);
      advanceFetches(world, registry);
      return result;
    },
  });
}

async function open(looks: Looks = {}, hasLogs = true): Promise<void> {
  const front = await startFront(swarmOf(shop), undefined, () => shop.world.now);
  server = createDashboard({
    daemon: new DashboardSource({ url: `unix://${front.socket}`, from: 'the test' }),
    files: readPageFiles('dist/page'),
    token,
    names: [],
    mayWrite: true,
    hasLogs,
    log: () => undefined,
  });
  cleanups.push(
    () => front.stop(),
    () => server.close().closeAllConnections(),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  ({ page } = await openPage(browser, { url, token }, looks));
  cleanups.push(() => page.context().close());
}

const textOf = async (selector: string): Promise<string> =>
  (await page.locator(selector).allInnerTexts()).join(' ').replaceAll(/\s+/g, ' ');

/** Waits until the element has that text, and reports its last text otherwise. */
async function shows(selector: string, text: RegExp): Promise<void> {
  const isShown = async (): Promise<boolean> => text.test(await textOf(selector));
  await until(isShown, 10_000, String(text)).catch(async () =>
    expect(await textOf(selector)).toMatch(text),
  );
}

const press = (name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click();
const follow = (name: RegExp): Promise<void> => page.getByRole('link', { name }).first().click();

/** Holds the responses to these requests back, until the returned function is called. */
async function hold(url: string): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  await page.route(url, (route) => promise.then(() => route.continue()).catch(() => {}));
  return resolve;
}

const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }];
const drain = (): void => shop.world.node('n1', { spec: { Availability: 'drain' } });

inBrowser('a drain', () => {
  test('shows a task that needs 45 s to stop until it has stopped', async () => {
    shop.world.stopMs = () => 45_000;
    shop.deploy([service('db', 'db:1')]);
    await open({ hash: '#node/n1' });
    drain();
    shop.step(44_000);
    await shows('main', /draining.* 1 task is stopping shop_db\.1/);
    expect(await textOf('main')).not.toContain('No tasks');
    shop.step(2_000);
    await shows('main', /drained.* No tasks/);
    expect(await textOf('main')).not.toContain('stopping');
  });

  test('names the volume as the reason why its service is pending', async () => {
    shop.deploy([service('db', 'db:1', { Mounts })]);
    drain();
    shop.step();
    await open({ hash: '#service/shop_db' });
    await shows('.reasons', /volume data is not on 1 node n2/);
    expect(await textOf('main')).not.toContain('could run it now');
  });
});

inBrowser('a restart loop', () => {
  beforeEach(() => {
    shop.world.create('worker', { image: 'crashing:1' });
    shop.step(13.5 * MINUTE);
  });

  /** Runs until the worker's newest task is in this state. */
  function stepUntil(state: string): void {
    while (shop.world.tasks('worker').at(-1)?.status.state !== state) shop.step();
  }

  test('has the age of its first failure', async () => {
    await open();
    await shows('[aria-label=Problems]', /restart loop \(1\/1 tasks failing\) 13 min/);
  });

  test('stays muted through its restarts and a longer run, but the next loop is not muted', async () => {
    stepUntil('ready');
    await open({ hash: '#service/worker' });
    await press('Mute');
    for (const state of ['running', 'ready', 'running', 'ready']) {
      stepUntil(state);
      // The problems are computed once a second.
      await page.waitForTimeout(1_500);
      expect(await textOf('h1')).toBe('1 problem (1 muted)');
    }
    const { fate } = shop.world;
    shop.world.fate = () => ({ runsMs: 20_000, ends: 'failed' });
    stepUntil('running');
    shop.step(15_000);
    await shows('h1', /^No problems$/);
    stepUntil('ready');
    await shows('h1', /^1 problem \(1 muted\)$/);
    shop.world.fate = fate;
    shop.world.update('worker', {
      image: 'crashing:2',
      UpdateConfig: { FailureAction: 'continue' } as never,
    });
    shop.step(0);
    await shows('h1', /^No problems$/);
    shop.step(MINUTE);
    await shows('h1', /^1 problem$/);
  });
});

inBrowser('a failed release', () => {
  beforeEach(() => {
    shop.deploy([service('api', 'api:1'), service('web', 'web:1')]);
    shop.deploy([service('api', 'broken:2'), service('web', 'web:2')]);
  });

  test('is rolled back as a whole by the main action, and keeps its cause', async () => {
    await open();
    await follow(/shop_api update stopped/);
    await shows('.why', /natswarm release rollback shop/);
    await page.locator('.acts .main').click();
    await shows(
      'dialog',
      /Restores release 1.* shop_api .* shop_web natswarm release rollback shop/,
    );
    await page.locator('dialog .main').click();
    await page.locator('dialog').waitFor({ state: 'detached' });
    for (let second = 0; second < 30; second++) shop.step();
    expect(shop.running()).toEqual(['api:1', 'web:1']);
    await page.keyboard.press('Escape');
    await page.getByText('Releases of shop').click();
    await shows('.releases', /rollback to 1 .* shop_api failed: update paused due to failure/);
  });

  test('is not rolled back with the preview of an earlier release', async () => {
    await open({ hash: '#stack/shop' });
    await press('Roll back release');
    await shows('dialog', /Restores release 1/);
    shop.deploy([service('api', 'broken:3'), service('web', 'web:2'), service('new', 'new:1')]);
    await press('Roll back');
    await shows('dialog', /Removes service shop_new .*changed after this preview/);
    expect(shop.history()).toEqual(['1 succeeded', '2 failed', '3 failed']);
  });

  test('has no cause with --no-logs', async () => {
    await open({ hash: '#stack/shop' }, false);
    await shows('.releases', /failed shop_api failed 1 /);
  });

  test('links to its stack, where it can be muted', async () => {
    await open();
    await follow(/Release 2 of shop has failed/);
    await press('Mute');
    await shows('h1', /\(1 muted\)$/);
    await shows(
      'main',
      /shop stack Release 2 of shop has failed .* Roll back release Releases of shop .* shop_api failed/,
    );
  });
});

inBrowser('other problems', () => {
  test('an unavailable volume links to its copies, where it can be muted', async () => {
    shop.deploy([service('db', 'db:1', { Mounts })]);
    shop.world.lose('n1');
    shop.step(5 * MINUTE);
    await open();
    await follow(/volume data is unavailable/);
    await press('Mute');
    await shows('h1', /\(1 muted\)$/);
    await shows('main', /data volume Is unavailable .* used by shop_db.* n1/);
  });
});

inBrowser('a healthy stack', () => {
  beforeEach(() => {
    shop.deploy([service('api', 'api:1'), service('web', 'web:1')]);
  });
  const replicasOfWeb = () => shop.service('web').spec.Mode.Replicated?.Replicas;

  test('Enter scales a service only under the preview of that number', async () => {
    await open({ hash: '#service/shop_web' });
    await press('Scale');
    await shows('dialog', /No task changes/);
    const release = await hold('**/api/preview');
    // the old number is selected, so typing replaces it
    await page.keyboard.type('0');
    await page.keyboard.press('Enter');
    await shows('dialog', /Tasks Loading the preview… Scale to 0/);
    expect(await page.locator('dialog .main').isDisabled()).toBe(true);
    release();
    await shows('dialog', /1 task will stop.*Press Enter again/);
    expect(replicasOfWeb()).toBe(1);
    await page.keyboard.press('Enter');
    await page.locator('dialog').waitFor({ state: 'detached' });
    expect(replicasOfWeb()).toBe(0);
  });

  test('the map highlights the service that the search opens, not the last one under the pointer', async () => {
    const map = async (): Promise<string> => {
      await page.evaluate(
        () => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))),
      );
      return page
        .locator('#right canvas')
        .first()
        .evaluate((canvas: HTMLCanvasElement) => canvas.toDataURL());
    };
    // The map shows ages, which must not change between the pictures.
    shop.step(120 * MINUTE);
    await open({ hash: '#service/shop_web' });
    await shows('.title', /^web/);
    const ofWeb = await map();
    await page.keyboard.press('Escape');
    await page.locator('.services').getByRole('link', { name: 'api' }).click();
    await shows('.title', /^api/);
    expect((await map()) === ofWeb).toBe(false);
    await page.keyboard.press('/');
    await page.getByRole('combobox').fill('web');
    await page.keyboard.press('Enter');
    await shows('.title', /^web/);
    await until(async () => (await map()) === ofWeb, 3_000, 'the highlight of web');
  });

  test('a new tab requests its events with a whole number', async () => {
    await open();
    const tab = await page.context().newPage();
    const requested = tab.waitForRequest('**/api/events?*');
    await tab.goto(page.url());
    expect(new URL((await requested).url()).searchParams.get('since')).toMatch(/^\d+$/);
  });

  test('a log is not called empty while it loads', async () => {
    await open();
    const release = await hold('**/logs?*');
    await page.locator('.services').getByRole('link', { name: 'web' }).click();
    await shows('.log', /^Loading…/);
    await follow(/All logs/);
    await shows('main', /Waiting for log lines…/);
    release();
    await follow(/‹ web/);
    await shows('.log', /^No log lines/);
  });

  test('a phone shows the age of stale data', async () => {
    await open({ width: 360, height: 700 });
    expect(await page.locator('.live').isVisible()).toBe(false);
    server.close().closeAllConnections();
    await shows('#top', /updated \d+ s ago/);
    const { x = 0, width = Infinity } = (await page.locator('.live').boundingBox()) ?? {};
    expect(x + width).toBeLessThanOrEqual(360);
  });
});
