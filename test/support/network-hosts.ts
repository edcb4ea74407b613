// What clients and containers of a swarm's networks see, on test hosts.

import { isIPv6 } from 'node:net';
import { expect } from '@jest/globals';
import { until } from './engine.ts';
import type { Host, Hosts } from './hosts.ts';
import { page } from './page.ts';
import { containerOf } from './swarm-hosts.ts';

/** Runs a command in a container of a service on a host; answers what it prints. */
export async function inside(
  host: Host,
  service: string,
  ...command: readonly string[]
): Promise<string> {
  return host.engine.mustDocker('exec', await containerOf(host, service), ...command);
}

/** Runs a script on a host, and resolves with its output. It must succeed. */
export async function on(host: Host, script: string): Promise<string> {
  const result = await host.exec(['sh', '-ec', script]);
  expect(result).toMatchObject({ code: 0 });
  return result.stdout.trim();
}

/** Sets the MTU of the interface with the host's address. */
export const setUplinkMtu = (host: Host, mtu: number): Promise<string> =>
  on(host, `ip link set "$(ip -o address show to ${host.ip} | cut -d ' ' -f 2)" mtu ${mtu}`);

/** Asks from inside the service until as many tasks have answered. */
export async function untilAnswered(host: Host, from: string, url: string, by: number) {
  const answers = new Set<string>();
  await until(
    async () => {
      answers.add(await inside(host, from, ...page(url)));
      return answers.size === by;
    },
    30_000,
    `answers of ${by} tasks at ${url}, asked on ${host.name}`,
  );
  expect(answers.size).toBe(by);
}

/** What a client outside of the cluster gets from a port of a host. */
export async function fetchFrom(hosts: Hosts, host: Host, port: number): Promise<string> {
  const url = `http://${host.ip}:${port}/`;
  const { code, stdout, stderr } = await hosts.outside(['curl', '-sS', '--max-time', '10', url]);
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

/** Waits until a host's rules have the port, without connecting to it: that would wake a sleeping service. */
export async function untilPublished(host: Host, port: number): Promise<void> {
  const isThere = async (): Promise<boolean> =>
    new RegExp(`\\b${port}\\b`).test((await host.exec(['nft', '-s', 'list', 'ruleset'])).stdout);
  await until(isThere, 10_000, `port ${port} in the rules of ${host.name}`);
}

/** Waits for the page: a task is `running` before its program listens, and before other nodes have its address. */
export async function untilPage(hosts: Hosts, host: Host, port: number, text: RegExp) {
  let page = '';
  const isThere = async (): Promise<boolean> => {
    page = await fetchFrom(hosts, host, port).catch(String);
    return text.test(page);
  };
  await until(isThere, 30_000, `port ${port} of ${host.name}`).catch(() => {});
  expect(page).toMatch(text);
}

/** VXLAN around a frame for the container with that address: a UDP packet to a closed port. */
function forgedPacket(vni: number, address: string): Buffer {
  const to = address.split('.').map(Number);
  const from = [to[0], to[1], to[2], 254] as number[];
  const data = Buffer.from('forged');
  const udp = Buffer.from([0x30, 0x39, 0x30, 0x39, 0, 8 + data.length, 0, 0, ...data]);
  const ip = Buffer.from([0x45, 0, 0, 20 + udp.length, 0, 0, 0, 0, 64, 17, 0, 0, ...from, ...to]);
  let sum = 0;
  for (let i = 0; i < ip.length; i += 2) sum += ip.readUInt16BE(i);
  ip.writeUInt16BE(~((sum & 0xffff) + (sum >>> 16)) & 0xffff, 10);
  const frame = [0x02, 0x42, ...to, 0x02, 0x42, ...from, 0x08, 0x00];
  const vxlan = [0x08, 0, 0, 0, vni >>> 16, (vni >>> 8) & 0xff, vni & 0xff, 0];
  return Buffer.concat([Buffer.from([...vxlan, ...frame]), ip, udp]);
}

/** A program that sends ten of these to a host, as nodes of the network do. */
export function sendForged(ip: string, vni: number, address: string): readonly string[] {
  const packet = forgedPacket(vni, address).toString('hex');
  const socket = `s = require('dgram').createSocket('udp${isIPv6(ip) ? 6 : 4}')`;
  const send = `s.send(Buffer.from('${packet}', 'hex'), 4789, '${ip}', f)`;
  const program = `const ${socket}; let n = 0; const f = () => n++ < 10 ? ${send} : s.close(); f()`;
  return [process.execPath, '-e', program];
}

const frameCounters = `table bridge seen {
  chain frames {
    type filter hook forward priority 0; policy accept;
    udp length > 10 udp dport 4789 counter
    udp dport 7946 counter
  }
}`;

/** Starts counting the VXLAN and WireGuard frames between the hosts. The nodes' probes are too short for VXLAN, and do not count. Returns a function that reads a UDP port's count. */
export async function countFrames(hosts: Hosts): Promise<(port: 4789 | 7946) => Promise<number>> {
  expect(await hosts.outside(['nft', '-f', '-'], { input: frameCounters })).toMatchObject({
    code: 0,
  });
  return async (port) => {
    const { stdout } = await hosts.outside(['nft', 'list', 'table', 'bridge', 'seen']);
    return Number(new RegExp(`udp dport ${port} counter packets (\\d+)`).exec(stdout)?.[1]);
  };
}

/** A script after which a host's `wg` cannot configure a device. */
export const breakWg = `
printf '#!/bin/sh\\n[ "$1" != --version ] || exit 0\\necho "fopen: Permission denied" >&2\\nexit 1\\n' >/run/wg
chmod +x /run/wg
mount --bind /run/wg "$(command -v wg)"`;

export const repairWg = 'umount "$(command -v wg)"';
