// The live page in a real browser, with made-up swarms. Needs `npm run build` and Chromium.

import { expect, test } from '@jest/globals';
import type { Page } from 'playwright-core';
import { releases, volumes } from '../support/page/details.ts';
import { cellState, type Status } from '../../dashboard/model/protocol.ts';
import { layoutOf } from '../../dashboard/ui/map/layout.ts';
import { directoryName } from '../../domain/orchestration/volume-placement/directories.ts';
import { type Looks, pageSession } from '../support/page/browser.ts';
import { type SceneName, scenes } from '../support/page/scenes.ts';
import { idOf, noon, numberOf, paint, wholeOf } from '../support/page/swarm.ts';

const session = pageSession();
const { inBrowser, open } = session;

const idIn = (scene: SceneName, name: string): string =>
  idOf('service', numberOf(scenes[scene](), name));

async function opened(scene: SceneName, looks: Looks = {}): Promise<Page> {
  session.server.show(scenes[scene]());
  return (await open(looks)).page;
}
const textOf = async (page: Page, selector: string): Promise<string> =>
  (await page.locator(selector).innerText()).replaceAll(/\s+/g, ' ');

inBrowser('what the page says', () => {
  test.each([
    ['small', 'No problems', 'web is being updated'],
    ['medium', '3 problems', '29 of 30 nodes ready, 396 of 400 tasks running'],
    ['fine', 'No problems', '30 of 30 nodes ready'],
    ['large', '3 problems', '993 of 1 000 nodes ready'],
    ['empty', 'Ready for your first service', '1 of 1 node ready'],
  ] as const)('%s: %s', async (scene, verdict, more) => {
    const page = await opened(scene);
    expect(await textOf(page, 'h1')).toBe(verdict);
    expect(await textOf(page, '.counts')).toContain(more);
    await page.close();
  });

  test.each([
    [true, 'Encrypted on all overlay networks'],
    [false, 'natswarm swarm encrypt'],
  ])('whether traffic between nodes is encrypted: %s', async (isEncrypted, text) => {
    session.server.show({ ...scenes.fine(), isEncrypted });
    const { page } = await open();
    expect(await textOf(page, '[aria-labelledby=traffic]')).toContain(text);
    await page.close();
  });

  test('a service without a running task has the icon of a failure, unlike one that lacks only some', async () => {
    const swarm = scenes.medium();
    const search = numberOf(swarm, 'shop_search');
    const signs = async (): Promise<readonly (string | null)[]> => {
      session.server.show(swarm);
      const { page } = await open();
      const places = [
        page.getByRole('link', { name: /search has/ }),
        page.locator('.services tr', { hasText: 'search' }),
      ];
      const found = await Promise.all(
        places.map((one) => one.locator('.sign').first().getAttribute('class')),
      );
      await page.close();
      return found;
    };
    expect(await signs()).toEqual(['sign waits', 'sign waits']);
    paint(
      swarm,
      (service) => service === search,
      () => ({ state: cellState.waits, node: -1 }),
    );
    swarm.troubles = swarm.troubles.map((one) =>
      one.title === 'search'
        ? { ...one, severity: 'critical', what: 'has 0/12 replicas running' }
        : one,
    );
    expect(await signs()).toEqual(['sign failed', 'sign failed']);
  });

  test('each domain’s status, expiry and last error, as text', async () => {
    const page = await opened('small');
    expect(await textOf(page, '.domains')).toMatch(
      /shop.example.org .* ok certificate valid until 2027-03-01 .* error no certificate yet .*404: <h1>Not Found<\/h1>/,
    );
    await page.close();
  });

  test('a stack’s releases and drift, as text', async () => {
    const page = await opened('small');
    await page.getByText('Releases of shop').click();
    expect(await textOf(page, '.releases')).toMatch(
      /current: 41 .*Drift: ~ service shop_web .* 42 .*<b>ci<\/b> .*rolled-back shop_api failed 41 .*succeeded shop\/api:2.4/,
    );
    await page.close();
  });

  test('a removed stack has releases, but no drift', async () => {
    const page = await opened('small');
    await page.route('**/releases*', (route) =>
      route.fulfill({ json: [{ ...releases[0], ID: 'gone' }] }),
    );
    await page.reload();
    await page.getByText('Releases of gone').click();
    expect(await textOf(page, '.releases summary')).toBe('Releases of gone · removed');
    expect(await textOf(page, '.releases')).not.toMatch(/drift/i);
    await page.close();
  });

  test('a service whose update is stopped: why, the last lines of what failed, its tasks', async () => {
    const page = await opened('medium');
    await page.getByRole('link', { name: /api update stopped at 5 of 12/ }).click();
    await page.getByText('error: column tax_region does not exist').waitFor();
    const left = await textOf(page, 'main');
    const order = [
      'Update stopped at 5 of 12',
      'Roll back to 2.4.0',
      'Last log lines of shop_api.6',
      'giving up',
      'api.6 failed',
      'Settings',
    ];
    const places = order.map((words) => left.indexOf(words));
    expect(places).toEqual(places.toSorted((a, b) => a - b));
    expect(places).not.toContain(-1);
    await page.close();
  });

  test('a pending task: what refuses each node', async () => {
    const page = await opened('medium', { hash: `#service/${idIn('medium', 'shop_search')}` });
    const reasons = page.locator('.reasons');
    await reasons.waitFor();
    expect(await reasons.innerText()).toMatch(
      /less than 16 GiB free\s+nearest: node-08, 11.2 GiB free/,
    );
    await page.close();
  });

  test('a node that is down: where its tasks are now', async () => {
    const page = await opened('medium', { hash: `#node/${idOf('node', 16)}` });
    await page.getByText('Previous tasks').waitFor();
    expect(await textOf(page, 'main')).toMatch(
      /runs on node-\d\d .*restarts when the node is back/,
    );
    await page.close();
  });

  test('a muted problem stays in the header, and stays muted after a reload', async () => {
    const page = await opened('medium', { hash: `#node/${idOf('node', 16)}` });
    await page.getByRole('button', { name: 'Mute' }).click();
    expect(await textOf(page, 'h1')).toBe('3 problems (1 muted)');
    await page.reload();
    await page.getByText('3 problems (1 muted)').waitFor();
    await page.close();
  });

  test('a problem without a view is muted in the list', async () => {
    const disk = { key: 'k', kind: 'disk-low', severity: 'warning', title: 'This manager' };
    const troubles = [{ ...disk, what: 'is low on disk space', why: '' }];
    session.server.show({ ...scenes.fine(), troubles });
    const { page } = await open();
    await page.getByRole('button', { name: 'Mute' }).click();
    expect(await textOf(page, 'h1')).toBe('1 problem (1 muted)');
    await page.close();
  });

  test('a node that is down: its last load has an age', async () => {
    const swarm = scenes.medium();
    swarm.load.push([16, 0.5, 0.9, 0.1]);
    session.server.show(swarm);
    const { page } = await open({ hash: `#node/${idOf('node', 16)}` });
    await page.getByText('Last load').waitFor();
    expect(await textOf(page, 'main')).toMatch(
      /disk \d+ ?%, before the node went down \d+ \w+ ago/,
    );
    await page.close();
  });

  test('a mute reaches another tab without a line from the server', async () => {
    const page = await opened('medium', { hash: `#node/${idOf('node', 16)}` });
    const tab = await page.context().newPage();
    await tab.goto(session.server.url);
    await tab.getByText('3 problems').waitFor();
    // no heartbeat, and no new stream
    session.server.status = { kind: 'age', ms: 0 };
    await tab.route('**/api/watch*', (route) => route.abort());
    try {
      await page.getByRole('button', { name: 'Mute' }).click();
      await tab.getByText('3 problems (1 muted)').waitFor();
    } finally {
      session.server.status = undefined;
      await page.context().close();
    }
  });

  test('a tracked directory has its path, and paths and advice keep their spaces', async () => {
    const path = '/srv/two  spaces';
    const why = `Run natswarm volume release '${path}'.`;
    const swarm = scenes.medium();
    swarm.volumes = volumes.slice(0, 1).map((one) => ({ ...one, ID: directoryName(path) }));
    swarm.troubles = swarm.troubles.map((one) => ({ ...one, why }));
    session.server.show(swarm);
    const { page } = await open();
    expect(await page.getByRole('table', { name: 'Volumes' }).innerText()).toContain(path);
    const problems = page.getByRole('list', { name: 'Problems' });
    expect(await problems.innerText()).toContain(why);
    await problems.getByRole('link').first().click();
    expect(await page.locator('.why').first().innerText()).toContain(why);
    await page.close();
  });

  test('a list that cannot be read shows an error', async () => {
    const page = await opened('medium');
    await page.route(/api\/(volumes|domains|releases)/, (route) => route.abort());
    await page.reload();
    for (const what of ['Volumes', 'Domains', 'Releases'])
      await page.getByText(`${what} are unknown`).waitFor();
    await page.close();
  });

  test.each([
    [0, 'No swarm yet', 'The swarm did not exist at that time.'],
    [1, 'No services', 'The swarm had no services at that time.'],
  ])('a past with %i nodes and no services', async (count, title, words) => {
    const page = await opened('medium');
    const at = '2026-03-12T03:04:00Z';
    const { nodes, services, networks, cells, troubles } = wholeOf(scenes.empty());
    const then = { nodes: nodes.slice(0, count), services, networks, cells, troubles };
    await page.route('**/api/past?*', (route) =>
      route.fulfill({ json: { at: Date.parse(at), ...then } }),
    );
    await page.evaluate((hash) => (location.hash = hash), `#?at=${at}`);
    await page.getByText(words).waitFor();
    expect(await textOf(page, 'h1')).toBe(`03:04: ${title}`);
    await page.close();
  });

  test('the past: the same page, as it was', async () => {
    const page = await opened('medium', { hash: '#?at=2026-03-12T03:04:00Z' });
    await page.getByText('03:04: No problems').waitFor();
    expect(await textOf(page, '.counts')).toContain('30 of 30 nodes ready');
    await page.getByRole('button', { name: 'Back to live' }).click();
    await page.getByText('3 problems').waitFor();
    await page.close();
  });
});

