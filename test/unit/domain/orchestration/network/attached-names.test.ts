import { expect, test } from '@jest/globals';
import { heldNames } from '../../../../../domain/orchestration/network/attached-names.ts';
import { Store } from '../../../../../domain/store/store.ts';
import { put, status } from './state.ts';

function storeWithContainer(nodeId: string): Store {
  const store = new Store();
  const attachment = {
    serviceId: 'c1',
    serviceName: '',
    spec: {
      ContainerSpec: { Image: '' },
      ForceUpdate: 0,
      Runtime: 'attachment',
      Networks: [{ Target: 'open', Aliases: ['exporter', 'Metrics'] }],
    },
  };
  const container = { id: 'c0ffee'.repeat(10).padEnd(64, '0'), pid: 1, exitCode: 0 };
  const changes = [
    put.cluster(),
    put.network('open', 1, { Attachable: true }),
    put.service('web', ['open']),
    put.service('elsewhere', []),
    put.task('t1', 'n1', ['open'], { status: { ...status('running'), container } }),
    put.task('c1', nodeId, ['open'], attachment),
  ];
  store.apply({ index: 1, at: 0, changes });
  return store;
}
const held = (names: readonly string[], holder = 'n1') =>
  heldNames(storeWithContainer(holder), 'n2', { networks: ['open'], names });

test.each(['web', 'WEB', 'tasks.web', 'web.open', 'web.1.t1', 'c0ffeec0ffee'])(
  'a container that is to be called %s is refused: the name is a service’s or a task’s',
  (name) => {
    expect(() => held(['mine', name])).toThrow(
      new RegExp(
        `^the name ${name} already resolves to (service web|a task) on network open: choose`,
      ),
    );
  },
);

test('names of containers of other nodes stay with these; those of one node share theirs', () => {
  expect(held(['mine', 'elsewhere'])).toEqual([]);
  expect(held(['mine', 'metrics'])).toEqual(['metrics']);
  expect(held(['exporter'], 'n2')).toEqual([]);
});
