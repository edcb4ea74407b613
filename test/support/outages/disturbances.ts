// What happens to rented servers and their networks. Each disturbance is confined to the site's hosts, and is over when it resolves.

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { BASH, signal, until } from '../engine.ts';
import type { Hosts } from '../hosts.ts';
import { hasEnded, must, thaw } from '../hosts/processes.ts';
import type { Site } from './site.ts';

export type Disturbance = (site: Site, ms: number) => Promise<void>;

async function healAfter(hosts: Hosts, ms: number): Promise<void> {
  await sleep(ms);
  await hosts.heal();
}

export const cut: Disturbance = async ({ hosts, victim }, ms) => {
  await hosts.cut(victim);
  await healAfter(hosts, ms);
};

export const cutFromLeader: Disturbance = async ({ hosts, victim, leader }, ms) => {
  await hosts.cut(victim, leader);
  await healAfter(hosts, ms);
};

export const cutAll: Disturbance = async ({ hosts }, ms) => {
  await Promise.all(hosts.all.map((host) => hosts.cut(host)));
  await healAfter(hosts, ms);
};

/** Five cuts, 20 s apart. */
export const flap: Disturbance = async (site, ms) => {
  for (let n = 0; n < 5; n++) {
    if (n > 0) await sleep(20_000);
    await cut(site, ms);
  }
};

/** Stops all processes. The network is cut too, because a paused server's kernel acknowledges nothing. */
export const pause: Disturbance = async (site, ms) => {
  const pids = site.victim.processes();
  for (const pid of pids) signal(pid, 'SIGSTOP');
  try {
    await cut(site, ms);
  } finally {
    for (const pid of pids) thaw(pid);
  }
};

/** Swarm's daemon is dockerd. */
export const killDaemon: Disturbance = async ({ victimDaemon }, ms) => {
  await victimDaemon.kill();
  await sleep(ms);
  await victimDaemon.start();
};

/** Drops this share of the victim's IP packets in each direction. */
export const losePackets =
  (percent: number): Disturbance =>
  async ({ hosts, victim }, ms) => {
    const nft = (input: string): Promise<string> => must([...hosts.fabric.enter, 'nft', input]);
    const drop = `"p-${victim.name}" ether type ip numgen random mod 100 < ${percent} drop`;
    await nft(
      `table bridge loss { chain frames { type filter hook forward priority 0; iifname ${drop}; oifname ${drop}; }; }`,
    );
    await sleep(ms);
    await nft('delete table bridge loss');
  };

/** Four uploads fill a link of 10 Mbit/s and its queue of 400 ms. */
export const fillUplink: Disturbance = async ({ hosts, victim }, ms) => {
  const address = `9000, '${hosts.gateway}'`;
  const sink = startOnFabric(
    hosts,
    process.execPath,
    '-e',
    `net.createServer((socket) => socket.on('error', () => {}).resume()).listen(${address})`,
  );
  const upload = `for (let n = 0; n < 4; n++) fs.createReadStream('/dev/zero').pipe(net.connect(${address}));
    setTimeout(process.exit, ${ms})`;
  try {
    await until(
      async () => (await hosts.outside(['ss', '-Hltn'])).stdout !== '',
      5_000,
      'the sink',
    );
    await hosts.throttle(victim, 10_000);
    await must([...victim.engine.enter, process.execPath, '-e', upload]);
    await hosts.throttle(victim, 0);
  } finally {
    sink.kill();
  }
};

/** The victim gets a quarter of a core, which its processes share with 16 busy loops. */
export const overloadCpu: Disturbance = async ({ victim }, ms) => {
  const isV1 = existsSync('/sys/fs/cgroup/cpu/cpu.cfs_quota_us');
  // below the cgroup of its containers, which is removed with the host
  const group = `/sys/fs/cgroup/${isV1 ? 'cpu/' : ''}${victim.engine.netns}/overload`;
  const quota = `${group}/${isV1 ? 'cpu.cfs_quota_us' : 'cpu.max'}`;
  mkdirSync(group);
  for (const pid of victim.processes())
    try {
      writeFileSync(`${group}/cgroup.procs`, `${pid}`);
    } catch (error) {
      if (!hasEnded(pid)) throw error;
    }
  writeFileSync(quota, '25000');
  const loops = `set -e; echo $$ >${group}/cgroup.procs
    for n in {1..16}; do while ((SECONDS < ${ms / 1_000})); do :; done & done; wait`;
  await must([...victim.engine.enter, ...BASH, loops]);
  writeFileSync(quota, isV1 ? '-1' : 'max');
};

/** Sets the round-trip time between all hosts during `work`, once per set of hosts. Not every kernel has netem, so it needs Debian's vde-switch and vde-wirefilter. */
export async function withDelay<T>(
  hosts: Hosts,
  roundTripMs: number,
  work: () => Promise<T>,
): Promise<T> {
  await must([...BASH, 'hash vde_switch wirefilter']);
  const ip = (commands: readonly string[]): Promise<string> =>
    must([...hosts.fabric.enter, 'ip', '-batch', '-'], { input: `${commands.join('\n')}\n` });
  const children: ChildProcess[] = [];
  try {
    for (const { name, dir } of hosts.all) {
      await ip([
        `link add br-${name} up type bridge`,
        `tuntap add a-${name} mode tap`,
        `tuntap add b-${name} mode tap`,
        `link set a-${name} master br-${name} up`,
        `link set b-${name} master fab0 up`,
      ]);
      const hub = `${dir}/vde`;
      children.push(
        startOnFabric(hosts, 'vde_switch', '--hub', '--tap', `a-${name}`, '--sock', hub),
      );
      await until(() => existsSync(`${hub}/ctl`), 5_000, 'vde_switch');
      // a round trip passes two links twice
      children.push(
        startOnFabric(
          hosts,
          'wirefilter',
          '-v',
          `${hub}:tap://b-${name}`,
          '-d',
          `${roundTripMs / 4}`,
        ),
      );
    }
    const isWired = async (): Promise<boolean> => !(await ip(['link show'])).includes('NO-CARRIER');
    await until(isWired, 5_000, 'wirefilter');
    await ip(hosts.all.map(({ name }) => `link set p-${name} master br-${name}`));
    const ping = must([
      ...hosts.host(1).engine.enterNetwork,
      'busybox',
      'ping',
      '-c',
      '5',
      hosts.host(2).ip,
    ]);
    const [report, result] = await Promise.all([ping, work()]);
    const isAccurate = Math.abs(Number(/= ([\d.]+)\//.exec(report)?.[1]) / roundTripMs - 1) < 0.1;
    if (!isAccurate) throw new Error(`the round trip is not ${roundTripMs} ms: ${report}`);
    await ip(
      hosts.all
        .filter(({ powered }) => powered)
        .map(({ name }) => `link set p-${name} master fab0`),
    );
    return result;
  } finally {
    for (const child of children) child.kill('SIGKILL');
  }
}

export const delay =
  (roundTripMs: number): Disturbance =>
  ({ hosts }, ms) =>
    withDelay(hosts, roundTripMs, () => sleep(ms));

/** Its input stays open, because vde's programs exit at the end of it. */
const startOnFabric = ({ fabric }: Hosts, ...argv: readonly string[]): ChildProcess =>
  spawn('setpriv', ['--pdeathsig', 'KILL', ...fabric.enter, ...argv], {
    stdio: ['pipe', 'ignore', 'ignore'],
  });
