import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';
import { bandwidth, byHand, type Place, port, startTask, tunnelOf } from './bandwidth.ts';
import { measureRules } from './network-rules.ts';
import { median } from './statistics.ts';

/** Each way is measured so often, one after the other in each round: this machine is faster at one time than at another. */
const rounds = 5;
/** Another port than the servers': a host's own server is measured at that one. */
const published = 5_202;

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
  await one.daemon.stopEncrypting();
  for (const host of [two, three]) await join(host, one, 'worker');
  await one.mustDocker('network', 'create', '--driver', 'overlay', 'plain');
  await one.mustDocker('network', 'create', '--driver', 'overlay', '--opt', 'encrypted', 'sealed');
  const sink = await startTask(one, 'sink', two, 'plain', '--publish', `${published}:${port}`);
  const source = await startTask(one, 'source', one, 'plain');
  const sealedSink = await startTask(one, 'sealed-sink', two, 'sealed');
  const sealedSource = await startTask(one, 'sealed-source', one, 'sealed');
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
