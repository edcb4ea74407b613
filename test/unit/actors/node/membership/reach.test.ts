import { expect, test } from '@jest/globals';
import { assign } from 'xstate';
import { renewalMachine } from '../../../../../actors/node/membership/certificate/renewal.machine.ts';
import type { MembershipFacts } from '../../../../../actors/node/membership/changes.ts';
import { membershipMachine } from '../../../../../actors/node/membership/membership.machine.ts';
import { unreachableStates } from '../../../../support/unreachable-states.ts';

const own = { listenAddr: '0.0.0.0:2377', advertiseHost: '10.0.0.1', advertisePort: '2377' };
const identity = { nodeId: 'a', clusterId: 'c', generation: 1, ...own };
const facts: readonly Partial<MembershipFacts>[] = [
  {},
  { identity },
  { identity, isLocked: true },
  { identity: { ...identity, role: 'worker' } },
];
const requests = [
  { kind: 'init', request: { forceNewCluster: false } },
  { kind: 'init', request: { forceNewCluster: true } },
  { kind: 'join', request: {} },
  { kind: 'leave', force: true },
  { kind: 'unlock', key: '' },
  { kind: 'follow' },
  { kind: 'role', role: 'worker' },
  { kind: 'move', addresses: { ...own, advertiseHost: '10.0.0.9' } },
];

test('every state of the membership can be reached by some node', () => {
  const unreached = facts.map((some) =>
    unreachableStates(
      membershipMachine.provide({
        actions: {
          refreshFacts: assign({
            facts: {
              identity: undefined,
              isLocked: false,
              isConnected: false,
              leaveWarning: '',
              ...some,
            },
          }),
        },
      }),
      {
        contents: { change: requests.map((change) => ({ change })) },
        ignored: ['waiting'],
      },
    ),
  );
  const [first = [], ...others] = unreached;
  expect(first.filter((state) => others.every((more) => more.includes(state)))).toEqual([
    'settled',
  ]);
});

test('every state of the renewal can be reached', () => {
  expect(unreachableStates(renewalMachine)).toEqual([]);
});
