import { expect, test } from '@jest/globals';
import { type PeerChecks, peerFindings } from '../../../../cmd/doctor/peers.ts';
import { isConnection } from '../../../../workflows/node/health.ts';

const checks = (node: string, name: string, id: string, isSilent: boolean): PeerChecks => ({
  node,
  name,
  isSilent,
  findings: [{ id, of: name, verdict: id === 'clock' ? 'unknown' : 'bad', said: '' }],
});

test('failed ports are merged only for a node that responds to nothing', () => {
  expect(
    peerFindings([
      checks('off', 'h2', 'clock', true),
      checks('filtered', 'h3', 'clock', false),
      checks('unprobed', 'h4', 'clock', true),
      checks('off', '192.0.2.2', 'bus-port', true),
      checks('off', '192.0.2.2', 'overlay-port', true),
      checks('filtered', '192.0.2.3', 'overlay-port', true),
    ]).map(({ id, of }) => `${id}: ${of}`),
  ).toEqual(['node-unreachable: 192.0.2.2', 'clock: h3', 'overlay-port: 192.0.2.3', 'clock: h4']);
});

test.each(['192.0.2.2', '[2001:db8::2]'])(
  'node add takes the silent node at %s for a failed connection',
  (address) => {
    const findings = peerFindings([
      checks('off', 'h2', 'clock', true),
      checks('off', address, 'bus-port', true),
    ]);
    expect(findings.filter(isConnection)).toMatchObject([
      { said: 'node h2 does not respond on any port' },
    ]);
  },
);
