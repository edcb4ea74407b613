import { expect, test } from '@jest/globals';
import type { Network, NodeDescription } from '../../../../../domain/model/objects.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { aNetwork } from '../network/state.ts';
import { Cluster } from './cluster.ts';

const keyed: Partial<NodeDescription> = { wireguardKey: `${'a'.repeat(43)}=` };

const network = (id: string, spec: Partial<Network['spec']> = {}) =>
  ({ op: 'put', kind: 'network', object: aNetwork(id, 1, spec) }) as const;

const more = [{ vni: 9, subnet: '10.9.0.0/24', gateway: '10.9.0.1' }];
const { object: plain } = network('wide');
const wide = {
  ...network('wide'),
  object: { ...plain, overlay: { vni: 8, subnet: '10.8.0.0/24', gateway: '10.8.0.1', more } },
};

test.each([
  ['plain', {}, undefined],
  ['secret', {}, 'network encryption not available on 1 node'],
  ['secret', keyed, undefined],
  ['ingress', {}, 'no capacity on the ingress network for 1 node'],
  ['wide', {}, undefined],
])('a task on the network %s, and a node that tells %j: %s', (name, description, refusal) => {
  const cluster = new Cluster();
  cluster.apply([
    network('plain'),
    network('secret', { Options: { encrypted: 'false' } }),
    network('ingress', { Ingress: true }),
    wide,
  ]);
  cluster.node('a', { description });
  const fields = { mesh: { index: 1, address: '10.255.0.2' } };
  if (description === keyed) cluster.apply([{ op: 'patch', kind: 'node', id: 'a', fields }]);
  const id = cluster.task('s', { addresses: [{ networkId: name, address: '10.0.1.2' }] });
  const other = cluster.task('other');
  cluster.pass();
  expect(cluster.err(id)).toBe(refusal && `no suitable node (${refusal})`);
  expect([cluster.nodeOf(id), cluster.nodeOf(other)]).toEqual([refusal ? '' : 'a', 'a']);
});

test('a node that gets its place on the ingress network gets the tasks that waited', () => {
  const cluster = new Cluster();
  cluster.apply([network('ingress', { Ingress: true })]);
  cluster.node('a');
  const id = cluster.task('s', { addresses: [{ networkId: 'ingress', address: '10.0.1.2' }] });
  cluster.pass();
  expect(cluster.nodeOf(id)).toBe('');
  cluster.apply([patchNode('a', { mesh: { index: 1, address: '10.0.1.3' } })]);
  cluster.pass();
  expect(cluster.nodeOf(id)).toBe('a');
});
