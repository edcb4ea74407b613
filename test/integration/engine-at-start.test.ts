// An engine that is there and does not answer every question: busy, or just starting.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { awaitEngine } from '../../daemon/await-engine.ts';
import { FakeEngine } from '../support/http-engine.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-start-'));
const socket = join(dir, 'engine.sock');
const engine = new FakeEngine();
const executor = { ready: () => Promise.resolve() };
const logger = { warn: () => undefined };

beforeAll(() => engine.listen(socket));
afterAll(async () => {
  await engine.stop();
  rmSync(dir, { recursive: true, force: true });
});

test('a daemon asks again until its engine tells what it must know', async () => {
  const refusals = [500, 503, 0, 200];
  engine.handle = ({ url }, res) => {
    const refusal = refusals.shift();
    if (refusal === 0) return res.destroy();
    if (refusal !== undefined) return res.writeHead(refusal).end('{"Swarm": busy');
    const body = url === '/v1.48/info' ? { Swarm: { LocalNodeState: 'active' } } : [];
    return res.end(JSON.stringify(body));
  };
  const { signal } = new AbortController();
  const facts = await awaitEngine(socket, executor, logger, signal);
  expect(facts).toEqual({ swarmState: 'active', subnets: [] });
  expect(refusals).toEqual([]);
});

test('one that is to stop meanwhile does not wait', async () => {
  engine.handle = (_, res) => res.writeHead(500).end();
  const scope = new AbortController();
  const facts = awaitEngine(socket, executor, logger, scope.signal);
  scope.abort();
  expect(await facts).toBeUndefined();
});
