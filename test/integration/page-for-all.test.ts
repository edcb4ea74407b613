// The live page for everybody: by keys alone, by ear, on a phone, without colours, and with a swarm that means harm.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, test } from '@jest/globals';
import type { Page } from 'playwright-core';
import { pageSession } from '../support/page/browser.ts';
import { type SceneName, scenes } from '../support/page/scenes.ts';
import { idOf, numberOf } from '../support/page/swarm.ts';
import { projectRoot } from '../support/project-files.ts';

const session = pageSession();
const { inBrowser, open } = session;

test('the page is no larger than 60 KB, gzipped', () => {
  const files = ['index.html', 'page.js', 'page.css'];
  const sizes = files.map(
    (file) => gzipSync(readFileSync(join(projectRoot, 'dist/page', file))).length,
  );
  expect(sizes.reduce((sum, size) => sum + size, 0)).toBeLessThan(60_000);
});

const service = (name: string): string =>
  `#service/${idOf('service', numberOf(scenes.medium(), name))}`;
const views = [
  '',
  service('shop_api'),
  service('shop_search'),
  `#node/${idOf('node', 16)}`,
  `#network/${idOf('network', 0)}`,
];

/** Texts whose colour is too close to what is behind them. */
const paleTexts = (page: Page): Promise<readonly string[]> =>
  page.evaluate(() => {
    type Colour = readonly [number, number, number, number];
    const parse = (text: string): Colour => {
      const [r = 0, g = 0, b = 0, a = 1] = (text.match(/[\d.]+/g) ?? []).map(Number);
      return [r, g, b, a];
    };
    const light = ([r, g, b]: Colour): number => {
      const [x = 0, y = 0, z = 0] = [r, g, b].map((each) => {
        const share = each / 255;
        return share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
      });
      return 0.2126 * x + 0.7152 * y + 0.0722 * z;
    };
    const behind = (element: Element | null): Colour => {
      for (let at = element; at; at = at.parentElement) {
        const colour = parse(getComputedStyle(at).backgroundColor);
        if (colour[3] > 0) return colour;
      }
      return [255, 255, 255, 1];
    };
    return [...document.querySelectorAll('body *')].flatMap((element) => {
      const own = [...element.childNodes].some(
        (node) => node.nodeType === 3 && node.textContent?.trim(),
      );
      if (!own || !element.checkVisibility()) return [];
      const [a, b] = [light(parse(getComputedStyle(element).color)), light(behind(element))];
      const contrast = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
      return contrast < 4.5 ? [`${contrast.toFixed(1)} ${element.textContent?.slice(0, 40)}`] : [];
    });
  });

