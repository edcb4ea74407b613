// Hairpin mode by sysfs, with real devices in a network namespace.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { hairpinIn } from '../../netplane/links/hairpin.ts';
import { type OwnNamespaces, ownNamespaces } from '../support/own-namespaces.ts';

const wanted = { bridge: 'br0', vxlan: 'vx0', mtu: 1_450 };
let namespaces: OwnNamespaces;

const inside = (...command: [string, ...string[]]): Promise<string> => namespaces.run(command);
const hairpin = (): Promise<boolean> =>
  hairpinIn(`/proc/${namespaces.pid}/root/sys/class/net`)(wanted);

async function addPort(name: string, mtu: number): Promise<void> {
  await inside('ip', ...`link add ${name} mtu ${mtu} type veth peer name ${name}p`.split(' '));
  await inside('ip', 'link', 'set', name, 'master', 'br0');
}

async function reflecting(): Promise<readonly string[]> {
  const text = await inside('bridge', '-details', '-json', 'link', 'show');
  const ports = JSON.parse(text) as readonly { ifname: string; hairpin: boolean }[];
  return ports.flatMap((port) => (port.hairpin ? port.ifname : [])).toSorted();
}

beforeEach(async () => {
  namespaces = await ownNamespaces('mount -t sysfs sysfs /sys && ip link add br0 type bridge');
  for (const name of ['vx0', 'one', 'two']) await addPort(name, 1_450);
});

afterEach(async () => {
  await namespaces.end();
});

test('ports of containers get hairpin mode, and the port to other nodes does not', async () => {
  expect(await hairpin()).toBe(true);
  expect(await reflecting()).toEqual(['one', 'two']);
  await addPort('three', 1_450);
  expect(await hairpin()).toBe(true);
  expect(await reflecting()).toEqual(['one', 'three', 'two']);
});

test.each([1_400, 1_451])('a port with the wrong MTU %d is left to a full repair', async (mtu) => {
  await addPort('wrong', mtu);
  expect(await hairpin()).toBe(false);
  expect(await reflecting()).not.toContain('wrong');
});

test('so are all ports if sysfs is read-only or lacks the bridge', async () => {
  await inside('mount', '-o', 'remount,bind,ro', '/sys');
  expect(await hairpin()).toBe(false);
  await inside('ip', 'link', 'set', 'br0', 'name', 'other');
  expect(await hairpin()).toBe(false);
  expect(await reflecting()).toEqual([]);
});
