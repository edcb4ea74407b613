import { expect, test } from '@jest/globals';
import type { ProbeResult } from '../../../../actors/agent/ports/proxy.ts';
import { type RelayResult, ResponseWatch } from '../../../../actors/agent/response-watch.ts';
import { pause } from '../../../../lib/clock.ts';
import { inScope } from '../../../../lib/scopes.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { settle } from '../../../support/settle.ts';

type Behaviour<Result = ProbeResult | undefined> = (
  s: number,
  isMalformed: boolean,
) => readonly [Result, afterS: number];
const noProxy: Behaviour<RelayResult> = () => ['unsent', 0];

/** The second of each change within ten minutes, and the most requests that were open at once. */
async function watch(behave: Behaviour, toProxy = noProxy, hurryAtS?: number) {
  const [clock, changes] = [new VirtualClock(), [] as string[]];
  const start = clock.now();
  const second = (): number => (clock.now() - start) / 1_000;
  let [open, most] = [0, 0];
  let [relayed, mostRelayed, allRelayed] = [0, 0, 0];
  const one: ResponseWatch = new ResponseWatch(
    {
      clock,
      log: () => undefined,
      async ask(_, isMalformed, scope) {
        const [result, afterS] = behave(second(), isMalformed);
        most = Math.max(most, ++open);
        if (afterS > 0) await inScope([scope], (own) => pause(clock, afterS * 1_000, own));
        open--;
        return result;
      },
      async askThroughProxy(_, isMalformed) {
        const [result, afterS] = toProxy(second(), isMalformed);
        mostRelayed = Math.max(mostRelayed, ++relayed);
        allRelayed++;
        if (afterS > 0) await pause(clock, afterS * 1_000, new AbortController().signal);
        relayed--;
        return result;
      },
      onChange: () =>
        changes.push(`${second()} ${one.response.state}${one.response.isServerUp ? ' up' : ''}`),
    },
    { port: 80, scheme: 'http', host: 'a.example', path: '/' },
  );
  const running = one.run();
  for (await settle(); second() < 600; await settle()) {
    clock.advance(1_000);
    if (second() === hurryAtS) one.hurry();
  }
  one.stop();
  await running;
  return { changes, most, mostRelayed, allRelayed };
}

const silence = ['silence', 60] as const;

test.each<[string, Behaviour, readonly string[]]>([
  ['responds', () => ['response', 0], ['0 unconfirmed']],
  [
    'takes 25 s for each request',
    (_, isMalformed) => (isMalformed ? silence : ['response', 25]),
    ['25 unconfirmed'],
  ],
  ['is busy for 80 s', (s) => (s > 50 && s < 130 ? silence : ['response', 0]), ['0 unconfirmed']],
  [
    'hangs for five minutes',
    (s) => (s > 50 && s < 350 ? silence : ['response', 0]),
    ['0 unconfirmed', '180 overdue', '360 unconfirmed'],
  ],
  [
    'ignores requests for 35 s',
    (s, isMalformed) => (isMalformed || s >= 35 ? ['response', 0] : silence),
    ['2 awaited up', '36 unconfirmed'],
  ],
  ['only accepts', () => silence, ['120 overdue']],
  [
    'serves only WebSockets',
    (_, isMalformed) => (isMalformed ? ['response', 0] : silence),
    ['2 awaited up', '120 overdue up'],
  ],
  ['lets only the proxy in, while none is running', () => ['unreachable', 3], ['9 unknown']],
  ['drops the first connection', (s) => (s === 0 ? ['unreachable', 3] : silence), ['120 overdue']],
  ['has room for one connection', (s) => (s === 0 ? silence : ['unreachable', 3]), ['120 overdue']],
  ['has an address that the engine does not tell', () => [undefined, 5], ['120 overdue']],
  [
    'drops connections at first, and then only accepts',
    (s) => (s < 10 ? ['unreachable', 3] : silence),
    ['9 unknown', '74 awaited', '120 overdue'],
  ],
])('an application that %s', async (_, behave, expected) => {
  const { changes, most } = await watch(behave);
  expect(changes).toEqual(expected);
  expect(most).toBeLessThanOrEqual(12);
});

const drops: Behaviour = () => ['unreachable', 3];
const works = () => ['response', 0] as const;

