import { expect, test } from '@jest/globals';
import type { NodeRow } from '../../../../domain/model/network-rows.ts';
import { type TunnelControl, Encryption } from '../../../../netplane/links/encryption.ts';
import { DeviceNames } from '../../../../netplane/links/names.ts';
import { Presence } from '../../../../netplane/presence.ts';
import { Problems } from '../../../../netplane/problems.ts';
import { Table } from '../../../../netplane/tables/tables.ts';
import { aNetworkRow } from '../../domain/orchestration/network/state.ts';
import { Host, keysInMemory } from '../host.ts';

/** A node with one encrypted network, and the keys that its tunnel was opened with. */
function build() {
  const opened: string[] = [];
  const led: (readonly string[])[] = [];
  const tunnel: TunnelControl = {
    obstacle: () => Promise.resolve(undefined),
    isUp: () => Promise.resolve(true),
    open: ({ publicKey }) => Promise.resolve(void opened.push(publicKey)),
    setPeers: (peers) => Promise.resolve(void led.push(peers.map(({ endpoint }) => endpoint))),
    resetEndpoint: () => Promise.resolve(),
    close: () => Promise.resolve(),
  };
  const keyStore = keysInMemory();
  const table = new Table('net');
  const encryption = (): Encryption =>
    new Encryption({
      self: 'n1',
      names: new DeviceNames('ns'),
      machine: new Host().machine,
      tables: { nodes: () => undefined },
      presences: new Map([['net', new Presence(table)]]),
      problems: new Problems(() => undefined),
      newTunnel: () => tunnel,
      keyStore,
    });
  const tell = (wireguardKey = '', others: readonly NodeRow[] = []): void => {
    const mesh = { index: 1, address: '10.0.0.1' };
    const node: NodeRow = { kind: 'node', id: 'n1', addr: '1.1.1.1', wireguardKey, mesh };
    const network = aNetworkRow({ isEncrypted: true });
    table.apply({ networkId: 'net', isWhole: true, put: [network, node, ...others], remove: [] });
  };
  return { opened, led, encryption, tell, keyStore };
}

test('an old key is used until the cluster knows the next one, also over a restart', async () => {
  const { opened, encryption, tell, keyStore } = build();
  const first = encryption();
  const old = await first.publicKey();
  tell(old);
  expect(await first.update()).toBeUndefined();
  expect(await first.publicKey()).toBe(old);

  keyStore.write({ used: keyStore.read()?.used ?? '', renewAt: Date.now() });
  const next = await first.publicKey();
  expect(next).not.toBe(old);
  const restarted = encryption();
  expect(await restarted.publicKey()).toBe(next);
  expect(await restarted.update()).toBeUndefined();
  tell(next);
  expect(await restarted.update()).toBeUndefined();
  expect(opened).toEqual([old, old, next]);
  expect(await encryption().publicKey()).toBe(next);
});

test('a node that names the key of another gets none of its packets', async () => {
  const { led, encryption, tell } = build();
  const one = encryption();
  const own = await one.publicKey();
  const node = (index: number, wireguardKey: string): NodeRow => ({
    kind: 'node',
    id: `n${index}`,
    addr: `1.1.1.${index}`,
    wireguardKey,
    mesh: { index, address: `10.0.0.${index}` },
  });
  tell(own, [node(3, 'three')]);
  await one.update();
  // the number of a node that is gone is given again
  tell(own, [node(2, 'three'), node(3, 'three'), node(4, 'four')]);
  await one.update();
  expect(led.at(-1)).toEqual(['1.1.1.3:7946', '1.1.1.4:7946']);
  tell(own, [node(2, 'three'), node(3, 'another'), node(4, 'four')]);
  await one.update();
  expect(led.at(-1)).toHaveLength(3);
});