inBrowser('while it is open', () => {
  test('a change is seen at once, and what is selected, focused and scrolled stays', async () => {
    const page = await opened('medium');
    await page.evaluate(() => document.querySelector('main')?.scrollTo(0, 300));
    await page.getByRole('link', { name: 'grafana' }).focus();
    const swarm = scenes.medium();
    const www = numberOf(swarm, 'site_www');
    const [cell = 0, , slot = 1, node = 0] =
      swarm.cells.find(([, service]) => service === www) ?? [];
    const sent = Date.now();
    const changes = { kind: 'changes', index: 481_221, at: noon } as const;
    session.server.send({
      ...changes,
      cells: [[cell, www, slot, node, cellState.failed, noon / 1000]],
    });
    await page.getByText('59 of 60').waitFor();
    expect(Date.now() - sent).toBeLessThan(5000);
    expect(await page.evaluate(() => document.activeElement?.textContent)).toBe('grafana');
    expect(await page.evaluate(() => document.querySelector('main')?.scrollTop)).toBe(300);
    await page.close();
  });

  test('without a connection it says so, keeps what it knows, and comes back by itself', async () => {
    const page = await opened('fine');
    session.server.setAway(true);
    await page.getByText('Not connected').waitFor();
    expect(await textOf(page, '.services')).toContain('grafana');
    session.server.setAway(false);
    await page.getByText('No problems').waitFor();
    await page.close();
  });

  test.each([
    ['locked', 'docker swarm unlock'],
    ['worker', 'natswarm dashboard'],
    ['outside', 'docker swarm init'],
  ] as const)('%s: what to do', async (state, command) => {
    session.server.status = { kind: 'status', at: noon, state, message: '' } satisfies Status;
    const { page } = await open();
    expect(await textOf(page, 'main')).toContain(command);
    session.server.status = undefined;
    await page.close();
  });

  test('a wrong token is told, not tried again', async () => {
    const { page } = await open({}, 'wrong');
    expect(await textOf(page, '#top')).toMatch(/Access denied.*the token is missing or wrong/);
    await page.close();
  });
});

