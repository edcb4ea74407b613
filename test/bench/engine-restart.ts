import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CommandResult, until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { daemonOf, releasedProgram } from '../support/released-program.ts';
import { said } from '../support/swarm-hosts.ts';
import { median } from './statistics.ts';

const rounds = 5;
/** Longer than the time between two checks of the firewall. */
const afterwardsMs = 5_000;
const paths = ['published', 'routed', 'routedByReturn'] as const;
type Losses = Readonly<Record<(typeof paths)[number], number>>;

/** Connects every 20 ms. Creates a file at the first success, and prints the number of later failures once that file is gone. */
const prober = `
const [fs, net] = [require('fs'), require('net')];
const [host, port, file] = process.argv.slice(1);
let [hasBegun, lost] = [false, 0];
const timer = setInterval(() => {
  if (hasBegun && !fs.existsSync(file)) return clearInterval(timer);
  const counts = hasBegun;
  const socket = net.connect({ host, port, timeout: 800 }, () => {
    if (!hasBegun) fs.writeFileSync(file, '');
    hasBegun = true;
    socket.destroy();
  });
  socket.on('timeout', () => socket.destroy(new Error())).on('error', () => (lost += counts));
}, 20);
process.on('exit', () => console.log(lost));`;

async function populate(host: Host): Promise<void> {
  const run = 'run --detach --network routed --ip';
  for (const line of [
    `swarm init --advertise-addr ${host.ip}`,
    'network create --driver overlay --attachable --subnet 10.61.0.0/24 --subnet 10.62.0.0/24 routed',
    `service create --quiet --no-resolve-image --publish 8080:80 ${WEB_1}`,
    `${run} 10.61.0.77 --name client ${WEB_1}`,
    `${run} 10.62.0.77 ${WEB_1}`,
    `${run} 10.62.0.78 ${WEB_1}`,
  ])
    await host.mustDocker(...line.split(' '));
  // ufw-docker has such rules for all private addresses
  const added = await host.exec('iptables -A DOCKER-USER -d 10.62.0.78 -j RETURN'.split(' '));
  if (added.code !== 0) throw new Error(said(added));
}

async function lossesOfRestart(hosts: Hosts, host: Host): Promise<Losses> {
  const pid = await host.engine.mustDocker('inspect', '--format={{.State.Pid}}', 'client');
  const files: string[] = [];
  const probe = (address: string, port: string): readonly string[] => {
    const file = join(hosts.dir, `probing-${address}`);
    files.push(file);
    return [process.execPath, '-e', prober, address, port, file];
  };
  const fromClient = (address: string): Promise<CommandResult> =>
    host.exec(['nsenter', '-t', pid, '-n', ...probe(address, '80')]);
  const probes = Promise.all([
    hosts.outside(probe(host.ip, '8080')),
    fromClient('10.62.0.77'),
    fromClient('10.62.0.78'),
  ]);
  await until(async () => files.every((file) => existsSync(file)), 20_000, 'the first responses');
  await host.engine.terminate();
  await host.engine.start();
  await sleep(afterwardsMs);
  await Promise.all(files.map((file) => rm(file)));
  const count = (result: CommandResult): number => {
    if (result.code !== 0) throw new Error(said(result));
    return Number(result.stdout);
  };
  const [published, routed, byReturn] = await probes;
  return { published: count(published), routed: count(routed), routedByReturn: count(byReturn) };
}

/** The connections that an engine restart with live restore loses, beside 0.4.0. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const hosts = await startHosts(2, { engineArgs: ['--live-restore'] });
  try {
    const [current, released] = hosts.all as [Host, Host];
    await hosts.loadImage();
    await current.startDaemon();
    await daemonOf(released, releasedProgram('2ba1786b', hosts.dir)).start();
    await Promise.all(hosts.all.map(populate));
    const results: { readonly now: Losses; readonly before: Losses }[] = [];
    for (let round = 1; round <= rounds; round++) {
      const now = await lossesOfRestart(hosts, current);
      const before = await lossesOfRestart(hosts, released);
      results.push({ now, before });
      progress(`round ${round}/${rounds}: ${JSON.stringify({ now, before })}`);
    }
    return Object.fromEntries(
      paths.flatMap((path) => [
        [`${path}Lost`, median(results.map(({ now }) => now[path]))],
        [`${path}LostReleased`, median(results.map(({ before }) => before[path]))],
      ]),
    );
  } finally {
    await hosts.down();
  }
}
