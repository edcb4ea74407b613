import { readFileSync } from 'node:fs';
import { SLEEP } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { must } from '../support/hosts/processes.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';
import { dataDirOf, mustRun, shellIn } from '../support/volumes.ts';
import { median } from './statistics.ts';

const rounds = 3;
/** Of 1 MB each. */
const files = Number(process.env['VOLUME_MB'] ?? 1_000);
/** Logs the uptime, and rewrites 1 % of the files when it stops. */
const writer = `cd /data; trap 'for i in $(seq ${files / 100}); do head -c 1000000 /dev/urandom >f$i; done; exit' TERM
while :; do cut -d" " -f1 /proc/uptime >>ticks; sleep 0.05; done`;

/**
 * Moves 1 GB (or `VOLUME_MB`) between two hosts, alternating with rsync over SSH (needs sshd). Medians, in seconds. `sshSyncedS` includes the flush to
 * disk that a move waits for. `downS` and `restartS` are the longest pause of the service in a move and in a forced update.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const hosts = await startHosts(2);
  try {
    const [manager, worker] = hosts.all as [Host, Host];
    await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
    await swarmOfManagers([manager]);
    await join(worker, manager, 'worker');
    await manager.engine.mustDocker('volume', 'create', 'data');
    await shellIn(
      dataDirOf(manager, 'data'),
      `for i in $(seq ${files}); do head -c 1000000 /dev/urandom >f$i; done; sync -f .`,
    );
    await manager.mustDocker(
      'service',
      'create',
      '--quiet',
      '--no-resolve-image',
      '--name=db',
      '--mount=src=data,dst=/data',
      SLEEP,
      'sh',
      '-c',
      writer,
    );
    const ssh = await startSsh(hosts);
    const beforeMB = peakMB(worker);
    const results: Record<string, number>[] = [];
    for (let i = 0; i < rounds; i++) {
      const [from, to] = i % 2 === 0 ? [manager, worker] : [worker, manager];
      results.push(await round(manager, from, to, ssh));
      progress(JSON.stringify({ ...results.at(-1), workerPeakMB: peakMB(worker) }));
    }
    const medians = Object.keys(results[0] ?? {}).map(
      (name) => [name, median(results.map((one) => one[name] ?? 0))] as const,
    );
    return { ...Object.fromEntries(medians), beforeMB, peakMB: peakMB(worker) };
  } finally {
    await hosts.down();
  }
}

const peakMB = (host: Host): number =>
  Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${host.pid('daemon')}/status`, 'utf8'))?.[1]) /
  1_024;

async function seconds(work: Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work;
  return (performance.now() - began) / 1_000;
}

/** Returns the client's command. Sessions have a home of their own, so that the user's `.bashrc` does not count towards rsync's time. */
async function startSsh({ dir, all }: Hosts): Promise<string> {
  await shellIn(dir, 'ssh-keygen -q -t ed25519 -N "" -f key; echo "* $(cat key.pub)" >known');
  for (const host of all) {
    await host.allow(22);
    await must([
      ...host.engine.enter,
      'sh',
      '-ec',
      `mkdir -p /run/sshd; /usr/sbin/sshd -f /dev/null -h ${dir}/key -o StrictModes=no -o AuthorizedKeysFile=${dir}/key.pub -o SetEnv=HOME=${dir}`,
    ]);
  }
  return `ssh -F none -i ${dir}/key -o BatchMode=yes -o UserKnownHostsFile=${dir}/known`;
}

async function round(
  manager: Host,
  from: Host,
  to: Host,
  ssh: string,
): Promise<Record<string, number>> {
  const sshS = await seconds(
    must([
      ...to.engine.enter,
      'rsync',
      '-aHAXS',
      '-e',
      ssh,
      `${from.ip}:${dataDirOf(from, 'data')}/`,
      `${to.dir}/copy`,
    ]),
  );
  const sshSyncedS = sshS + (await seconds(shellIn(to.dir, 'sync -f .')));
  await shellIn(to.dir, 'rm -r copy; sync -f .');
  await longestPause(from);
  await manager.mustDocker('service', 'update', '--quiet', '--force', 'db');
  const restartS = await longestPause(from);
  const moveS = await seconds(mustRun(manager, 'volume', 'move', 'data', '--to', to.name));
  const downS = await longestPause(to);
  await mustRun(manager, 'volume', 'prune', '--force');
  await shellIn(from.dir, 'sync -f .');
  return {
    sshS,
    sshSyncedS,
    moveS,
    ratio: moveS / sshS,
    syncedRatio: moveS / sshSyncedS,
    restartS,
    downS,
  };
}

/** Since the last call. Waits until the service writes. */
async function longestPause(host: Host): Promise<number> {
  const script =
    'n=$(wc -l <ticks); while [ $(wc -l <ticks) = $n ]; do sleep 0.1; done; cat ticks; : >ticks';
  const ticks = (await shellIn(dataDirOf(host, 'data'), script)).split('\n').map(Number);
  return Math.max(...ticks.map((tick, i) => tick - (ticks[i - 1] ?? tick)));
}
