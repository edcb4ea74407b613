import { setTimeout as sleep } from 'node:timers/promises';
import { isFailed } from '../support/outages/client.ts';
import {
  cut,
  cutAll,
  cutFromLeader,
  delay,
  type Disturbance,
  fillUplink,
  flap,
  killDaemon,
  losePackets,
  overloadCpu,
  pause,
} from '../support/outages/disturbances.ts';
import {
  containersOf,
  type Site,
  startSite,
  stoppedOf,
  untilSettled,
  type VictimRole,
} from '../support/outages/site.ts';
import { type System, systems } from '../support/outages/systems.ts';
import { selected } from './selection.ts';

type Row = readonly [title: string, disturb: Disturbance, seconds: number, victim?: VictimRole];

const rows = {
  cut3: ['The network is cut for 3 s', cut, 3],
  cut5: ['The network is cut for 5 s', cut, 5],
  pause: ['The server is paused for 5 s', pause, 5],
  kill: ['The daemon is killed, and returns after 4 s', killDaemon, 4],
  cut10: ['The network is cut for 10 s', cut, 10],
  leaderCut10: ['The leader is cut off for 10 s', cut, 10, 'leader'],
  workerCut10: ['A worker is cut off for 10 s', cut, 10, 'worker'],
  allCut: ['All nodes are cut off for 8 s', cutAll, 8],
  leaderPath: ['Only the path to the leader is cut, for 30 s', cutFromLeader, 30],
  uplink: ['The uplink is full for 40 s', fillUplink, 40],
  cut40: ['The network is cut for 40 s', cut, 40],
  latency: ['150 ms round trip between managers for 60 s', delay(150), 60],
  loss10: ['10% packet loss for 60 s', losePackets(10), 60],
  loss25: ['25% packet loss for 90 s', losePackets(25), 90],
  flap: ['Five cuts of 5 s in two minutes', flap, 5],
  cpu: ['The leader’s CPU is overloaded for 45 s', overloadCpu, 45, 'leader'],
} as const satisfies Record<string, Row>;
type RowName = keyof typeof rows;

/** Longer than Swarm's heartbeat timeout and natswarm's grace period, which may expire after the disturbance. */
const aftermathMs = 20_000;
const swarmHeartbeatMs = 5_000;
const requestsPerS = 5;

interface Run {
  readonly row: RowName;
  readonly system: System;
}

interface Result {
  readonly stopped: readonly string[];
  /** Failed requests to the replicated service, and to the only replica on the victim. */
  readonly web: number;
  readonly db: number;
  /** Requests to each of them. */
  readonly sent: number;
  readonly isSettled: boolean;
}

/**
 * What a disturbance of one node costs: `…Stopped` containers on all hosts, and failed requests (`…WebFailed`, `…DbFailed`). Each
 * result comes from a new cluster. `OUTAGES_ROWS` and `OUTAGES_SYSTEMS` select what runs.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const names = selected('OUTAGES_ROWS', Object.keys(rows) as RowName[]);
  const compared = selected('OUTAGES_SYSTEMS', systems);
  const figures: Record<string, number> = {};
  const cells = new Map<string, string>();
  const record = (run: Run, { stopped, web, db, sent, isSettled }: Result): string => {
    const key = keyOf(run);
    const note = isSettled ? '' : ' (not settled)';
    figures[`${key}Stopped`] = stopped.length;
    figures[`${key}WebFailed`] = web;
    figures[`${key}DbFailed`] = db;
    cells.set(key, `${stopped.length} / ${web} / ${db}${note}`);
    return `stopped ${stopped.length} [${stopped.join()}]; failed web ${web}, db ${db} of ${sent} each${note}`;
  };
  for (const row of names) {
    const runs = compared.map((system): Run => ({ row, system }));
    // Starting and removing clusters loads the machine, so neither overlaps with a measurement.
    const sites = new Map<Run, Site>();
    const attempt = (run: Run, work: () => Promise<unknown>): Promise<unknown> =>
      work().catch((error: unknown) => progress(`${keyOf(run)}: ${String(error)}`));
    const [, , , role = 'follower']: Row = rows[row];
    await Promise.all(
      runs.map((run) =>
        attempt(run, async () => sites.set(run, await startSite(run.system, role))),
      ),
    );
    await Promise.all(
      Array.from(sites, ([run, site]) =>
        attempt(run, async () => {
          const summary = record(run, await measure(site, rows[run.row]));
          progress(`${keyOf(run)}: ${summary}; victim ${site.victim.engine.netns}`);
        }),
      ),
    );
    await Promise.all(Array.from(sites, ([run, { hosts }]) => attempt(run, () => hosts.down())));
  }
  const table = [
    ['Stopped containers / failed web requests / failed database requests', ...compared],
    ['---', ...compared.map(() => '---')],
    ...names.map((row) => [
      rows[row][0],
      ...compared.map((system) => cells.get(keyOf({ row, system })) ?? 'error'),
    ]),
  ];
  for (const line of table) process.stdout.write(`| ${line.join(' | ')} |\n`);
  return figures;
}

const keyOf = ({ row, system }: Run): string => `${row}.${system}`;

async function measure(site: Site, [, disturb, seconds]: Row): Promise<Result> {
  const before = await containersOf(...site.hosts.all);
  const leads = await site.api.mustDocker(
    'node',
    'inspect',
    '--format={{.ManagerStatus.Leader}}',
    site.leader.name,
  );
  if (leads !== 'true') throw new Error('the leader has changed before the disturbance');
  // at any moment between two heartbeats, and once the sessions are no longer new
  await sleep(swarmHeartbeatMs * (1 + Math.random()));
  const stop = await site.client.send(requestsPerS, 'web', 'db-bind');
  await disturb(site, seconds * 1_000);
  await sleep(aftermathMs);
  const isSettled = await untilSettled(site).then(
    () => true,
    () => false,
  );
  const requests = await stop();
  const failed = (name: string): number =>
    requests.filter(isFailed).filter(({ service }) => service === name).length;
  const stopped = await stoppedOf(site, before);
  return {
    stopped,
    web: failed('web'),
    db: failed('db-bind'),
    sent: requests.length / 2,
    isSettled,
  };
}
