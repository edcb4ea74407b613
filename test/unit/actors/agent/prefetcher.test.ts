import { beforeEach, expect, test } from '@jest/globals';
import { EngineError, type ImagePull } from '../../../../actors/agent/ports/executor.ts';
import { Prefetcher } from '../../../../actors/agent/prefetcher.ts';
import { fetchReportFrom } from '../../../../bus/image-bodies.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { aborted, pause } from '../../../../lib/clock.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { range } from '../../../support/tier.ts';
import { settleOn } from '../../../support/virtual-time.ts';

const key = 'a'.repeat(64);
const pin = { id: `sha256:${key}`, key };
const platform = { os: 'linux', architecture: 'x86_64' };
const source = {
  ...pin,
  platform,
  createdAt: 1,
  port: 1,
  ticket: key,
  nodeId: 'n2',
  name: 'n2',
  addr: '10.0.0.2',
};
const { signal: scope } = new AbortController();

let clock: VirtualClock;
let steps: Partial<ImagePull>;
let prefetcher: Prefetcher;

beforeEach(() => {
  clock = new VirtualClock();
  steps = {};
  const imagePull = (): ImagePull => ({
    refresh: async () => false,
    isPresent: async () => false,
    fetch: async () => ({ error: 'denied' }),
    bytes: () => 7,
    ...steps,
  });
  const images = { locate: async () => undefined, fetch: async () => undefined };
  prefetcher = new Prefetcher({ executor: { imagePull }, images, clock, scope });
});

async function ask(fields: object = {}): Promise<unknown> {
  const body = {
    prefetch: 'web:2',
    releaseId: 'r1',
    credentials: [''],
    pins: [],
    sources: [],
    ...fields,
  };
  let response: unknown;
  await prefetcher.handle({ body, reply: (sent) => void (response = sent) });
  return fetchReportFrom(response) ?? response;
}

const isHere = async (): Promise<boolean> => true;

test.each<[string, Partial<ImagePull>, object, object]>([
  ['nobody has the image', {}, {}, { state: 'failed', error: 'denied' }],
  ['the image is cached', { isPresent: isHere }, {}, { state: 'here' }],
  ['another node has the image', {}, { sources: [source] }, { state: 'here' }],
  ['only another build has the name', { isPresent: isHere }, { pins: [pin] }, { state: 'failed' }],
  [
    'the engine is away',
    { fetch: () => Promise.reject(new EngineError('away', true)) },
    {},
    { state: 'unknown' },
  ],
])('the registry refuses, and %s', async (_, own, fields, report) => {
  steps = own;
  expect(await settleOn(clock, ask(fields))).toMatchObject(report);
});

test('transfers are bounded, and end when no leader asks about them', async () => {
  const pulls: AbortSignal[] = [];
  steps = {
    fetch: (own) => {
      pulls.push(own);
      return aborted(own).then(() => 'fetched');
    },
  };
  const many = range(0, 2 * limits.imagePushesMax).map((n) => ask({ prefetch: `web:${n}` }));
  await settleOn(clock, Promise.all(many));
  expect(await settleOn(clock, ask())).toMatchObject({ state: 'fetching', bytes: 7 });
  expect(pulls).toHaveLength(limits.imagePushesMax);
  await settleOn(clock, pause(clock, 121_000, scope));
  expect(pulls.filter((own) => !own.aborted)).toEqual([]);
  steps = { isPresent: isHere };
  expect(await settleOn(clock, ask({ releaseId: 'r2' }))).toEqual({ state: 'here' });
});

test.each([{ prefetch: 7 }, { credentials: [] }, { credentials: ['a', 'b', 'c'] }, { pins: [{}] }])(
  'the request %j is refused',
  async (fields) => {
    expect(await ask(fields)).toMatchObject({ error: { code: 'InvalidArgument' } });
  },
);

test('a node cannot report an invalid state or an unbounded text', () => {
  expect(fetchReportFrom({ ok: true, fetch: { state: 'fetching', percent: 1e9 } })).toBeUndefined();
  const report = fetchReportFrom({
    ok: true,
    fetch: { state: 'failed', error: '\u001b[2J'.repeat(1e5) },
  });
  expect(report?.error?.length).toBeLessThanOrEqual(limits.statusTextLengthMax);
  expect(report?.error).not.toContain('\u001b');
});