inBrowser('everybody can use it', () => {
  test.each([false, true])(
    'texts can be read, and nothing is animated (dark: %s)',
    async (dark) => {
      for (const hash of views) {
        const { page } = await open({ dark, hash });
        await page.waitForTimeout(300);
        expect(await paleTexts(page)).toEqual([]);
        expect(await page.evaluate(() => document.getAnimations().length)).toBe(0);
        await page.close();
      }
    },
  );

  test('with keys alone: find a service, go back, walk over the map, open a node', async () => {
    const { page, complaints } = await open();
    await page.keyboard.press('/');
    await page.keyboard.type('sear');
    await page.getByRole('option', { name: /search/ }).waitFor();
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'search', exact: true }).waitFor();
    expect(await page.evaluate(() => document.activeElement?.textContent)).toBe('search');
    await page.keyboard.press('Escape');
    await page.getByRole('table', { name: 'Services' }).waitFor();
    await page.keyboard.press('m');
    await page.getByRole('button', { name: 'By service', pressed: true }).waitFor();
    await page.keyboard.press('m');
    await page.keyboard.press('m');

    // every stop has a name, and the map is one of them
    const names: string[] = [];
    while (!names.at(-1)?.startsWith('Map of') && names.length < 100) {
      await page.keyboard.press('Tab');
      names.push(
        await page.evaluate(() => {
          const { activeElement: at } = document;
          return at?.getAttribute('aria-label') ?? at?.textContent?.trim() ?? '';
        }),
      );
    }
    expect(names.filter((name) => name === '')).toEqual([]);
    expect(names.at(-1)).toMatch(/^Map of 30 nodes/);
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('ArrowDown');
    expect(await page.locator('#legend').innerText()).toMatch(/node-02/);
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'node-02' }).waitFor();
    expect(complaints).toEqual([]);
    await page.close();
  });

  test('keys that come faster than frames are not lost', async () => {
    const { page } = await open();
    // as on a busy machine: no frame is drawn, and no timer fires
    await page.evaluate(() => {
      Object.assign(window, { requestAnimationFrame: () => 0, setTimeout: () => 0 });
    });
    await page.keyboard.type('/sear');
    expect(await page.getByRole('combobox').inputValue()).toBe('sear');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'search', exact: true }).waitFor();
    expect(await page.evaluate(() => document.activeElement?.textContent)).toBe('search');
    await page.close();
  });

  test('by ear: the verdict is a status, lists and tables have names, signs stay silent', async () => {
    const { page } = await open();
    const tree = await page.locator('body').ariaSnapshot();
    expect(tree).toMatch(/- status:\s+- heading "3 problems" \[level=1\]/);
    for (const part of [
      '- list "Problems"',
      '- table "Services"',
      '- region "Map"',
      '- application "Map of 30 nodes',
      '- main',
      'img "The last 24 hours',
    ])
      expect(tree).toContain(part);
    expect(tree).toContain('heading "search has 9/12 replicas running" [level=2]');
    await page.close();
  });

  test('a phone: one column, nothing wider than the screen', async () => {
    for (const hash of views) {
      const { page } = await open({ width: 390, height: 844, hash });
      await page.waitForTimeout(300);
      const wide = await page.evaluate(() =>
        [document.documentElement, document.querySelector('main')].map(
          (each) => (each?.scrollWidth ?? 0) - (each?.clientWidth ?? 0),
        ),
      );
      expect(wide).toEqual([0, 0]);
      await page.close();
    }
  });

  test('without colours each state still has a sign of its own', async () => {
    const { page } = await open({ query: '?grey' });
    const shapes = await page
      .locator('#legend svg')
      .evaluateAll((signs) =>
        signs.map(
          (sign) =>
            sign.innerHTML +
            getComputedStyle(sign.firstElementChild ?? sign).fill.replace(/rgb.*/, 'full'),
        ),
      );
    expect(shapes.length).toBeGreaterThan(4);
    // running tasks and those of the new version are both full, and differ in how dark they are
    expect(new Set(shapes).size).toBeGreaterThanOrEqual(shapes.length - 1);
    await page.close();
  });
});

inBrowser('whatever a swarm says is text', () => {
  test.each([
    '',
    `#service/${idOf('service', 0)}`,
    `#service/${idOf('service', 1)}`,
    `#logs/${idOf('service', 0)}`,
    `#node/${idOf('node', 0)}`,
  ])('hostile names, labels and log lines at %s', async (hash) => {
    session.server.show(scenes.hostile());
    const { page, complaints } = await open({ hash });
    await page.waitForTimeout(300);
    const made = await page.evaluate(
      () =>
        document.querySelectorAll('body :is(img, script, iframe, object, [onerror], [style])')
          .length,
    );
    expect(made).toBe(0);
    const links = await page
      .locator('a')
      .evaluateAll((all) => all.map((a) => a.getAttribute('href') ?? ''));
    expect(links.filter((href) => !/^#[\w/?=&:%.-]*$/.test(href))).toEqual([]);
    expect(await page.locator('body').innerText()).toContain('<img src=x onerror=alert(1)>');
    expect(complaints).toEqual([]);
    await page.close();
    session.server.show(scenes['medium' satisfies SceneName]());
  });

  test('the policy refuses scripts and styles that are not the page’s own', async () => {
    const { page, complaints } = await open();
    expect(complaints).toEqual([]);
    const hasRun = await page.evaluate(() => {
      const script = document.createElement('script');
      try {
        script.textContent = 'document.title = "run"';
      } catch {
        return false;
      }
      document.body.append(script);
      return document.title === 'run';
    });
    expect(hasRun).toBe(false);
    await page.close();
  });

  test('the token leaves the address at once', async () => {
    const { page } = await open();
    expect(page.url()).not.toContain(session.server.token);
    expect(await page.evaluate(() => document.cookie)).toBe('');
    await page.close();
  });
});
