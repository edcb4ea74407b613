// Debian's Chromium, without a window. Tests are skipped where there is none: deploy/test installs it.

import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, describe } from '@jest/globals';
import { type Browser, chromium, type Page } from 'playwright-core';
import { patient } from '../patience.ts';
import { type PageServer, servePage } from './serve.ts';

/** The shell opens a page in a third of the time that the whole browser takes. */
const programs = ['chromium-headless-shell', 'chromium'];

export function findChromium(): string | undefined {
  const [found] = spawnSync('which', programs, { encoding: 'utf8' }).stdout.split('\n');
  if (found) return found;
  process.stderr.write('no Chromium on the PATH: the tests of the live page are skipped\n');
  return undefined;
}

/** Without what a test has no use for, above all requests to its maker. */
const flags = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

export const startBrowser = (executablePath: string): Promise<Browser> =>
  chromium.launch({ executablePath, args: flags });

export interface Looks {
  readonly width?: number;
  readonly height?: number;
  readonly dark?: boolean;
  /** `?wall`, and what is behind the `#`. */
  readonly query?: string;
  readonly hash?: string;
}

export interface Opened {
  readonly page: Page;
  /** What the browser complained about: errors, and what the content security policy has refused. */
  readonly complaints: readonly string[];
}

/** Opens the page as `natswarm dashboard` does, and waits for the swarm. */
export async function openPage(
  browser: Browser,
  { url, token }: Pick<PageServer, 'url' | 'token'>,
  { width = 1440, height = 900, dark = false, query = '', hash = '' }: Looks = {},
): Promise<Opened> {
  const colorScheme = dark ? 'dark' : 'light';
  const viewport = { width, height };
  const context = await browser.newContext({
    viewport,
    colorScheme,
    timezoneId: 'UTC',
    locale: 'en-GB',
  });
  context.setDefaultTimeout(patient(3_000));
  const page = await context.newPage();
  const complaints: string[] = [];
  page.on('console', (message) => {
    if (message.type() === 'error' || message.type() === 'warning') complaints.push(message.text());
  });
  page.on('pageerror', (error) => complaints.push(String(error)));
  page.on('dialog', (dialog) => {
    complaints.push(`dialog: ${dialog.message()}`);
    dialog.dismiss().catch(() => {});
  });
  await page.goto(`${url}${query}#token=${token}`);
  if (hash !== '') await page.evaluate((to) => (location.hash = to), hash);
  await page.waitForFunction(
    () => !(document.querySelector('h1')?.textContent ?? 'Connecting').startsWith('Connecting'),
  );
  return { page, complaints };
}

export interface PageSession {
  /** `describe`, skipped without Chromium. */
  readonly inBrowser: typeof describe | typeof describe.skip;
  /** Set while the tests run. */
  server: PageServer;
  readonly open: (looks?: Looks, token?: string) => Promise<Opened>;
}

/** A browser and the server of a page, for all tests of a file. */
export function pageSession(): PageSession {
  const chromium = findChromium();
  let browser: Browser | undefined;
  const session: PageSession = {
    inBrowser: chromium === undefined ? describe.skip : describe,
    server: undefined as never,
    open: (looks, token = session.server.token) =>
      openPage(browser as Browser, { url: session.server.url, token }, looks),
  };
  beforeAll(async () => {
    if (chromium === undefined) return;
    browser = await startBrowser(chromium);
    session.server = await servePage('medium');
  });
  afterAll(async () => {
    await browser?.close();
    await (session.server as PageServer | undefined)?.close();
  });
  return session;
}
