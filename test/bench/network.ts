import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { SLEEP } from '../support/engine.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';
import { measureRules } from './network-rules.ts';
import { median } from './statistics.ts';

/** Each way is measured so often, for so long, one after the other in each round: this machine is faster at one time than at another. */
const rounds = 5;
const roundMs = 1_500;
const port = 5_201;
/** Another port than the servers': a host's own server is measured at that one. */
const published = 5_202;

/** Where a program runs: the namespaces of a host, or the network of a container in them. */
type Place = readonly string[];

/**
 * How much of the bandwidth of the same way without natswarm is left, between tasks on two hosts; and how long rules take.
 * `vxlanRatio` and `wireguardRatio`: against a VXLAN of the same kind made by hand, plain and in the tunnel. `vipRatio`: by the service's virtual address
 * against its task's own. `meshRatio`: by a published port of a host without the task against the hosts' own way.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const { loadMs, changeMs, changesMs } = await measureRules(progress);
  // the baselines use ports that a firewall would close
  const hosts = await startHosts(3, { hasFirewall: false });
  try {
    await hosts.loadImage();
    await hosts.startDaemons();
    return {
      load10kS: loadMs / 1_000,
      changeMs,
      changes1kS: changesMs / 1_000,
      ...(await measureWays(hosts, progress)),
    };
  } finally {
    await hosts.down();
  }
}

async function measureWays(
  hosts: Hosts,
  progress: (line: string) => void,
): Promise<Record<string, number>> {
  const [one, two, three] = hosts.all as [Host, Host, Host];
  await swarmOfManagers([one]);
  for (const host of [two, three]) await join(host, one, 'worker');
  await one.mustDocker('network', 'create', '--driver', 'overlay', 'plain');
  await one.mustDocker('network', 'create', '--driver', 'overlay', '--opt', 'encrypted', 'sealed');
  const sink = await start(one, 'sink', two, 'plain', '--publish', `${published}:${port}`);
  const source = await start(one, 'source', one, 'plain');
  const sealedSink = await start(one, 'sealed-sink', two, 'sealed');
  const sealedSource = await start(one, 'sealed-source', one, 'sealed');
  const virtual = `{{range .Endpoint.VirtualIPs}}{{.Addr}} {{end}}`;
  const all = await one.mustDocker('service', 'inspect', '--format', virtual, 'sink');
  const vip = all.split(' ').find((address) => address.startsWith('10.0.')) ?? '';
  const hand = await byHand(one, two, one.ip, two.ip, 90);
  const tunnelled = await byHand(one, two, await tunnelOf(one), await tunnelOf(two), 91);

  const ways: Readonly<
    Record<string, readonly [from: Place, to: Place, address: string, at?: number]>
  > = {
    raw: [one.engine.enter, two.engine.enter, two.ip],
    hand: [hand.from, hand.to, hand.address],
    vxlan: [source.place, sink.place, sink.address],
    vip: [source.place, sink.place, vip.split('/')[0] ?? ''],
    mesh: [one.engine.enter, sink.place, three.ip, published],
    wireguardByHand: [tunnelled.from, tunnelled.to, tunnelled.address],
    wireguard: [sealedSource.place, sealedSink.place, sealedSink.address],
  };
  const found = new Map<string, number[]>(Object.keys(ways).map((name) => [name, []]));
  for (let round = 1; round <= rounds; round++)
    for (const [name, [from, to, address, at]] of Object.entries(ways)) {
      const rate = await bandwidth(from, to, address, at);
      found.get(name)?.push(rate);
      progress(`round ${round}/${rounds}: ${name} ${(rate / 1e9).toFixed(2)} GB/s`);
    }
  const of = (name: string): number => median(found.get(name) ?? []);
  return {
    vxlanRatio: of('vxlan') / of('hand'),
    vipRatio: of('vip') / of('vxlan'),
    meshRatio: of('mesh') / of('raw'),
    wireguardRatio: of('wireguard') / of('wireguardByHand'),
    rawGBs: of('raw') / 1e9,
  };
}

/** A service of one task on a host; answers the network of its container, and its address there. */
async function start(manager: Host, name: string, on: Host, network: string, ...more: string[]) {
  const where = ['--constraint', `node.hostname==${on.name}`, '--network', network, ...more];
  const how = ['--quiet', '--no-resolve-image', '--name', name, ...where];
  await manager.mustDocker('service', 'create', ...how, SLEEP);
  const label = `label=com.docker.swarm.service.name=${name}`;
  const id = await on.engine.mustDocker('ps', '--quiet', '--filter', label);
  const format = `{{.State.Pid}} {{.NetworkSettings.Networks.${network}.IPAddress}}`;
  const [pid = '', address = ''] = (
    await on.engine.mustDocker('inspect', '--format', format, id)
  ).split(' ');
  return { place: [...on.engine.enter, 'nsenter', '-t', pid, '-n'], address };
}

