import { expect, test } from '@jest/globals';
import { printedEvent } from '../../../../cmd/bus/event-line.ts';

const time = '2026-12-24T18:00:00.000Z';
const hostnames = new Map([['n1', 'h1']]);
const line = (type: string, data: object): string =>
  printedEvent({ id: '1.2.0', index: 2, type, time, data: { id: 'x1', ...data } }, hostnames);

test('a shutdown request and a lost task do not read as a start', () => {
  const service = { id: 's1', name: 'web' };
  const task = { service, slot: 3, node: 'n1', state: 'running', isNewState: false };
  expect(line('natswarm.task.running', { ...task, desiredState: 'shutdown' })).toBe(
    `${time}  task web.3 running on node h1, desired state shutdown`,
  );
  expect(line('natswarm.task.lost', task)).toBe(`${time}  task web.3 lost on node h1`);
});

test('an update, a join and a release say what happened', () => {
  const drain = { hostname: 'h2', by: 'node n1', availability: 'drain', changed: ['Availability'] };
  expect(line('natswarm.node.updated', drain)).toBe(
    `${time}  node h2 updated by node h1: availability drain`,
  );
  expect(line('natswarm.node.created', { id: 'n1', hostname: '', role: 'worker' })).toBe(
    `${time}  node h1 created: joined as a worker`,
  );
  expect(line('natswarm.release.failed', { name: 'shop', number: 2, error: 'web failed' })).toBe(
    `${time}  release shop failed: release 2 failed: web failed`,
  );
});

test('events as people read them', () => {
  const task = { service: { id: 's1', name: 'web' }, slot: 3, state: 'failed' };
  expect(line('natswarm.task.failed', { ...task, node: 'n1', exitCode: 1, error: 'bang' })).toBe(
    `${time}  task web.3 failed on node h1, exit code 1: bang`,
  );
  expect(line('natswarm.task.pending', task)).toBe(`${time}  task web.3 pending`);
  expect(line('natswarm.task.complete', { ...task, slot: 0, node: 'n1', exitCode: 0 })).toBe(
    `${time}  task web.h1 complete on node h1`,
  );
  expect(line('natswarm.service.updated', { name: 'web' })).toBe(`${time}  service web updated`);
  expect(line('natswarm.service.updated', { name: 'web', by: 'client ci' })).toBe(
    `${time}  service web updated by client ci`,
  );
  expect(line('natswarm.service.removed', { name: 'web', by: 'node n1' })).toBe(
    `${time}  service web removed by node h1`,
  );
  expect(line('natswarm.node.down', { hostname: 'h1' })).toBe(`${time}  node h1 down`);
  expect(line('natswarm.node.created', { hostname: '' })).toBe(`${time}  node x1 created`);
  expect(line('natswarm.gap', {})).toContain('no longer kept');
});
