import { expect, test } from '@jest/globals';
import { containerMtu, mtuBelowTunnel } from '../../../../netplane/links/mtu.ts';

const networkWith = (isEncrypted: boolean, mtu?: number) => ({
  isEncrypted,
  ...(mtu !== undefined && { mtu }),
});

test.each([
  { uplink: 1_500, plain: 1_450, encrypted: 1_370 },
  { uplink: 9_000, plain: 1_450, encrypted: 1_370 },
  { uplink: 1_500, explicit: 1_300, plain: 1_300, encrypted: 1_300 },
  { uplink: 9_000, explicit: 8_870, plain: 8_870, encrypted: 8_870 },
  { uplink: 9_000, explicit: 8_950, plain: 8_950, encrypted: 8_870 },
  { uplink: 1_500, explicit: 8_870, plain: 8_870, encrypted: 1_370 },
  { uplink: 1_500, isOverIpv6: true, plain: 1_430, encrypted: 1_370 },
  { uplink: 1_280, plain: 1_230, encrypted: 1_150 },
  { uplink: 1_280, hasIpv6: true, plain: 1_280, encrypted: 1_280 },
  { uplink: 1_280, hasIpv6: true, explicit: 1_400, plain: 1_400, encrypted: 1_280 },
])('the MTU of containers: %j', (row) => {
  const { uplink, explicit, hasIpv6 = false, isOverIpv6 = false } = row;
  const mtuIf = (isEncrypted: boolean): number =>
    containerMtu(networkWith(isEncrypted, explicit), { mtu: uplink }, { hasIpv6, isOverIpv6 });
  expect([mtuIf(false), mtuIf(true)]).toEqual([row.plain, row.encrypted]);
});

test('the tunnel uses jumbo frames only as far as an encrypted network asks for them', () => {
  const ordinary = [networkWith(true), networkWith(true, 1_200), networkWith(false, 8_950)];
  expect(mtuBelowTunnel({ mtu: 9_000 }, ordinary)).toBe(1_500);
  expect(mtuBelowTunnel({ mtu: 9_000 }, [...ordinary, networkWith(true, 3_870)])).toBe(4_000);
});
