import { expect, test } from '@jest/globals';
import { createActor } from 'xstate';
import { probeMachine } from '../../../../actors/agent/probe.machine.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { PortResponse, ProbeResult } from '../../../../domain/model/sockets.ts';
import { pause } from '../../../../lib/clock.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { settle } from '../../../support/settle.ts';

type Outcome = readonly [ProbeResult | 'unsent', afterS: number];
type Behaviour = (s: number, isMalformed: boolean) => Outcome;
const responds: Outcome = ['response', 0];
const hangs: Outcome = ['silence', limits.routeProbeMs / 1_000];

/** The seconds of the changes and of the ordinary probes within ten minutes. */
async function watch(behave: Behaviour, againAtS?: number) {
  const [clock, changes, asked] = [new VirtualClock(), [] as string[], [] as number[]];
  const start = clock.now();
  const second = (): number => Math.round((clock.now() - start) / 1_000);
  const sendProbe = async (isMalformed: boolean): Promise<ProbeResult> => {
    const [result, afterS] = behave(second(), isMalformed);
    if (!isMalformed) asked.push(second());
    if (afterS > 0) await pause(clock, afterS * 1_000, new AbortController().signal);
    if (result === 'unsent') throw new Error('no proxy');
    return result;
  };
  const onResponse = ({ state, isServerUp, isClosed }: PortResponse): void => {
    const text = `${isClosed ? 'closed' : state}${isServerUp ? ' up' : ''}`;
    if (!changes.at(-1)?.endsWith(text)) changes.push(`${second()} ${text}`);
  };
  const response = { port: 80, state: 'awaited', isNew: true } as const;
  const actor = createActor(probeMachine, {
    clock,
    input: { clock, sendProbe, onResponse, response },
  });
  actor.start();
  for (await settle(); second() < 600; await settle()) {
    clock.advance(1_000);
    if (second() === againAtS) actor.send({ type: 'again' });
  }
  actor.stop();
  return { changes, asked };
}

const ignoresUntil =
  (endS: number): Behaviour =>
  (s, isMalformed) =>
    isMalformed || s >= endS ? responds : hangs;

test.each<[string, Behaviour, readonly string[]]>([
  ['responds', () => responds, ['0 given']],
  ['only accepts connections', () => hangs, ['5 awaited', '137 overdue']],
  ['ignores requests', ignoresUntil(900), ['5 awaited', '5 awaited up', '137 overdue up']],
  ['ignores its first requests', ignoresUntil(12), ['5 awaited', '5 awaited up', '15 given']],
  ['closes the connection', () => ['closed', 0], ['0 awaited', '2 closed']],
  [
    'closes it once, and hangs',
    (s) => (s < 2 ? ['closed', 0] : hangs),
    ['0 awaited', '139 overdue'],
  ],
  ['begins to close it', (s) => (s > 0 ? ['closed', 0] : responds), ['0 given', '189 overdue']],
  [
    'closes it while it starts',
    (s) => (s < 2 ? ['closed', 0] : responds),
    ['0 awaited', '2 given'],
  ],
  ['stalls for 70 s', (s) => (s >= 60 && s < 130 ? hangs : responds), ['0 given']],
  ['begins to hang', (s) => (s > 0 ? hangs : responds), ['0 given', '197 overdue']],
  [
    'hangs until its server gives up',
    (s) => (s > 0 ? ['closed', 55] : responds),
    ['0 given', '186 overdue'],
  ],
  ['has no proxy', () => ['unsent', 0], []],
  ['loses its proxy or leader', (s) => (s > 0 ? ['unsent', 65] : responds), ['0 given']],
  ['gets a proxy', (s) => (s < 300 ? ['unsent', 0] : responds), ['300 given']],
])('a task that %s', async (_, behave, changes) => {
  expect((await watch(behave)).changes).toEqual(changes);
});

test('a page is asked once a minute, and a slow one less often', async () => {
  expect((await watch(() => responds)).asked).toHaveLength(11);
  expect((await watch(() => ['response', 8])).asked).toEqual([0, 408]);
});

test('a task that has started has one open probe', async () => {
  const { asked } = await watch((s, isMalformed) => (s === 0 || isMalformed ? responds : hangs));
  expect(Math.min(...asked.slice(1).map((s, i) => s - (asked[i] ?? 0)))).toBe(60);
});

test.each([200, 240])('a silent task is asked again on request, in second %i', async (s) => {
  expect((await watch(ignoresUntil(s), s)).changes.at(-1)).toBe(`${s} given`);
});