const tunnelOf = async (host: Host): Promise<string> => {
  const { stdout } = await host.exec(['ip', '-brief', 'address', 'show', 'dev', 'nsw0']);
  return /(\d+\.){3}\d+/.exec(stdout)?.[0] ?? '';
};

/** What natswarm makes of a network, by hand: a namespace at a bridge with a VXLAN device, on two hosts. */
async function byHand(a: Host, b: Host, addrOfA: string, addrOfB: string, id: number) {
  const ends = [
    { host: a, n: 1, local: addrOfA, remote: addrOfB },
    { host: b, n: 2, local: addrOfB, remote: addrOfA },
  ];
  const mtu = id === 90 ? 1_450 : 1_370;
  for (const { host, n, local, remote } of ends) {
    const commands = [
      `netns add hand${id}`,
      `link add br${id} type bridge`,
      `link set br${id} up`,
      `link add vx${id} mtu ${mtu} type vxlan id ${id} dstport ${4_800 + id} local ${local} remote ${remote} nolearning`,
      `link set vx${id} master br${id} up`,
      `link add ve${id} mtu ${mtu} type veth peer name eth0 mtu ${mtu} netns hand${id}`,
      `link set ve${id} master br${id} up`,
      `-n hand${id} address add 10.${id}.0.${n}/24 dev eth0`,
      `-n hand${id} link set eth0 up`,
    ];
    for (const command of commands) {
      const { code, stderr } = await host.exec(['ip', ...command.split(' ')]);
      if (code !== 0) throw new Error(`ip ${command}: ${stderr}`);
    }
  }
  const place = (host: Host): Place => [...host.engine.enter, 'ip', 'netns', 'exec', `hand${id}`];
  return { from: place(a), to: place(b), address: `10.${id}.0.2` };
}

/** Bytes a second of one connection. */
async function bandwidth(from: Place, to: Place, address: string, at = port): Promise<number> {
  const receive = `require('net').createServer((s) => s.on('data', () => {}).on('error', () => {})).listen(${port}, () => console.log('up')); process.stdin.on('end', () => process.exit()).resume()`;
  const server = program(to, receive);
  await once(server.stdout, 'data');
  const send = `
    const block = Buffer.alloc(1 << 20), end = Date.now() + ${roundMs};
    const s = require('net').connect(${at}, '${address}', function more() {
      while (Date.now() < end) if (!s.write(block)) return s.once('drain', more);
      const began = end - ${roundMs};
      console.log((s.bytesWritten - s.writableLength) / (Date.now() - began) * 1000); process.exit();
    });
    s.on('error', (e) => { console.error(String(e)); process.exit(1); })`;
  const client = program(from, send);
  let text = '';
  client.stdout.on('data', (data: Buffer) => (text += data.toString()));
  await Promise.race([once(client, 'close'), sleep(20_000)]);
  server.stdin.end();
  client.stdin.end();
  await once(server, 'close');
  if (!(Number(text) > 0)) throw new Error(`no connection to ${address}`);
  return Number(text);
}

function program([command = '', ...args]: Place, text: string) {
  return spawn(command, [...args, process.execPath, '-e', text], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
}
