import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setImmediate as settle } from 'node:timers/promises';
import { afterAll, expect, test } from '@jest/globals';
import { firstSuccess } from '../../../client/failover.ts';
import {
  afterReport,
  type KnownServer,
  KnownServers,
  otherManagers,
} from '../../../client/known-servers.ts';
import { afterMarker } from '../../../client/ssh.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';

/** Each attempt is `ok MS` or `fail MS`. Returns the winner's index or the errors, the end, and which attempts were started. */
async function race(...attempts: string[]) {
  const clock = new VirtualClock();
  const signals: AbortSignal[] = [];
  const [preferred, ...fallbacks] = attempts.map((attempt, index) => (signal: AbortSignal) => {
    const [outcome, ms] = attempt.split(' ');
    signals.push(signal);
    return new Promise<number>((resolve, reject) => {
      clock.setTimeout(
        () => (outcome === 'ok' ? resolve(index) : reject(new Error(attempt))),
        Number(ms),
      );
    });
  });
  if (preferred === undefined) throw new Error('no attempt');
  const ended = firstSuccess(clock, preferred, fallbacks)
    .catch(({ errors }: AggregateError) => errors.map(String))
    .then((result) => ({ result, atMs: clock.now() }));
  do await settle();
  while (clock.step());
  expect(signals.every(({ aborted }) => aborted)).toBe(true);
  return { ...(await ended), started: signals.length };
}

test.each([
  [['ok 1900', 'ok 1'], { result: 0, atMs: 1_900, started: 1 }],
  [['fail 10', 'ok 500'], { result: 1, atMs: 510, started: 2 }],
  [['fail 30000', 'fail 30000', 'ok 500'], { result: 2, atMs: 2_500, started: 3 }],
  [['ok 20000', 'fail 500'], { result: 0, atMs: 20_000, started: 2 }],
  [
    ['fail 9000', 'fail 1'],
    { result: ['Error: fail 9000', 'Error: fail 1'], atMs: 9_000, started: 2 },
  ],
])('managers that respond with %j give %j', async (attempts, expected) => {
  expect(await race(...attempts)).toEqual(expected);
});

const server = (nodeId: string, swarmId = 'a'): KnownServer => ({
  destination: `root@${nodeId}`,
  swarmId,
  nodeId,
  isManager: nodeId.startsWith('m'),
});
const [m1, m2, w1, foreign] = [server('m1'), server('m2'), server('w1'), server('m9', 'b')];
const all = [m1, m2, w1, foreign];
const report = (NodeID: string, ...managers: string[]) => ({
  NodeID,
  ControlAvailable: true,
  RemoteManagers: managers.map((id) => ({ NodeID: id })),
});

test('only the other managers of the same swarm are candidates', () => {
  expect(otherManagers([...all, { ...m1, destination: 'ops@m1' }], m1)).toEqual([m2]);
});

test('a manager reports promotions and demotions, but cannot add destinations', () => {
  const updated = afterReport(all, m1, report('m1', 'w1', 'unrecorded'));
  expect(updated).toEqual([m1, { ...m2, isManager: false }, { ...w1, isManager: true }, foreign]);
});

test('a worker cannot declare itself a manager', () => {
  expect(afterReport(all, w1, report('w1', 'w1'))).toEqual(all);
});

test('a destination that has become another node is forgotten, and a locked one is kept', () => {
  expect(afterReport(all, m1, report('other', 'w1'))).toEqual([m2, w1, foreign]);
  expect(afterReport(all, m1, report(''))).toEqual(all);
});

const dir = mkdtempSync(join(tmpdir(), 'natswarm-servers-'));
afterAll(() => rmSync(dir, { recursive: true }));

test('the record is private, and has one node for each destination', () => {
  const file = join(dir, 'new', 'servers.json');
  const warnings: string[] = [];
  const open = (): KnownServers => new KnownServers(file, (line) => warnings.push(line));
  const reinstalled = { ...m1, nodeId: 'm3', swarmId: 'b' };
  for (const entry of [m1, m2, reinstalled]) open().add(entry);
  expect(open().all()).toEqual([m2, reinstalled]);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(warnings).toEqual([]);
});

test.each([
  ['{', 0o600],
  ['null', 0o600],
  ['{"servers":[null]}', 0o600],
  ['{"servers":[{"destination":1}]}', 0o600],
  [JSON.stringify({ servers: [m1] }), 0o666],
])('the record %s with mode %d is ignored with one warning, and kept', (content, mode) => {
  const file = join(dir, 'bad.json');
  writeFileSync(file, content);
  chmodSync(file, mode);
  const warnings: string[] = [];
  const servers = new KnownServers(file, (line) => warnings.push(line));
  servers.add(m2);
  expect(servers.all()).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining(file)]);
  expect(readFileSync(file, 'utf8')).toBe(content);
});

test.each([1, 7, 1_000])(
  'a login shell’s output is dropped, in chunks of %d bytes',
  async (size) => {
    const response = 'HTTP/1.1 200 OK\r\n\r\nnatswarm-output-follows\n';
    const chunks = `Welcome\nnatswarm-natswarm-output-follows\n${response}`.match(
      RegExp(`[^]{1,${size}}`, 'g'),
    );
    expect(await text(Readable.from(chunks ?? []).pipe(afterMarker()))).toBe(response);
  },
);
