import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import {
  leadLogFrom,
  logLeaderOf,
  nodeIdOf,
  swarmOfManagers,
  untilManagers,
  write,
} from '../support/swarm-hosts.ts';
import { profiledMachine } from './profile.ts';
import { selected } from './selection.ts';
import { median, quantile } from './statistics.ts';

/** Services, without tasks, that the cluster has before. */
const services = Number(process.env['FAILOVER_SERVICES'] ?? 0);
const { FAILOVER_ROUNDS } = process.env;
const arrangeLimitMs = 60_000;
/** More than a manager waits after its start before it supports a lease. */
const settleMs = 2_000;

/** What is lost, and how. */
interface Case {
  readonly name: string;
  /** Whether the swarm's leader leads the log too. */
  readonly together: boolean;
  readonly victim: (leaders: Leaders) => Host;
  readonly fail: (victim: Host) => Promise<void>;
  /** Whether the manager of the round before gets the time that it needs to support a lease. */
  readonly isSettled?: boolean;
  /** Default 5. */
  readonly rounds?: number;
}
interface Wait {
  readonly ms: number;
  /** The longest that a write took until then. */
  readonly waitMs: number;
}
interface Leaders {
  readonly swarm: Host;
  readonly log: Host;
}

const powerOff = (victim: Host): Promise<void> => victim.powerOff();
const stop = (victim: Host): Promise<void> => victim.stopDaemon();
const cases: readonly Case[] = [
  { name: 'leaderKilled', together: false, victim: ({ swarm }) => swarm, fail: powerOff },
  { name: 'logLeaderKilled', together: false, victim: ({ log }) => log, fail: powerOff },
  { name: 'bothKilled', together: true, victim: ({ log }) => log, fail: powerOff },
  {
    name: 'leaderStopped',
    together: false,
    victim: ({ swarm }) => swarm,
    fail: stop,
    isSettled: true,
    // short, and a single one varies by a factor of two
    rounds: 15,
  },
  { name: 'rollingStop', together: false, victim: ({ swarm }) => swarm, fail: stop, rounds: 15 },
];

/**
 * Three managers on hosts of their own. How long after a loss the next write is acknowledged through another manager,
 * ms: of the host with the swarm's leader, of the host with the log's leader, of a host with both (power cut each), and
 * of the leader by SIGTERM, in `rollingStop` as soon as the manager before is shown as reachable. Medians of five (SIGTERM: 15), the 99th
 * percentile and the longest. `…WaitMs`: the longest that one of the writes took that were begun from SIGTERM on.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const hosts = await startHosts(3);
  try {
    await hosts.startDaemons();
    await swarmOfManagers(hosts.all);
    await fill(hosts.all[0] as Host);
    const figures: Record<string, number> = {};
    const names = selected(
      'FAILOVER_CASES',
      cases.map(({ name }) => name),
    );
    for (const each of cases.filter(({ name }) => names.includes(name))) {
      const rounds = Number(FAILOVER_ROUNDS ?? each.rounds ?? 5);
      const times: number[] = [];
      const waits: number[] = [];
      for (let round = 1; round <= rounds; round++) {
        const { ms, waitMs } = await measure(hosts, each, `${each.name}-${round}`);
        progress(
          `${each.name} ${round}/${rounds}: ${ms.toFixed(0)} ms, a write took up to ${waitMs.toFixed(0)} ms`,
        );
        times.push(ms);
        waits.push(waitMs);
      }
      figures[`${each.name}Ms`] = Math.round(median(times));
      figures[`${each.name}MsP99`] = Math.round(quantile(times, 0.99));
      figures[`${each.name}MsMax`] = Math.round(Math.max(...times));
      if (each.fail !== stop) continue;
      figures[`${each.name}WaitMs`] = Math.round(median(waits));
      figures[`${each.name}WaitMsMax`] = Math.round(Math.max(...waits));
    }
    return figures;
  } finally {
    await hosts.down();
  }
}

async function fill(host: Host): Promise<void> {
  let made = 0;
  const writer = async (): Promise<void> => {
    while (made < services) await write(host, `before-${made++}`);
  };
  await Promise.all(Array.from({ length: 16 }, writer));
}

async function measure(
  hosts: Hosts,
  { name: step, together, victim, fail, isSettled = false }: Case,
  name: string,
): Promise<Wait> {
  if (isSettled) await untilManagers(hosts.all).then(() => sleep(settleMs));
  const leaders = await arrange(hosts, together);
  const lost = victim(leaders);
  const others = hosts.all.filter((host) => host !== lost);
  const pid = lost.pid('daemon');
  const wait = await profiledMachine(step, async () => {
    const began = performance.now();
    const failing = fail(lost);
    const { at, waitMs } = await firstWrite(others, name, () => !existsSync(`/proc/${pid}`));
    await failing;
    return { ms: at - began, waitMs };
  });
  if (!lost.powered) await lost.boot();
  await lost.startDaemon();
  return wait;
}

/** The swarm's leader on one host, the log's on the same or another. */
async function arrange(hosts: Hosts, together: boolean): Promise<Leaders> {
  const swarm = await untilManagers(hosts.all);
  const ids = new Map<string, Host>();
  for (const host of hosts.all) ids.set(await nodeIdOf(host), host);
  for (const end = performance.now() + arrangeLimitMs; performance.now() < end;) {
    const log = ids.get(await logLeaderOf(swarm));
    if (log !== undefined && (log === swarm) === together) return { swarm, log };
    if (together) await leadLogFrom(swarm, await nodeIdOf(swarm));
    await sleep(50);
  }
  throw new Error(`the leaders do not come to be ${together ? 'one host' : 'two hosts'}`);
}

/**
 * When a write was acknowledged that was begun after `isLost`, on the clock. Each host has one on its way; one that failed
 * is followed by the next.
 */
function firstWrite(
  through: readonly Host[],
  name: string,
  isLost: () => boolean,
): Promise<{ readonly at: number; readonly waitMs: number }> {
  let n = 0;
  let at = Number.NaN;
  let waitMs = 0;
  const writeOn = async (host: Host): Promise<{ at: number; waitMs: number }> => {
    while (Number.isNaN(at)) {
      const counts = isLost();
      const begun = performance.now();
      n += 1;
      const acked = await write(host, `${name}-${n}`).then(
        () => true,
        () => false,
      );
      waitMs = Math.max(waitMs, performance.now() - begun);
      if (acked && counts) at = performance.now();
    }
    return { at, waitMs };
  };
  return Promise.race(through.map(writeOn));
}
