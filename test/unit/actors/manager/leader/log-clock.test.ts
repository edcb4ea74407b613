import { expect, test } from '@jest/globals';
import { logClock } from '../../../../../actors/manager/leader/log-clock.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

function buildClock(wallMs: number, at: number) {
  const clock = new VirtualClock();
  const wall = { ms: wallMs };
  const now = logClock({ clock, wallNow: () => wall.ms }, at);
  const pass = (ms: number): number => {
    clock.advance(ms);
    wall.ms += ms;
    return now();
  };
  return { wall, pass };
}

const day = 86_400_000;

test('a jump ahead that is corrected after 30 s leaves no trace', () => {
  const { wall, pass } = buildClock(10_000, 0);
  wall.ms += day;
  expect(pass(30_000)).toBe(40_000);
  wall.ms -= day;
  expect(pass(5_000)).toBe(45_000);
});

test('a jump ahead that lasts is followed', () => {
  const { wall, pass } = buildClock(10_000, 0);
  wall.ms += day;
  expect(pass(10)).toBe(10_010);
  expect(pass(300_000)).toBe(wall.ms);
});

test('durations keep their length within 2 % until the wall clock has caught up with the log', () => {
  const { wall, pass } = buildClock(10_000, 11_000);
  expect(pass(5_000)).toBe(15_900);
  expect(pass(60_000)).toBe(wall.ms);
});
