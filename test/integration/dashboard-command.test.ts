// `natswarm dashboard` as people start it, and beside a daemon that looks after it. The API's front with a swarm in memory behind it.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { past } from '../../api/watch/past.ts';
import type { PastEvents } from '../../dashboard/model/protocol.ts';
import { superviseDashboard, tokenFileOf } from '../../daemon/supervise-dashboard.ts';
import { FakeSwarm, type Front, startFront } from '../support/api.ts';
import { until } from '../support/engine.ts';
import { freePort } from '../support/free-port.ts';
import { projectRoot } from '../support/project-files.ts';

const program = join(projectRoot, 'dist/cmd/cli.js');
const patienceMs = 60_000;
let front: Front;
let port: number;
beforeEach(async () => {
  front = await startFront(new FakeSwarm());
  port = await freePort();
});
afterEach(() => front.stop());

/** The first lines that a page gets, as one text. */
async function firstLines(token: string): Promise<string> {
  const headers = { authorization: `Bearer ${token}` };
  const { body, status } = await fetch(`http://127.0.0.1:${port}/api/watch`, { headers });
  if (status !== 200 || body === null) throw new Error(`status ${status}`);
  let text = '';
  for await (const chunk of body.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (text.split('\n').length > 2) break;
  }
  return text;
}

const isThere = async (): Promise<boolean> => {
  try {
    return (await fetch(`http://127.0.0.1:${port}/`)).status === 200;
  } catch {
    return false;
  }
};

test('the command prints an address that shows the swarm, until it is stopped', async () => {
  const args = [program, 'dashboard', `--host=unix://${front.socket}`, `--port=${port}`, '--write'];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const closePast = past.open(() =>
    Promise.resolve({ events: [], next: { after: 7 }, isMore: false, isWhole: false }),
  );
  try {
    const [address] = (await once(createInterface(child.stdout), 'line')) as [string];
    const form = /^http:\/\/127\.0\.0\.1:(\d+)\/#token=([\w-]{32})$/;
    const [, at, token = ''] = form.exec(address) ?? [];
    expect(Number(at)).toBe(port);
    expect(await isThere()).toBe(true);
    expect(await firstLines(token)).toMatch(/"mayWrite":true.*\n.*"kind":"whole"/);
    const headers = { authorization: `Bearer ${token}` };
    const asked = `http://127.0.0.1:${port}/api/events?since=0`;
    const answer = (await (await fetch(asked, { headers })).json()) as PastEvents;
    expect(answer).toEqual({ events: [], hasGap: true });
  } finally {
    closePast();
    child.kill();
    await once(child, 'exit');
  }
});

test.each([
  ['an address that others reach without a certificate', ['--listen=0.0.0.0:1'], 'requires TLS'],
  ['a port that is none', ['--port=70000'], 'expected a port'],
  ['an address without a port', ['--listen=127.0.0.1'], 'expected ADDRESS:PORT'],
])('%s is refused', async (_, flags, error) => {
  const args = [program, 'dashboard', `--host=unix://${front.socket}`, ...flags];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  let said = '';
  child.stderr.on('data', (chunk: Buffer) => (said += chunk.toString()));
  const [code] = (await once(child, 'close')) as [number];
  expect([code, said]).toEqual([1, expect.stringContaining(error)]);
});

test('a daemon serves the page read-only, starts it again when it ends, and takes it along', async () => {
  const logged: string[] = [];
  const config = { dashboardAddr: `127.0.0.1:${port}`, stateDir: front.dir, tlsDir: '' };
  const end = superviseDashboard(config, front.socket, (event) => logged.push(event), program);
  try {
    await until(isThere, patienceMs, 'the page');
    const file = tokenFileOf(config);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    const token = readFileSync(file, 'utf8').trim();
    expect(await firstLines(token)).toMatch(/"mayWrite":false.*\n.*"kind":"whole"/);
    process.kill(ownChild(), 'SIGKILL');
    await until(() => logged.includes('dashboard_ended'), patienceMs, 'its end to be noticed');
    await until(isThere, patienceMs, 'the page again');
    // with the same token, so that a screen on the wall goes on
    expect(await firstLines(token)).toContain('"kind":"whole"');
  } finally {
    end();
  }
  await until(async () => !(await isThere()), patienceMs, 'its end with the daemon');
});

/** The dashboard among the children of this process. */
function ownChild(): number {
  const pids = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').trim().split(' ');
  const argsOf = (pid: string): string =>
    existsSync(`/proc/${pid}/cmdline`) ? readFileSync(`/proc/${pid}/cmdline`, 'utf8') : '';
  const found = pids.find((pid) => argsOf(pid).includes('\0dashboard\0'));
  if (found === undefined) throw new Error('the dashboard does not run');
  return Number(found);
}
