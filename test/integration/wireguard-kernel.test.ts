// The tunnel on the kernel's WireGuard, which servers use. The other tests run wireguard-go where the machine's kernel has none.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import {
  keysOf,
  newWireguardKeys,
  Tunnel,
  tunnelAddress,
  type TunnelPeer,
  type WireguardKeys,
} from '../../netplane/links/wireguard.ts';
import type { RunProgram } from '../../netplane/run.ts';
import { QemuGuest } from '../support/qemu-guest.ts';

const port = 7946;
/** WireGuard renews a session by itself at this age. */
const sessionLifeS = 120;

let guest: QemuGuest;

const peerAt = (index: number, { publicKey }: WireguardKeys): TunnelPeer => ({
  publicKey,
  endpoint: `10.99.0.${index}:${port}`,
  address: tunnelAddress(index),
});

/** A node is a network namespace of the guest. */
function nodeAt(index: number, keys: WireguardKeys) {
  const run: RunProgram = (command, input) =>
    guest.run(['ip', 'netns', 'exec', `n${index}`, ...command], input);
  const peer = peerAt(index, keys);
  return {
    run,
    peer,
    /** Configures the device as a daemon that has just started does. */
    async configure(peers: readonly TunnelPeer[]): Promise<void> {
      const tunnel = new Tunnel({ device: 'nsw0', port, linkMtu: 1_500, run });
      await tunnel.open(keys, peer.address);
      await tunnel.setPeers(peers);
    },
    ping: ({ address }: TunnelPeer): Promise<string> => run(['ping', '-c1', '-W60', address]),
  };
}

// the first key is not clamped, like those that earlier releases have generated
const one = nodeAt(1, keysOf(Buffer.alloc(32, 0xff).toString('base64')));
const two = nodeAt(2, newWireguardKeys());

/** Sends a packet between the two nodes, and returns when their session began, in seconds. */
async function sessionStart(): Promise<number> {
  await one.ping(two.peer);
  const handshakes = await two.run(['wg', 'show', 'nsw0', 'latest-handshakes']);
  return Number(handshakes.split(`${one.peer.publicKey}\t`)[1]?.split('\n')[0]);
}

beforeAll(async () => {
  guest = await QemuGuest.boot();
  const link = 'link add eth0 netns n1 type veth peer name eth0 netns n2';
  await guest.run(['ip', '-batch', '-'], `netns add n1\nnetns add n2\n${link}\n`);
  for (const [i, { run }] of [one, two].entries())
    await run(
      ['ip', '-batch', '-'],
      `link set eth0 up\naddress add 10.99.0.${i + 1}/24 dev eth0\n`,
    );
  await one.configure([two.peer]);
  await two.configure([one.peer]);
});
afterAll(() => guest?.stop());

test.each([
  ['joins', [peerAt(3, newWireguardKeys())]],
  ['gets a new key', [peerAt(3, newWireguardKeys())]],
  ['leaves', []],
])('two nodes keep their session when a third one %s', async (_, third) => {
  const before = await sessionStart();
  // handshakes are shown in whole seconds
  await guest.run(['sleep', '1']);
  await one.configure([two.peer, ...third]);
  await two.configure([one.peer, ...third]);
  const after = await sessionStart();
  expect(before).toBeGreaterThan(0);
  expect(after === before ? Infinity : after - before).toBeGreaterThanOrEqual(sessionLifeS);
});

test('a node that has lost its device, as in a reboot, reaches a peer that was told nothing', async () => {
  await two.run(['ip', 'link', 'delete', 'nsw0']);
  await two.configure([one.peer]);
  expect(await two.ping(one.peer)).toContain('1 packets received');
});
