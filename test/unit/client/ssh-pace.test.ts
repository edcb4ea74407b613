import { expect, test } from '@jest/globals';
import { LoginPace } from '../../../client/ssh-pace.ts';

/** The rule of `ufw limit`. It records a refused connection twice. */
class Firewall {
  readonly #seen: number[] = [];

  admits(atMs: number): boolean {
    this.#seen.push(atMs);
    const isRefused = this.#seen.filter((one) => one >= atMs - 30_000).length >= 6;
    if (isRefused) this.#seen.push(atMs);
    return !isRefused;
  }
}

/** The start times of logins that are each requested as soon as the previous one has started. */
function series(count: number, isRetry: boolean): readonly number[] {
  const pace = new LoginPace();
  let now = 0;
  return Array.from({ length: count }, () => (now += pace.reserve('s1', now, isRetry)));
}

test('five logins start at once, and no later one is refused', () => {
  const [starts, firewall] = [series(32, false), new Firewall()];
  expect(starts.filter((at) => at === 0)).toHaveLength(5);
  expect(starts.filter((at) => !firewall.admits(at))).toEqual([]);
});

test('retries leave room for the user to log in every 15 s', () => {
  const own = Array.from({ length: 40 }, (_, n) => n * 15_001);
  const all = [...series(50, true), ...own].sort((a, b) => a - b);
  const firewall = new Firewall();
  expect(all.filter((at) => !firewall.admits(at))).toEqual([]);
});

test('retries do not prolong a lockout', () => {
  const firewall = new Firewall();
  for (let n = 0; n < 20; n++) firewall.admits(0);
  expect(series(5, true).map((at) => firewall.admits(at))).toEqual([
    false,
    false,
    false,
    true,
    true,
  ]);
});

test('each server has its own pace', () => {
  const pace = new LoginPace();
  expect(['s1', 's2'].map((server) => pace.reserve(server, 0, true))).toEqual([0, 0]);
});
