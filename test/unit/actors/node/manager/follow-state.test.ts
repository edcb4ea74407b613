import { expect, test } from '@jest/globals';
import type { Watcher } from '../../../../../actors/manager/replica/replica.ts';
import { followState } from '../../../../../actors/node/manager/duties.ts';
import { Store } from '../../../../../domain/store/store.ts';
import { runUntil } from '../../../../../simulation/drive.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

test('a disk that takes none of a manager’s files ends nothing; they are written when it does', async () => {
  const clock = new VirtualClock();
  const full = { value: true };
  const written: string[] = [];
  const reports: string[] = [];
  const write = (name: string) => (): boolean => {
    if (full.value) throw new Error('ENOSPC: no space left on device');
    written.push(name);
    return false;
  };
  let watcher: Watcher = () => undefined;
  const manager = {
    view: () => new Store(),
    watch: (given: Watcher) => {
      watcher = given;
      return () => undefined;
    },
  };
  const own = {
    membership: { nodeId: 'm1', generation: 1 },
    seen: { noteStarts: () => undefined },
    applyLock: write('lock'),
    ports: { clock, files: { writePeers: write('peers') } },
  };
  const report = (event: string): unknown => reports.push(event);
  const links = { limit: () => undefined, cutOff: () => Promise.reject(new Error('closed')) };
  followState(own, manager, links, report, new AbortController().signal);
  const node = { id: 'n1', role: 'worker', status: { state: 'ready' } };
  watcher([{ kind: 'node', id: 'n1', before: node, after: undefined }] as never, {} as never);
  await runUntil(clock, 1_000);
  expect(new Set(reports)).toEqual(new Set(['files_behind', 'node_not_cut_off']));
  full.value = false;
  await runUntil(clock, 60_000);
  expect(written.toSorted()).toEqual(['lock', 'peers']);
});
