import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { WEB_1 } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';
import { said } from '../support/swarm-hosts.ts';
import { SwitchingSwarm } from '../support/switching-swarm.ts';
import { bandwidth, byHand, startTask } from './bandwidth.ts';
import { median, timed } from './statistics.ts';

const rounds = 5;
const manualPort = 51_820;

/** Configures a WireGuard tunnel with `wg` between two hosts, whose addresses in it are 10.92.0.1 and 10.92.0.2. */
async function tunnelByHand(hosts: readonly [Host, Host]): Promise<void> {
  const shell = async (host: Host, script: string): Promise<string> => {
    const result = await host.exec(['sh', '-ec', script]);
    if (result.code !== 0) throw new Error(said(result));
    return result.stdout.trim();
  };
  const keys = await Promise.all(
    hosts.map((host) => shell(host, 'umask 077; wg genkey | tee /run/wg0.key | wg pubkey')),
  );
  for (const [i, host] of hosts.entries())
    await shell(
      host,
      `ip link add wg0 type wireguard || wireguard-go wg0
      wg set wg0 listen-port ${manualPort} private-key /run/wg0.key peer ${keys[1 - i]} endpoint ${hosts[1 - i]?.ip}:${manualPort} allowed-ips 10.92.0.0/24
      ip address add 10.92.0.${i + 1}/24 dev wg0; ip link set wg0 up
      iptables -A INPUT -p udp --dport ${manualPort} -j ACCEPT; iptables -A INPUT -i wg0 -j ACCEPT
      iptables -A FORWARD -i br91 -j ACCEPT`,
    );
}

/** Replaces the nine tasks of three services, each with a published port. */
async function deploy({ daemon, dir }: Host, version: string): Promise<number> {
  const service = (published: number): object => ({
    image: WEB_1,
    environment: { version },
    ports: [`${published}:80`],
    deploy: { replicas: 3, update_config: { parallelism: 0 } },
  });
  const file = join(dir, 'compose.yaml');
  const services = { a: service(9_001), b: service(9_002), c: service(9_003) };
  await writeFile(file, JSON.stringify({ services }));
  return timed(async () => {
    const args = ['deploy', '--resolve-image=never', '-f', file, 'bench'];
    const result = await daemon.natswarm({ timeoutMs: 300_000 }, ...args);
    if (result.code !== 0) throw new Error(said(result));
  });
}

/** Switches under open connections, and returns the pause of the traffic. */
async function pauseOf(swarm: SwitchingSwarm, ...flags: readonly string[]): Promise<number> {
  const { outcomes, pauseMs } = await swarm.connectionsDuring(() => swarm.mustEncrypt(...flags));
  if (outcomes.some((outcome) => outcome !== 'ok')) throw new Error(outcomes.join('\n'));
  return pauseMs;
}

/** The cost of `swarm encrypt` on three hosts that were upgraded from the last release. Each round turns it on and off. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const swarm = await SwitchingSwarm.start(3);
  try {
    const [one, two] = swarm.hosts.all as [Host, Host];
    for (const host of swarm.hosts.all) await swarm.upgrade(host);
    const source = await startTask(one, 'source', one, 'back');
    const sink = await startTask(one, 'sink', two, 'back');
    await tunnelByHand([one, two]);
    const manual = await byHand(one, two, '10.92.0.1', '10.92.0.2', 91);
    await deploy(one, 'first');
    const results: Record<string, number>[] = [];
    for (let round = 1; round <= rounds; round++) {
      const result = {
        onPauseMs: await pauseOf(swarm),
        encryptedDeployMs: await deploy(one, `on-${round}`),
        encrypted: await bandwidth(source.place, sink.place, sink.address),
        manual: await bandwidth(manual.from, manual.to, manual.address),
        bare: await bandwidth(one.engine.enter, two.engine.enter, '10.92.0.2'),
        offPauseMs: await pauseOf(swarm, '--off'),
        plainDeployMs: await deploy(one, `off-${round}`),
        plain: await bandwidth(source.place, sink.place, sink.address),
      };
      results.push(result);
      progress(`round ${round}/${rounds}: ${JSON.stringify(result)}`);
    }
    const all = (name: string): number[] => results.map((result) => result[name] ?? Number.NaN);
    const ratio = (name: string, to: string): number => median(all(name)) / median(all(to));
    return {
      onPauseMs: Math.max(...all('onPauseMs')),
      offPauseMs: Math.max(...all('offPauseMs')),
      deployRatio: ratio('encryptedDeployMs', 'plainDeployMs'),
      manualRatio: ratio('encrypted', 'manual'),
      bareRatio: ratio('encrypted', 'bare'),
      plainRatio: ratio('encrypted', 'plain'),
      encryptedMBs: median(all('encrypted')) / 1e6,
    };
  } finally {
    await swarm.hosts.down();
  }
}
