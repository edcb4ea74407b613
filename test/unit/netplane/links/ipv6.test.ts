import { expect, test } from '@jest/globals';
import type { StandInNetwork } from '../../../../actors/agent/ports/networks.ts';
import { checkIpv6 } from '../../../../netplane/links/ipv6.ts';

const network: StandInNetwork = {
  id: 'net',
  name: 'shop',
  subnet: '10.0.1.0/24',
  gateway: '10.0.1.1',
  ipv6: { subnet: 'fd00:1::/64', gateway: 'fd00:1::1' },
  bridge: 'ns-net',
  mtu: 1_280,
  isInternal: false,
  isAttachable: false,
};
const check = (to: string) => () => checkIpv6(network, [{ to, device: 'eth0' }]);

test.each(['fd00:1::/64', 'fd00::/16', 'fd00:1::7', 'fd00:1:0:0:1::/80'])(
  'a subnet behind which the node has %s is refused',
  (to) => {
    expect(check(to)).toThrow(
      `fd00:1::/64 of network shop overlaps a route on eth0 of this node (${to})`,
    );
  },
);

test('a subnet that is nowhere else is accepted', () => {
  for (const to of ['fd00:2::/64', 'fe80::/64', 'nonsense']) expect(check(to)).not.toThrow();
  const own = [{ to: 'fd00:1::/64', device: 'ns-net' }];
  expect(() => checkIpv6(network, own)).not.toThrow();
});
