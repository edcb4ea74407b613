import { expect, test } from '@jest/globals';
import {
  decodeCheckpoint,
  encodeCheckpoint,
} from '../../../../actors/manager/replica/checkpoint.ts';
import { pack, packedBytes, unpack } from '../../../../bus/codec.ts';
import { assignFrom } from '../../../../bus/protocol.ts';
import { WholeTasks } from '../../../../domain/assign/whole-tasks.ts';
import type { Cluster, Task } from '../../../../domain/model/objects.ts';
import { taskFrom } from '../../../../domain/model/template.ts';
import { readProjectFile } from '../../../support/project-files.ts';
import { buildTask } from '../../actors/agent/builders.ts';
import { World } from '../orchestrate/world.ts';

const term = { generation: 1, epoch: 1, session: 's' };

test('a node of version 0 gets its tasks whole: all in the first message, then what changes', () => {
  const tasks = new Map(['a', 'b'].map((id) => [id, buildTask(id)]));
  const parts = new WholeTasks({
    ids: ['a', 'b'],
    task: (id) => tasks.get(id),
    sizeOf: packedBytes,
  });
  expect(parts.next()?.part).toMatchObject({ full: true, put: [...tasks.values()], remove: [] });
  expect(parts.next()).toBeUndefined();
  const stopped = buildTask('b', { desired: 'shutdown' });
  tasks.delete('a');
  tasks.set('b', stopped);
  parts.add(['a', 'b', 'never told']);
  expect(parts.next()?.part).toMatchObject({ full: false, put: [stopped], remove: ['a'] });
});

test('a node without tasks gets an empty full set', () => {
  const parts = new WholeTasks({ ids: [], task: () => undefined, sizeOf: packedBytes });
  expect(parts.next()?.part).toMatchObject({ full: true, put: [], remove: [] });
});

test('an agent takes what a manager of version 0 tells it', () => {
  const put = [buildTask('a'), buildTask('b', { state: 'complete' })];
  const assign = assignFrom({ ...term, seq: 1, full: true, put, remove: [] });
  const [template] = assign?.templates ?? [];
  expect(assign).toMatchObject({ seq: 1, full: true, more: false, ended: [] });
  expect(assign?.put.map((own) => template && taskFrom(own, template))).toEqual(put);
  expect(assignFrom({ ...term, seq: 1, full: true, put: 'nonsense', remove: [] })).toBeUndefined();
});

/** The state of a service with a task, in a cluster whose managers have told no feature level, or one. */
function stateAt(featureLevel?: number) {
  const world = new World();
  const told = featureLevel !== undefined && { featureLevel };
  const spec = { Orchestration: { TaskHistoryRetentionLimit: 5 } };
  const object = { id: 'c', spec, ...told } as unknown as Cluster;
  world.apply([{ op: 'put', kind: 'cluster', object }]);
  world.create('web');
  const [change] = world.plan('web').changes.filter(({ kind }) => kind === 'task');
  world.settle();
  return { change, objects: world.store.dump() };
}

test('managers that know of no feature levels get each task whole, in the log and in checkpoints; others do not', () => {
  const rest = { epoch: 1, at: 1, leader: 'm' };
  const old = stateAt();
  expect(old.change).toMatchObject({ op: 'put', object: { spec: {}, serviceName: 'web' } });
  const written = encodeCheckpoint({ ...rest, objects: old.objects });
  const read = unpack(written) as { readonly objects: { readonly task: readonly Task[] } };
  expect(read.objects.task).toEqual(unpack(pack(old.objects.task)));
  expect(decodeCheckpoint(written).objects).toEqual(old.objects);
  expect(stateAt(1).change?.op).toBe('create');
});

test('version 1.0 ends it', () => {
  const { version } = JSON.parse(readProjectFile('package.json')) as { readonly version: string };
  expect(Number.parseInt(version, 10)).toBeLessThan(1);
});
