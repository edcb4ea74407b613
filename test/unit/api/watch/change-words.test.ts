import { expect, test } from '@jest/globals';
import { changeEvent } from '../../../../api/clients/change-event.ts';
import { changedFields } from '../../../../api/clients/changed-fields.ts';
import { changeWords } from '../../../../api/watch/change-words.ts';
import type { Dependency } from '../../../../domain/model/dependency.ts';
import type { Node, Service } from '../../../../domain/model/objects.ts';
import type { Release } from '../../../../domain/model/release.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { aNode, aService, spec } from '../../../support/api.ts';

/** Describes a change that no command has caused; undefined if it has no event. */
function wordsOf(change: Applied): string | undefined {
  const event = changeEvent(change);
  return event && changeWords(event.kind, event.action, event.data);
}

const ofService = (before: Service, fields: Partial<Service>): string | undefined =>
  wordsOf({ kind: 'service', id: before.id, before, after: { ...before, ...fields } });

const jobWith = (Labels: object): Service =>
  aService({ spec: spec({ Labels, Mode: { ReplicatedJob: {} } }), specVersion: 4, runVersion: 4 });
const cron = jobWith({ 'natswarm.schedule': '@daily' });
const end = { run: 4, at: 1, cause: 'password hunter2 was refused' };

test('a scheduled job’s run has a start and an outcome, without its task’s error', () => {
  expect(ofService(cron, { specVersion: 5, runVersion: 5 })).toBe('run started');
  expect(ofService(cron, { jobEnd: { ...end, outcome: 'succeeded', exitCode: 0 } })).toBe(
    'run succeeded',
  );
  expect(ofService(cron, { jobEnd: { ...end, outcome: 'timed-out' } })).toBe('run timed out');
  const jobEnd = { ...end, outcome: 'failed', exitCode: 3 } as const;
  expect(ofService(cron, { jobEnd })).toBe('run failed with exit code 3');
  expect(ofService({ ...cron, jobEnd }, { nextRunAt: 9 })).toBeUndefined();
});

test('the end of a job without a schedule adds no event', () => {
  expect(ofService(jobWith({}), { jobEnd: { ...end, outcome: 'succeeded' } })).toBeUndefined();
});

test('a spec that natswarm changes itself names the fields, and not the state of an earlier update', () => {
  const updateStatus = { state: 'completed', message: '' } as const;
  const web = aService({ spec: spec({}), updateStatus });
  const withEnv = spec({
    TaskTemplate: { ContainerSpec: { Image: 'natswarm-web:1', Env: ['A=secret'] } },
  });
  expect(ofService(web, { specVersion: 2, spec: withEnv })).toBe('changed Env');
  const scaled = spec({ Mode: { Replicated: { Replicas: 3 } } });
  expect(ofService(web, { specVersion: 2, spec: scaled })).toBe('replicas 1 → 3');
  const rollback = { state: 'rollback_started', message: '' } as const;
  expect(ofService(web, { specVersion: 2, spec: withEnv, updateStatus: rollback })).toBe(
    'changed Env, update: rollback started',
  );
});

const failure = { what: 'failed', services: [{ name: 'shop_web', text: 'password hunter2' }] };
test.each<[Partial<Release>, string]>([
  [{ outcome: 'running' }, 'release 4 started'],
  [{ outcome: 'succeeded', isRepeat: true }, 'release 4 (repeated) succeeded'],
  [{ outcome: 'succeeded', restores: 2 }, 'release 4 (rollback to 2) succeeded'],
  [{ outcome: 'rolled-back', failure }, 'release 4 rolled back: shop_web failed'],
])('a release with %j', (fields, words) => {
  const content = { services: [], files: [], networks: [] };
  const { meta } = aService();
  const after: Release = {
    id: 'r',
    meta,
    stack: 'shop',
    number: 4,
    content,
    outcome: 'running',
    ...fields,
  };
  expect(wordsOf({ kind: 'release', id: 'r', before: undefined, after })).toBe(words);
});

test('a node joins, is demoted, and then loses its role', () => {
  const ofNode = (before: Node | undefined, after: Node) =>
    wordsOf({ kind: 'node', id: after.id, before, after });
  const manager = aNode();
  const demoted = aNode({ spec: { ...manager.spec, Role: 'worker' } });
  const worker: Node = { ...demoted, role: 'worker' };
  expect(ofNode(undefined, worker)).toBe('joined as a worker');
  expect(ofNode(manager, demoted)).toBe('demoted');
  expect(ofNode(demoted, worker)).toBe('manager → worker');
  expect(ofNode(worker, manager)).toBe('promoted');
});

test.each([
  ['domain', 'issued'],
  ['volume', 'transferred'],
])('a %s that is %s does not read as updated', (kind, action) => {
  expect(changeWords(kind, action, {})).toBe(action);
});

test.each(['service', 'secret', 'config'])(
  'a %s that a release writes again is unchanged, unless a field differs',
  (kind) => {
    const command = 'release.submit';
    expect(changeWords(kind, 'updated', { command })).toBe('unchanged');
    expect(changeWords(kind, 'updated', { command, changed: ['Labels'] })).toBe('changed Labels');
  },
);

test.each(['secret', 'config'] as const)(
  'a %s that a release replaces or restores has changed its data',
  (kind) => {
    const meta = { version: 1, createdAt: 0, updatedAt: 0 };
    const current = { id: 'old', meta, spec: { Name: 'key', Labels: {}, Data: 'eA==' } };
    const replaced = { ...current, replacedBy: 'new' };
    const words = (before: Dependency, after: Dependency): string => {
      const changed = [...changedFields({ kind, id: 'old', before, after })];
      return changeWords(kind, 'updated', { command: 'release.submit', changed });
    };
    expect(words(current, replaced)).toBe('changed Data');
    expect(words(replaced, current)).toBe('changed Data');
    expect(words(current, current)).toBe('unchanged');
  },
);
