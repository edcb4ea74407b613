import { expect, test } from '@jest/globals';
import { newestLevel } from '../../../../../domain/store/format/levels.ts';
import { Cluster } from './cluster.ts';

const description = { featureLevel: newestLevel };

/** Options for a task with host-mode port 8092 on these addresses; on all without any. */
function boundTo(...addresses: readonly string[]): NonNullable<Parameters<Cluster['task']>[1]> {
  const bindings = addresses.map((address) => `8092:80/tcp=${address}`).join();
  const Labels = { 'natswarm.publish.bind-host-ports': bindings };
  return { hostPort: 8092, spec: { ContainerSpec: { Image: 'app', Labels } } };
}

test.each([
  ['10.0.0.2', ['b']],
  ['fd00:0::2', ['b']],
  ['127.0.0.1', ['a', 'b']],
  ['192.0.2.7', ['a', 'b']],
])('tasks with a port on %s run on %j', (address, nodes) => {
  const cluster = new Cluster();
  cluster.node('a', { addr: '127.0.0.1', description });
  cluster.node('b', { addr: '10.0.0.2', description: { ...description, dataAddr: 'fd00::2' } });
  const tasks = cluster.tasks(2, 's', boundTo(address));
  cluster.pass();
  expect(tasks.flatMap((id) => cluster.nodeOf(id) || []).toSorted()).toEqual(nodes);
});

test('a task waits while the node with its address is unavailable', () => {
  const cluster = new Cluster();
  cluster.node('a', { description });
  cluster.node('b', { addr: '10.0.0.2', state: 'down', description });
  const id = cluster.task('s', boundTo('10.0.0.2'));
  cluster.pass();
  expect(cluster.err(id)).toContain('address 10.0.0.2 not found on 1 node');
});

test.each([
  [['127.0.0.1'], ['127.0.0.2'], true],
  [['127.0.0.1'], ['::1'], true],
  [['127.0.0.1'], ['127.0.0.2', '127.0.0.1'], false],
  [['::1'], ['0::1'], false],
  [['127.0.0.1'], [], false],
  [[], ['127.0.0.1'], false],
  [['0.0.0.0'], ['127.0.0.1'], false],
  [['::1'], ['::'], false],
])('one port on %j and on %j shares a node: %s', (first, second, isShared) => {
  const cluster = new Cluster();
  cluster.node('a', { description });
  const running = cluster.running('first', 'a', boundTo(...first));
  const id = cluster.task('second', boundTo(...second));
  cluster.pass();
  expect(cluster.nodeOf(id)).toBe(isShared ? 'a' : '');
  cluster.end(running, 'shutdown');
  cluster.pass();
  expect(cluster.nodeOf(id)).toBe('a');
});
