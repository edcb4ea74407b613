import { expect, test } from '@jest/globals';
import { Rules } from '../../../../netplane/firewall/rules.ts';

const shape = { bridges: 'ns-*', vxlans: 'nsx*', tunnel: 'nsw0', rulesFrames: false };
const port53 = 'ip udp_services 53';

function setup() {
  const kernel = { families: ['ip'], isFailing: false };
  const machine = {
    nft: () => (kernel.isFailing ? Promise.reject(new Error('nft failed')) : Promise.resolve()),
    tables: () => Promise.resolve(kernel.families),
  };
  const rules = new Rules(machine, true);
  const load = (...names: string[]): Promise<readonly string[]> => {
    rules.elements.set(new Map([['test', names.map((name) => [name, ''] as const)]]));
    return rules.update(shape);
  };
  return { kernel, rules, load };
}

test('a full load reports only the UDP ports that were not loaded before', async () => {
  const { rules, load } = setup();
  expect(await load(port53, 'ip tcp_services 80')).toEqual(['53']);
  rules.invalidate();
  expect(await load(port53, 'ip udp_services 54')).toEqual(['54']);
  expect(await load(port53, 'ip udp_services 55')).toEqual(['55']);
  rules.invalidate();
  expect(await load(port53, 'ip udp_services 55')).toEqual([]);
});

test.each(['ip udp_at_address 192.0.2.1 . 53', 'ip udp_at_device "eth0" . 53'])(
  'an incremental update reports the bound port of %s each time that it is published',
  async (name) => {
    const { load } = setup();
    await load();
    expect(await load(name)).toEqual(['53']);
    expect(await load()).toEqual([]);
    expect(await load(name)).toEqual(['53']);
  },
);

test('a port is reported by the retry of a failed update', async () => {
  const { kernel, load } = setup();
  await load();
  kernel.isFailing = true;
  await expect(load(port53)).rejects.toThrow('nft failed');
  kernel.isFailing = false;
  expect(await load(port53)).toEqual(['53']);
});

test('a port is reported only when it is no longer left to a program of the host', async () => {
  const { rules, load } = setup();
  expect(await load(port53, 'ip closed udp . 53')).toEqual([]);
  rules.invalidate();
  expect(await load(port53)).toEqual(['53']);
});

test('a port is reported again when the rules gain IPv6', async () => {
  const { rules, load } = setup();
  await load(port53, 'ip6 udp_services 53');
  expect(await rules.update({ ...shape, hasIpv6: true })).toEqual(['53']);
});

test('all ports are reported after the tables were deleted or flushed', async () => {
  const { kernel, rules, load } = setup();
  await load(port53);
  kernel.families = [];
  rules.invalidate();
  expect(await load(port53)).toEqual(['53']);

  expect(await rules.isDamaged()).toBe(true);
  // A flushed table still exists.
  kernel.families = ['ip'];
  rules.invalidate();
  expect(await load(port53)).toEqual(['53']);

  await rules.remove();
  expect(await load(port53)).toEqual(['53']);
});