inBrowser('actions', () => {
  const hash = `#service/${idIn('medium', 'shop_api')}`;

  test('by default the dialog has the command, and nothing that changes the swarm', async () => {
    const page = await opened('medium', { hash });
    await page.getByRole('button', { name: 'Roll back to 2.4.0' }).click();
    await page.getByText('docker service rollback shop_api', { exact: true }).waitFor();
    expect(await page.locator('dialog .acts button').allInnerTexts()).toEqual([
      'Copy command',
      'Cancel',
    ]);
    await page.close();
  });

  test('with --write it does what it has shown', async () => {
    session.server.access = { kind: 'access', mayWrite: true, hasLogs: true };
    const page = await opened('medium', { hash });
    await page.getByRole('button', { name: 'Scale' }).click();
    await page.getByRole('textbox', { name: 'Tasks' }).fill('14');
    await page.getByText('docker service scale shop_api=14').waitFor();
    expect(await textOf(page, 'dialog')).toContain('2 tasks will start: shop_api.13 on');
    await page.getByRole('button', { name: 'Scale to 14' }).click();
    await page.locator('dialog').waitFor({ state: 'detached' });
    const service = idIn('medium', 'shop_api');
    expect(session.server.done).toEqual([{ do: 'scale', service, replicas: 14, version: 12 }]);
    session.server.access = { kind: 'access', mayWrite: false, hasLogs: true };
    await page.close();
  });
});

inBrowser('at 390 px', () => {
  test('the heading ends before the search button, and the map starts below its column headings', async () => {
    const page = await opened('empty', { width: 390, height: 700 });
    expect(
      await page.evaluate(
        "document.querySelector('h1').scrollWidth <= document.querySelector('.said').clientWidth",
      ),
    ).toBe(true);
    const { level, pending } = layoutOf(
      [1, 2, 3].map(() => ({ count: 7 }) as never),
      'node',
      { width: 358, height: 150 },
    );
    expect([level, pending?.y]).toEqual(['lines', 24]);
    await page.close();
  });
});