test.each<[string, Behaviour, Behaviour<RelayResult>, readonly string[]]>([
  ['responds', drops, works, ['2 given']],
  ['takes 25 s for each request', drops, () => ['response', 25], ['27 given']],
  ['never responds', drops, () => silence, ['120 overdue']],
  [
    'hangs after its first response, and recovers',
    drops,
    (s) => (s > 50 && s < 300 ? silence : ['response', 0]),
    ['2 given', '182 overdue', '305 given'],
  ],
  ['starts its firewall late', (s) => (s === 0 ? silence : ['unreachable', 3]), works, ['2 given']],
  ['ignores other connections', () => silence, works, ['2 given']],
  ['responds to others with 403', () => ['forbidden', 0], works, ['0 given']],
  [
    'hangs, but responds to others with 403',
    () => ['forbidden', 0],
    () => silence,
    ['120 overdue'],
  ],
  ['responds with 403 while no proxy runs', () => ['forbidden', 0], noProxy, ['6 unknown']],
  [
    'hangs behind its 403, also after the proxy has stopped',
    () => ['forbidden', 0],
    (s) => (s < 50 ? silence : ['unsent', 0]),
    ['120 overdue'],
  ],
  [
    'responds with 403, or 400 to a malformed request, while no proxy runs',
    (_, isMalformed) => [isMalformed ? 'response' : 'forbidden', 0],
    noProxy,
    ['2 awaited up', '6 unknown', '12 unknown up'],
  ],
  ['closes other connections itself', () => ['silence', 0], works, ['0 given']],
  ['has an address that the engine does not tell', () => [undefined, 5], works, ['2 given']],
  [
    'cannot be asked while there is no leader',
    drops,
    (s) => [s > 50 && s < 300 ? 'unsent' : 'response', 0],
    ['2 given', '71 unknown', '302 given'],
  ],
])('an application that admits only the proxy, and %s', async (_, toNode, toProxy, expected) => {
  const { changes, mostRelayed } = await watch(toNode, toProxy);
  expect(changes).toEqual(expected);
  expect(mostRelayed).toBeLessThanOrEqual(3);
});

// An allow list may reject the node with any status, and then looks like an application that works.
test.each<[string, Behaviour<RelayResult>, readonly string[]]>([
  ['hangs', () => silence, ['120 overdue']],
  [
    'serves only WebSockets',
    (_, isMalformed) => (isMalformed ? ['response', 0] : silence),
    ['2 awaited up', '120 overdue up'],
  ],
  ['hangs later', (s) => (s < 50 ? ['response', 0] : silence), ['0 given', '420 overdue']],
  [
    'hangs, also after the proxy has stopped',
    (s) => (s < 50 ? silence : ['unsent', 0]),
    ['120 overdue'],
  ],
  [
    'hangs during an election',
    (s) => (s < 40 ? ['unsent', 0] : silence),
    ['0 unconfirmed', '102 awaited', '162 overdue'],
  ],
  [
    'hangs, and the first request of the proxy is lost',
    (s) => (s < 3 ? ['unsent', 0] : s < 60 ? ['unsent', 65] : silence),
    ['0 unconfirmed', '128 awaited', '188 overdue'],
  ],
  ['works, also during a long election', (s) => [s > 0 ? 'unsent' : 'response', 0], ['0 given']],
])('an application that responds to its node, and behind that %s', async (_, toProxy, expected) => {
  const { changes, mostRelayed } = await watch(works, toProxy);
  expect(changes).toEqual(expected);
  expect(mostRelayed).toBeLessThanOrEqual(3);
});

test('an application that ignores requests during its start does not wait for their timeout', async () => {
  const starts = (s: number) => (s < 10 ? silence : (['response', 0] as const));
  expect((await watch(starts, starts)).changes).toEqual(['14 given']);
});

test('a working application is asked through a proxy once in five minutes', async () => {
  expect((await watch(works, works)).allRelayed).toBe(3);
});

test('a task that has started without a proxy is confirmed as soon as there is one', async () => {
  const { changes } = await watch(works, (s) => [s < 200 ? 'unsent' : 'response', 0]);
  expect(changes).toEqual(['0 unconfirmed', '201 given']);
});

test('a task that has begun to respond between two requests is found out when it gets a successor', async () => {
  const starts = (s: number) => (s < 185 ? silence : (['response', 0] as const));
  expect((await watch(starts, noProxy, 190)).changes).toContain('190 unconfirmed');
});
