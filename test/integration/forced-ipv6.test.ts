// The tests' own switch NATSWARM_TEST_IPV6, which depends on the text of the built program.

import { expect, test } from '@jest/globals';
import { forcingIpv6 } from '../support/daemon.ts';
import { withManager } from '../support/one-manager.ts';

test.each([
  ['1', 'true false'],
  ['ingress', 'true true'],
])('NATSWARM_TEST_IPV6=%s gives IPv6 to a new and to the ingress network: %s', (value, expected) =>
  withManager(
    'forced-ipv6',
    async ({ daemon }) => {
      await daemon.mustDocker('network', 'create', '--driver=overlay', 'back');
      const inspect = ['network', 'inspect', '--format={{.EnableIPv6}}', 'back', 'ingress'];
      expect((await daemon.mustDocker(...inspect)).replace('\n', ' ')).toBe(expected);
    },
    { nodeArgs: [forcingIpv6(value)], args: ['--listen-addr', '127.0.0.1:2377'] },
  ),
);
