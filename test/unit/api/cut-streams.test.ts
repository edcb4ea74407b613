import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CutStreams } from '../../../api/proxy/cut-streams.ts';
import { limits } from '../../../domain/common/limits.ts';

let dir: string;
let logged: string[];
let streams: CutStreams;

function restart(): void {
  streams = new CutStreams(join(dir, 'execs'), (event) => logged.push(event));
}
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'natswarm-cut-'));
  logged = [];
  restart();
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const exec = (n: number): string => `/exec/${String(n).padStart(64, '0')}`;
const start = (n: number) => streams.begin(`${exec(n)}/start`);
function request(path: string): ServerResponse {
  const res = new ServerResponse(new IncomingMessage(new Socket()));
  streams.guard(path, res);
  return res;
}
function fails(n: number): boolean {
  try {
    request(`${exec(n)}/json`);
    return false;
  } catch {
    return true;
  }
}

test('an exec fails only if its stream was cut, or was open when the daemon stopped', () => {
  start(1)(false);
  start(2)(true);
  start(3);
  expect([1, 2, 3, 4].filter(fails)).toEqual([2]);
  restart();
  expect([1, 2, 3, 4].filter(fails)).toEqual([2, 3]);
});

test('starting an exec again does not hide the cut of its first stream', () => {
  start(1)(true);
  start(2);
  for (const n of [1, 2]) start(n)(false);
  restart();
  expect([1, 2].filter(fails)).toEqual([1, 2]);
});

test('the oldest cut is forgotten at the limit', () => {
  for (let n = 0; n <= limits.cutExecsMax; n++) start(n)(true);
  expect([0, 1].filter(fails)).toEqual([1]);
  expect(readdirSync(join(dir, 'execs'))).toHaveLength(limits.cutExecsMax);
});

test('a malformed exec ID creates no file', () => {
  for (const id of ['..', '../x', 'a'.repeat(300), `${'a'.repeat(64)}./../../x`])
    streams.begin(`/exec/${id}/start`)(true);
  expect([readdirSync(dir, { recursive: true }), logged]).toEqual([['execs'], []]);
});

test('if the marker cannot be written, the exec runs and a cut still fails it', () => {
  rmSync(dir, { recursive: true });
  start(1)(true);
  expect([fails(1), logged]).toEqual([true, ['exec_marker_failed']]);
});

test('a cut attach closes the wait for its own container only', () => {
  const waits = ['db.1', 'db.2'].map((name) => request(`/containers/${name}/wait`));
  streams.begin('/containers/db.1/attach')(true);
  streams.begin('/containers/db.2/attach')(false);
  expect(waits.map((res) => res.destroyed)).toEqual([true, false]);
});
