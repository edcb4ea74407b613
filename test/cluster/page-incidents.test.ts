// The dashboard in a real browser during incidents of a real swarm. The tests build on each other. Needs Chromium.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { builtEntry } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import { freePort } from '../support/free-port.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { findChromium, openPage, startBrowser } from '../support/page/browser.ts';
import { shortWaits } from '../support/short-waits.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;
let dashboard: ChildProcess;
let browser: Browser;
let page: Page;
/** The test image's ID, for which no node asks a registry. */
let image: string;
let address: { readonly url: string; readonly token: string };

beforeAll(async () => {
  hosts = await startHosts(2, shortWaits);
  [manager, worker] = [hosts.host(1), hosts.host(2)];
  await hosts.loadImage();
  image = await manager.engine.mustDocker('image', 'inspect', '--format={{.Id}}', SLEEP);
  await hosts.startDaemons();
  await swarmOfManagers([manager]);
  const flags = [`--host=unix://${manager.daemon.socket}`, `--port=${await freePort()}`, '--write'];
  const child = spawn(process.execPath, [builtEntry, 'dashboard', ...flags], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  dashboard = child;
  const [printed] = (await once(createInterface(child.stdout), 'line')) as [string];
  const [url = '', token = ''] = printed.split('#token=');
  address = { url, token };
  browser = await startBrowser(findChromium() ?? 'chromium');
  ({ page } = await openPage(browser, address));
});
afterAll(async () => {
  await browser?.close();
  dashboard?.kill();
  await hosts?.down();
});

const textOf = async (selector: string, on = page): Promise<string> =>
  (await on.locator(selector).allInnerTexts()).join(' ').replaceAll(/\s+/g, ' ');

/** Waits until the element has that text, and reports its last text otherwise. */
async function shows(selector: string, text: RegExp, on = page): Promise<void> {
  const isShown = async (): Promise<boolean> => text.test(await textOf(selector, on));
  await until(isShown, 20_000, String(text)).catch(async () =>
    expect(await textOf(selector, on)).toMatch(text),
  );
}

const go = (hash: string): Promise<unknown> => page.goto(`${address.url}#${hash}`);

const ticking = [
  'sh',
  '-c',
  'trap "exit 0" TERM; while :; do echo tick $(date +%s); sleep 1; done',
];
const create = (name: string, ...flags: string[]): Promise<string> =>
  manager.mustDocker(
    'service',
    'create',
    '-dq',
    '--no-resolve-image',
    `--name=${name}`,
    ...flags,
    image,
    ...ticking,
  );

const setAvailability = (value: string): Promise<string> =>
  manager.mustDocker('node', 'update', `--availability=${value}`, 'h2');

async function bootWorker(): Promise<void> {
  await worker.boot();
  await worker.startDaemon();
}

test('recent changes say who has joined or was drained, and by whom', async () => {
  await join(worker, manager, 'worker');
  await shows('.recent', /h2 joined as a worker/);
  await setAvailability('drain');
  await shows('.recent', /h2: availability drain by node h1, user \w+/);
  await setAvailability('active');
});

test('a node that dies before any service exists is listed with its advice', async () => {
  await worker.powerOff();
  await shows('h1', /^1 problem$/);
  await shows('[aria-label=Problems]', /h2 is down .*Start it again/);
});

test('a muted problem is counted, and the node’s next outage is not muted', async () => {
  await go('node/h2');
  await page.getByRole('button', { name: 'Mute' }).click();
  await shows('h1', /^1 problem \(1 muted\)$/);
  await bootWorker();
  await shows('h1', /^Ready for your first service$/);
  await worker.powerOff();
  await shows('#top.wrong h1', /^1 problem$/);
  await bootWorker();
  await shows('h1', /^Ready/);
});

test('the past view shows what the live page showed after a drain, and after a node’s death', async () => {
  const read = async (): Promise<readonly string[]> => [
    (await textOf('h1')).replace(/^\d\d:\d\d: /, ''),
    ...(await Promise.all(
      ['.counts', '[aria-label=Problems] h2', '.services .count'].map((one) => textOf(one)),
    )),
  ];
  const moments: { readonly at: string; readonly live: readonly string[] }[] = [];
  const remember = async (): Promise<void> => {
    // an address names a whole second
    const at = Math.ceil(Date.now() / 1000) * 1000;
    await until(() => Date.now() > at, 1_000, 'the next second');
    moments.push({ at: new Date(at).toISOString(), live: await read() });
  };
  await go('');
  await create('web', '--replicas=4');
  await create('agent', '--mode=global');
  await shows('.counts', /6 of 6 tasks running/);
  await setAvailability('drain');
  await shows('.counts', /5 of 5 tasks running/);
  await remember();
  await setAvailability('active');
  await create('late', '--replicas=2');
  await create('pinned', '--constraint=node.hostname==h2');
  await shows('.counts', /9 of 9 tasks running/);
  await worker.powerOff();
  await shows('.counts', /7 of 8 tasks running/);
  await shows('[aria-label=Problems] h2', /^pinned has 0\/1 replicas running h2 is down$/);
  await remember();
  await bootWorker();
  await shows('.counts', /9 of 9 tasks running/);
  for (const { at, live } of moments) {
    await go(`?at=${at}`);
    await until(async () => String(await read()) === String(live), 3_000, at).catch(() => {});
    expect([await textOf('#top.past button:not(.find)'), await read()]).toEqual([
      'Back to live',
      live,
    ]);
  }
});

test('after a scale, the time of the change is right, and the rollback names the replica count', async () => {
  const changedAt = async (): Promise<number> =>
    Date.parse(
      (await page
        .locator('.services tr', { hasText: 'late' })
        .locator('time')
        .getAttribute('datetime')) ?? '',
    );
  await manager.mustDocker(
    'service',
    'update',
    '-d',
    '--update-monitor=1s',
    '--env-add=A=1',
    'late',
  );
  await go('service/late');
  await shows('.acts', /Roll back .*Env/);
  const status = ['service', 'inspect', '-f', '{{.UpdateStatus.State}}', 'late'];
  await until(
    async () => (await manager.docker(...status)).stdout.trim() === 'completed',
    20_000,
    'the update',
  );
  const before = Date.now();
  await page.getByRole('button', { name: 'Scale' }).click();
  await page.getByRole('textbox', { name: 'Tasks' }).fill('3');
  await shows('dialog', /docker service scale late=3/);
  await page.keyboard.press('Enter');
  await shows('.acts', /Roll back to 2 tasks Restart/);
  await manager.mustDocker('service', 'scale', '-d', 'late=1');
  await shows('.acts', /Roll back to 3 tasks Restart/);
  await go('');
  await shows('.services', /late 1 /);
  expect(await changedAt()).toBeGreaterThanOrEqual(before);
});

/** Waits for a line that is written from now on. */
async function follows(on: Page): Promise<void> {
  const now = Date.now() / 1000;
  const hasNewLine = async (): Promise<boolean> =>
    [...(await textOf('.log', on)).matchAll(/tick (\d+)/g)].some(([, time]) => Number(time) > now);
  await until(hasNewLine, 10_000, 'a new log line');
}

test('a service’s last lines and its log follow, also after a restart of the daemon', async () => {
  await go('service/web');
  const { page: logs } = await openPage(browser, address, { hash: '#logs/web' });
  for (const on of [page, logs]) await follows(on);
  await manager.stopDaemon();
  await shows('#top', /not responding.*updated \d+ s ago/);
  await manager.startDaemon();
  for (const on of [page, logs]) {
    await follows(on);
    await shows('.live', /live \d\d:/, on);
    await shows('main .error', /^$/, on);
  }
  await logs.close();
});

test('a service’s last lines name the dead node whose lines are missing, until it is back', async () => {
  await go('service/agent');
  await worker.powerOff();
  await shows('.log', /tick \d+ The log is incomplete: node h2 is not available/);
  await bootWorker();
  await shows('.log', /tick \d+\s*$/);
  await go('service/web');
});

test('while the daemon is frozen, open and new pages show the age of their data', async () => {
  await manager.pause('daemon');
  try {
    await shows('.live', /updated \d+ s ago/);
    const { page: fresh } = await openPage(browser, address);
    await fresh.locator('.live span').first().waitFor();
    expect(await textOf('.live', fresh)).toMatch(/updated (?:[6-9]|\d\d) s ago/);
    await shows('h1', /The daemon is not responding/, fresh);
    await fresh.close();
  } finally {
    manager.resume('daemon');
  }
  await shows('.live', /live \d\d:/);
  await follows(page);
});

test('a drained node shows its database until that has stopped, and the volume keeps it from other nodes', async () => {
  await manager.mustDocker('service', 'rm', 'web', 'agent', 'late', 'pinned');
  await manager.mustDocker('node', 'update', '--availability=pause', 'h1');
  const flags = ['--name=db', '--mount=src=data,dst=/data', '--stop-grace-period=10s'];
  const slow = ['sh', '-c', 'trap "" TERM; sleep 3600'];
  await manager.mustDocker(
    'service',
    'create',
    '-q',
    '--no-resolve-image',
    ...flags,
    image,
    ...slow,
  );
  await manager.mustDocker('node', 'update', '--availability=active', 'h1');
  await go('node/h2');
  await setAvailability('drain');
  await shows('main', /draining.* 1 task is stopping db\.1/);
  await shows('main', /drained.* No tasks/);
  expect(await worker.engine.mustDocker('ps', '-q', '--filter=name=^db[.]')).toBe('');
  await go('service/db');
  await shows('.reasons', /volume data is not on 1 node h1/);
  expect(await textOf('main')).not.toContain('could run it now');
  await manager.mustDocker('service', 'rm', 'db');
});

test('the main action after a failed deploy restores both services, and the history keeps the cause', async () => {
  const deploy = async (api: string, web: string): Promise<number | null> => {
    const file = `${manager.dir}/compose.yaml`;
    const running = (script: string) => ({
      image: SLEEP,
      command: ['sh', '-c', script],
      stop_grace_period: '0s',
    });
    await writeFile(
      file,
      JSON.stringify({ name: 'shop', services: { api: running(api), web: running(web) } }),
    );
    return (await manager.daemon.natswarm({}, 'deploy', '--resolve-image=never', '--file', file))
      .code;
  };
  expect(await deploy('sleep 1000', 'sleep 1000')).toBe(0);
  expect(await deploy('exit 3', 'sleep 2000')).not.toBe(0);
  await go('service/shop_api');
  await shows('.acts .main', /^Roll back release$/);
  await page.locator('.acts .main').click();
  await shows('dialog', /Restores release 1.*shop_api.*shop_web/);
  await page.locator('dialog .main').click();
  await go('stack/shop');
  await shows('.releases', /succeeded rollback to 1 .* failed shop_api failed: .*exit \(3\)/);
  const format = '--format={{.Spec.TaskTemplate.ContainerSpec.Args}}';
  expect(await manager.mustDocker('service', 'inspect', format, 'shop_api', 'shop_web')).toBe(
    '[sh -c sleep 1000]\n[sh -c sleep 1000]',
  );
});
