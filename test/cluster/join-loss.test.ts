// A manager that is lost on its way into the swarm stops writes for some seconds, whenever that is and whatever is lost.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { setTimeout as pause } from 'node:timers/promises';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, serviceNames, untilManagers, write } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let one: Host;

beforeAll(async () => {
  hosts = await startHosts(3);
  one = hosts.host(1);
  await hosts.startDaemons();
  await one.mustDocker('swarm', 'init', '--advertise-addr', one.ip);
});

afterAll(async () => {
  await hosts?.down();
});

/** Writes through the first manager, some at a time, and notes the longest time without an acknowledgement. To be stopped. */
class Writing {
  static #count = 0;
  readonly acked: string[] = [];
  longestMs = 0;
  #ackedAt = performance.now();
  #isOver = false;
  readonly #running = Promise.all([1, 2, 3].map(() => this.#run()));

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#running;
  }
  async #run(): Promise<void> {
    while (!this.#isOver) {
      const name = `w${Writing.#count++}`;
      // what is refused, or not known to be done, is no acknowledgement
      const isAcked = await write(one, name).then(
        () => true,
        () => false,
      );
      if (isAcked) {
        const now = performance.now();
        this.longestMs = Math.max(this.longestMs, now - this.#ackedAt);
        this.#ackedAt = now;
        this.acked.push(name);
      }
      await pause(50);
    }
  }
}

const losses = {
  kill: { lose: (host: Host) => host.killDaemon(), restore: (host: Host) => host.startDaemon() },
  power: {
    lose: (host: Host) => host.powerOff(),
    restore: async (host: Host) => {
      await host.boot();
      await host.startDaemon();
    },
  },
  cut: { lose: (host: Host) => hosts.cut(host), restore: (host: Host) => hosts.heal(host) },
} as const;

const logged = (event: string): number => one.daemon.log().split(`"${event}"`).length - 1;

/**
 * Resolves `ms` after the first manager closes its log for the second one, or when it leads again, if that is sooner: the
 * join is then about to complete, and after that the loss of one of two managers is a loss of quorum.
 */
async function duringHandover(ms: number): Promise<void> {
  const [closed, led] = [logged('generation_closed'), logged('leading')];
  await until(async () => logged('generation_closed') > closed, 30_000, 'the log to be closed');
  const end = performance.now() + ms;
  while (performance.now() < end && logged('leading') === led) await pause(5);
}

async function lose(joiner: Host, how: keyof typeof losses, atMs: number): Promise<void> {
  const managers = joiner === hosts.host(2) ? 1 : 2;
  const token = await one.mustDocker('swarm', 'join-token', '--quiet', 'manager');
  const writing = new Writing();
  const joining = joiner.docker('swarm', 'join', '--token', token, `${one.ip}:2377`);
  try {
    await (managers === 1 ? duringHandover(atMs) : pause(atMs));
    await losses[how].lose(joiner);
    const acked = writing.acked.length;
    await until(async () => writing.acked.length > acked + 20, 60_000, 'writes to go on');
  } finally {
    await writing.stop();
  }
  expect(writing.longestMs).toBeLessThan(5_000);
  await losses[how].restore(joiner);
  await joining;
  // it joins by itself when it has got so far as to be a member
  await until(
    async () =>
      (await joiner.mustDocker('info', '--format={{.Swarm.LocalNodeState}}')) !== 'pending',
    60_000,
    'the joiner to know what it is',
  );
  const state = await joiner.mustDocker('info', '--format={{.Swarm.LocalNodeState}}');
  if (state === 'inactive') await join(joiner, one, 'manager');
  await untilManagers(hosts.all.slice(0, managers + 1));
  const there = new Set(await serviceNames(joiner));
  expect(writing.acked.filter((name) => !there.has(name))).toEqual([]);
}

async function leave(joiner: Host, staying: readonly Host[]): Promise<void> {
  await one.mustDocker('node', 'demote', joiner.name);
  await one.mustDocker('node', 'rm', '--force', joiner.name);
  await joiner.mustDocker('swarm', 'leave', '--force');
  await untilManagers(staying);
}

test.each([
  ['kill', 0],
  ['cut', 200],
  ['power', 500],
] as const)('the second manager: %s, up to %i ms after the log was closed', async (how, atMs) => {
  await lose(hosts.host(2), how, atMs);
  await leave(hosts.host(2), [one]);
});

test('the third manager', async () => {
  await join(hosts.host(2), one, 'manager');
  const three = hosts.host(3);
  for (const [how, atMs] of [
    ['kill', 700],
    ['cut', 1_200],
  ] as const) {
    await lose(three, how, atMs);
    await leave(three, [one, hosts.host(2)]);
  }
});
