// The encrypted way between nodes, with real devices in two network namespaces.

import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type RunProgram, run as runHere } from '../../netplane/run.ts';
import { newWireguardKeys, Tunnel, tunnelAddress } from '../../netplane/links/wireguard.ts';
import { until } from '../support/engine.ts';

const name = randomBytes(3).toString('hex');
const port = 7946;

/** One end: a namespace with a card, a tunnel, and its keys. */
class End {
  readonly netns: string;
  readonly device: string;
  readonly keys = newWireguardKeys();
  readonly address: string;
  readonly link: string;
  readonly tunnel: Tunnel;

  readonly index: number;

  constructor(index: number) {
    this.index = index;
    this.netns = `natswarm-wg-${name}-${index}`;
    this.device = `wg${name}${index}`;
    this.address = tunnelAddress(index);
    this.link = `10.99.0.${index}`;
    this.tunnel = new Tunnel({ device: this.device, port, linkMtu: 1_500, run: this.run });
  }

  readonly run: RunProgram = (command, input) =>
    runHere(['ip', 'netns', 'exec', this.netns, ...command], input);

  peer() {
    const { publicKey } = this.keys;
    return { publicKey, endpoint: `${this.link}:${port}`, address: this.address };
  }
}

const one = new End(1);
const two = new End(2);
const reaches = async (from: End, to: End): Promise<boolean> =>
  from.run(['busybox', 'ping', '-c', '1', '-W', '1', to.address]).then(
    () => true,
    () => false,
  );

beforeAll(async () => {
  for (const { netns } of [one, two]) await runHere(['ip', 'netns', 'add', netns]);
  const card = `wc${name}`;
  await runHere(
    ['ip', '-batch', '-'],
    `link add ${card}1 netns ${one.netns} type veth peer name ${card}2 netns ${two.netns}\n`,
  );
  for (const { run, index, link } of [one, two]) {
    const up = `link set lo up\nlink set ${card}${index} up\naddress add ${link}/24 dev ${card}${index}\n`;
    await run(['ip', '-batch', '-'], up);
    // nothing but the tunnel's own packets passes between the two
    const rules = `table inet t { chain c { type filter hook input priority 0; policy drop; iifname "wg*" accept; udp dport ${port} accept; }; }`;
    await run(['nft', '-f', '-'], rules);
  }
});
afterAll(async () => {
  for (const { netns, tunnel } of [one, two]) {
    await tunnel.close();
    await runHere(['ip', 'netns', 'delete', netns]);
  }
});

test('two nodes reach each other through the tunnel, and not before', async () => {
  for (const { tunnel, keys, address } of [one, two]) await tunnel.open(keys, address);
  expect(await reaches(one, two)).toBe(false);
  await one.tunnel.setPeers([two.peer()]);
  await two.tunnel.setPeers([one.peer()]);
  await until(() => reaches(one, two), 5_000, 'the first packet');
  expect(await reaches(two, one)).toBe(true);
});

test('nodes that exchange their addresses, as on a new ingress network, keep only the new one', async () => {
  for (const address of [two.address, one.address]) {
    await one.tunnel.open(one.keys, address);
    const shown = await one.run(['ip', '-4', 'address', 'show', 'dev', one.device]);
    expect(shown.match(/inet \S+/g)).toEqual([`inet ${address}/32`]);
  }
});

test('a device that was set down is noticed and set up again', async () => {
  await one.run(['ip', 'link', 'set', 'dev', one.device, 'down']);
  expect(await one.tunnel.isUp()).toBe(false);
  await one.tunnel.open(one.keys, one.address);
  await one.tunnel.setPeers([two.peer()]);
  expect(await one.tunnel.isUp()).toBe(true);
  await until(() => reaches(one, two), 5_000, 'the tunnel again');
});

test('a node with another key is reached as soon as the other one knows it', async () => {
  const keys = newWireguardKeys();
  await two.tunnel.open(keys, two.address);
  await two.tunnel.setPeers([one.peer()]);
  await one.tunnel.setPeers([{ ...two.peer(), publicKey: keys.publicKey }]);
  await until(() => reaches(one, two), 5_000, 'the node with its new key');
});

test('a device that was removed is made again; one that is closed leaves no process', async () => {
  await two.run(['ip', 'link', 'delete', 'dev', two.device]);
  expect(await two.tunnel.isUp()).toBe(false);
  await two.tunnel.open(two.keys, two.address);
  await two.tunnel.setPeers([one.peer()]);
  await one.tunnel.setPeers([two.peer()]);
  await until(() => reaches(two, one), 5_000, 'the tunnel again');
  await two.tunnel.close();
  await two.tunnel.close();
  const runs = (): Promise<boolean> =>
    runHere(['pgrep', '-f', `^wireguard-go ${two.device}$`]).then(
      () => false,
      () => true,
    );
  await until(runs, 5_000, 'no process of the device to be left');
});

test('a machine without WireGuard is told what to install', async () => {
  const without: RunProgram = async ([program, ...args], input) => {
    if (args.includes('wireguard') || program === 'wireguard-go') throw new Error('not here');
    return one.run([program, ...args], input);
  };
  const tunnel = new Tunnel({ device: 'wgnone', port, linkMtu: 1_500, run: without });
  await expect(tunnel.open(one.keys, one.address)).rejects.toThrow(
    /install the package wireguard-go/,
  );
});

/** Probes with a `wg` that runs this line first. */
async function obstacleWith(guard: string): Promise<string | undefined> {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-wg-'));
  const wg = (await runHere(['sh', '-c', 'command -v wg'])).trim();
  writeFileSync(join(dir, 'wg'), `#!/bin/sh\n${guard}\nexec ${wg} "$@"\n`, { mode: 0o755 });
  const run: RunProgram = (command, input) =>
    one.run(['env', `PATH=${dir}:${process.env['PATH']}`, ...command], input);
  return new Tunnel({ device: 'wgnone', port, linkMtu: 1_500, run })
    .obstacle()
    .finally(() => rmSync(dir, { recursive: true }));
}
const denied = '{ echo "fopen: Permission denied" >&2; exit 1; }';

test('a wg that may only read below /etc/wireguard works, and no key is left there', async () => {
  const confined = `[ "$(dirname "$(realpath "$3")")" = /etc/wireguard ] || ${denied}`;
  expect(await obstacleWith(confined)).toBeUndefined();
  expect(existsSync('/etc/wireguard/natswarm.conf')).toBe(false);
});

test('a wg that runs, but cannot configure a device, is an obstacle', async () => {
  expect(await obstacleWith(`[ "$1" = --version ] || ${denied}`)).toContain('Permission denied');
  expect(await one.run(['ip', 'link'])).not.toContain('nsprobe');
});
