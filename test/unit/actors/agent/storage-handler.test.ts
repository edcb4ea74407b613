import { expect, test } from '@jest/globals';
import { StorageHandler } from '../../../../actors/agent/storage-handler.ts';
import {
  requestStorage,
  inventoriesOf,
  locatePaths,
  observeCopies,
  snapshotsOn,
} from '../../../../actors/manager/remote/storage.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { newCopy } from '../../../../domain/orchestration/volume-placement/copies.ts';
import { aborted } from '../../../../lib/clock.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { SimVolumes } from '../../../sim/world/volumes.ts';
import { clusterOf } from '../../domain/orchestration/planners/world.ts';

function build() {
  const clock = new VirtualClock();
  const scopes: AbortSignal[] = [];
  const storage = new SimVolumes('n1', {
    reach: () => undefined,
    delay: (scope) => aborted(scopes[scopes.push(scope) - 1]!),
  });
  const terms = { load: () => ({ generation: 1, epoch: 2 }) };
  const handler = new StorageHandler({
    storage,
    clock,
    terms,
    scope: new AbortController().signal,
  });
  const ask = async (fields: object): Promise<unknown> => {
    let answer: unknown;
    const body = {
      ask: 'run',
      term: terms.load(),
      volume: 'data',
      key: 'k',
      job: { do: 'remove' },
      ...fields,
    };
    const answered = handler.handle({ body, reply: (given) => (answer = given) });
    await new Promise(setImmediate);
    clock.advance(500);
    await answered;
    return answer;
  };
  return { clock, scopes, ask };
}

test.each([
  { volume: '../../etc' },
  { volume: '-rf' },
  { ask: 'classify', paths: Array(limits.directoriesMax + 1).fill('/srv') },
  { ask: 'classify', paths: ['/'.repeat(limits.hostPathLengthMax + 1)] },
  { job: { do: 'shell' } },
  {
    job: {
      do: 'prepare',
      bytes: 1,
      labels: {},
      mayOverwrite: false,
      isMove: true,
      source: { hostname: 'h', bytes: 1, modifiedAt: 9e15 },
    },
  },
  { job: { do: 'activate', target: { volume: '../x', transferId: 't' } } },
  { job: { do: 'activate', target: { volume: 'x', transferId: '../t' } } },
  { ask: 'snapshots', volume: '../x', settings: '', timeoutMs: 1 },
  { ask: 'snapshots', settings: '', timeoutMs: 1e9 },
  { ask: 'locate', paths: ['/srv/../etc'] },
  { term: { generation: 1, epoch: 1 } },
])('%j begins nothing', async (fields) => {
  const { ask, scopes } = build();
  expect([await ask(fields), scopes]).toEqual([expect.objectContaining({ ok: false }), []]);
});

test('jobs begin once, a few at a time, and end when the leader stops asking', async () => {
  const { ask, scopes, clock } = build();
  for (const n of [0, 0, 1, 2, 3, 4, 5]) await ask({ volume: `v${n}` });
  expect(scopes.map((scope) => scope.aborted)).toEqual(Array(limits.volumeJobsMax).fill(false));
  clock.advance(30_000);
  expect(scopes.every((scope) => scope.aborted)).toBe(true);
});

test.each([
  null,
  { volumes: [[{}, 1]] },
  { volumes: Array(limits.volumeHomesMax + 1).fill(['a', false]) },
])('malformed inventory %# counts as unknown', async (body) => {
  expect([...(await inventoriesOf({ request: async () => body }, clusterOf(1).store))]).toEqual([
    ['n1', undefined],
  ]);
});

test.each([
  { sizes: [] },
  { sizes: [1], contents: [{ realPath: '/etc' }] },
  { sizes: [1], contents: [{ dataId: 'a,complete' }] },
  { sizes: [1], contents: [{ isEmpty: 'no' }] },
  { sizes: [1], contents: [{ noFilesIn: '<b>' }] },
])('the report %j confirms no copy', async (body) => {
  const { store } = clusterOf(1);
  const copy = newCopy(store, 'n1', 'live');
  const home = { id: 'data', copies: [copy] };
  const reportsOn = await observeCopies({ request: async () => body }, store, [[home, copy]]);
  expect(reportsOn(home)(copy)).toBeUndefined();
});

test.each([
  ['space', { free: -1, size: 1, inodes: 0, freeInodes: 0 }],
  ['space', { free: 1, size: 1, inodes: 0, freeInodes: 0, imageStore: { free: '<b>' } }],
  ['space', { free: 1, size: '<b>', inodes: 0, freeInodes: 0 }],
  ['usage', { images: Number.NaN, buildCache: 0, logs: 0, volumes: 0 }],
  ['usage', { images: 0, buildCache: 0, logs: '@everyone', volumes: 0 }],
] as const)('the report of %s %j is refused', async (ask, body) => {
  await expect(requestStorage({ request: async () => body }, 'n1', { ask })).rejects.toThrow(
    'malformed',
  );
});

test.each([-1, 9e15, 'today'])(
  'the modification time %j of a source is refused',
  async (modifiedAt) => {
    const body = { isDone: true, facts: { bytes: 1, labels: {}, at: 1, modifiedAt } };
    const ask = {
      ask: 'run',
      term: { generation: 1, epoch: 2 },
      volume: 'data',
      key: 'k',
      job: { do: 'inspect' },
    } as const;
    await expect(requestStorage({ request: async () => body }, 'n1', ask)).rejects.toThrow(
      'malformed',
    );
  },
);

const snapshot = { id: 'a', at: 0, method: 'stop', history: 'h' };
test.each([[[{ ...snapshot, at: 9e15 }]], [Array(limits.snapshotsListedMax + 1).fill(snapshot)]])(
  'malformed list of snapshots %# is refused',
  async (snapshots) => {
    const request = { volume: 'data', settings: '', timeoutMs: 1 };
    await expect(
      snapshotsOn({ request: async () => ({ snapshots }) }, 'n1', request),
    ).rejects.toThrow('malformed');
  },
);

test.each([
  null,
  { facts: [] },
  { facts: [{ fate: 'gone' }] },
  { facts: [{ realPath: '/srv/\u001b[2J' }] },
  { facts: [{ realPath: '/a'.repeat(200) }] },
])('malformed report %# on a path counts as unknown', async (body) => {
  const paths = [{ nodeId: 'n1', path: '/srv/data' }];
  expect(await locatePaths({ request: async () => body }, clusterOf(1).store, paths)).toEqual([]);
});
