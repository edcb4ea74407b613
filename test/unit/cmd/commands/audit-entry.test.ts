import { expect, test } from '@jest/globals';
import {
  auditEntry,
  auditRow,
  isAudited,
  passesFilter,
} from '../../../../cmd/commands/audit-entry.ts';

const hostnames = new Map([['n1', 'h1']]);
const entry = (type: string, data: object) =>
  auditEntry({
    id: '1.2.0',
    type: `natswarm.${type}`,
    time: '2026-12-24T18:00:00.123Z',
    data: { id: 'x1', ...data },
  });
const row = (type: string, data: object): string =>
  auditRow(entry(type, data), hostnames).slice(1).join(' | ');

test('each change as a person reads it', () => {
  const update = { command: 'service.update', by: 'client ci', name: 'web' };
  const mode = { Replicated: { Replicas: 5 } };
  const image = 'web:2@sha256:abc';
  expect(auditRow(entry('service.updated', update), hostnames)[0]).toBe('2026-12-24T18:00:00Z');
  expect(
    row('service.updated', {
      ...update,
      mode,
      image,
      previousImage: 'web:1',
      previousReplicas: 3,
      changed: ['Mode', 'Image', 'Env'],
    }),
  ).toBe('client ci | service.update | service web | web:1 → web:2, replicas 3 → 5, changed Env');
  expect(row('service.updated', update)).toBe('client ci | service.update | service web | updated');
  const create = { command: 'service.create', by: 'node n1', name: 'web', mode, image };
  expect(row('service.created', create)).toBe(
    'node h1 | service.create | service web | created, web:2, 5 replicas',
  );
  expect(row('service.updated', { ...update, command: 'service.move' })).toContain('tasks moved');
  const itself = { name: 'web', update: { state: 'rollback_started', message: 'update paused' } };
  expect(row('service.updated', itself)).toBe(
    'natswarm | - | service web | update: rollback started',
  );
  const begun = { name: 'web', update: { state: 'updating', message: 'update in progress' } };
  expect(row('service.updated', begun)).toBe('natswarm | - | service web | update started');
  expect(row('secret.removed', { command: 'secret.remove', by: 'node gone', name: 'key' })).toBe(
    'node gone | secret.remove | secret key | removed',
  );
});

test('the end of a scheduled job’s task is listed under the job, without its error', () => {
  const task = { service: { id: 's1', name: 'nightly' }, exitCode: 3, error: 'secret' };
  expect(row('task.failed', task)).toBe(
    'natswarm | - | service nightly | task failed with exit code 3',
  );
  expect(passesFilter(entry('task.failed', task), { service: 's1' }, hostnames)).toBe(true);
  const event = { id: '1.2.0', type: 'natswarm.task.failed', time: '' };
  expect(isAudited({ ...event, data: { ...task, isScheduled: true } })).toBe(true);
  expect(isAudited({ ...event, data: task })).toBe(false);
});

test('nodes and the swarm', () => {
  const node = { hostname: 'h1', state: 'down', availability: 'drain' };
  expect(row('node.down', { ...node, previousState: 'ready' })).toBe(
    'natswarm | - | node h1 | ready → down',
  );
  const drain = { command: 'node.update', by: 'node n1', changed: ['Availability', 'Labels'] };
  expect(row('node.updated', { ...node, ...drain, previousState: 'down' })).toBe(
    'node h1 | node.update | node h1 | availability drain, changed Labels',
  );
  const rotate = { command: 'cluster.update', by: 'node n1', changed: ['JoinTokens'] };
  expect(row('cluster.updated', rotate)).toBe(
    'node h1 | cluster.update | swarm | changed JoinTokens',
  );
});

test('names that clients choose cannot write to the terminal', () => {
  const odd = { by: 'client \u001b[2J', command: 'service.update', name: 'a\nb' };
  expect(row('service.updated', odd)).toBe(
    'client \ufffd[2J | service.update | service a\ufffdb | updated',
  );
});

test.each([
  [{}, true],
  [{ service: 'web' }, true],
  [{ service: 'x1' }, true],
  [{ service: 'we' }, false],
  [{ node: 'web' }, false],
  [{ service: 'web', node: 'h9' }, true],
  [{ by: 'ci' }, true],
  [{ by: 'client ci' }, true],
  [{ by: 'c' }, false],
  [{ by: 'natswarm' }, false],
  [{ service: 'other', by: 'ci' }, false],
])('%j finds the change of a client: %s', (wanted, isFound) => {
  const change = entry('service.updated', { name: 'web', by: 'client ci' });
  expect(passesFilter(change, wanted, hostnames)).toBe(isFound);
});

test('who used the API of a node is shown, and found by name, fingerprint and address', () => {
  const via = (text: string) =>
    entry('secret.created', { name: 'key', command: 'secret.create', by: 'node n1', via: text });
  const shown = (text: string) => auditRow(via(text), hostnames)[1];
  const certificate = `certificate ${'ab'.repeat(32)}`;
  expect(shown('user alice as root')).toBe('node h1, user alice as root');
  expect(shown('tcp 10.0.0.7')).toBe('node h1, tcp 10.0.0.7');
  expect(shown(`${certificate} Ann Other`)).toBe('node h1, certificate Ann Other');
  expect(shown(certificate)).toBe('node h1, certificate abababababab');
  const isBy = (text: string, by: string) => passesFilter(via(text), { by }, hostnames);
  expect(isBy('user alice as root', 'alice')).toBe(true);
  expect(isBy('user alice as root', 'ali')).toBe(false);
  expect(isBy('tcp 10.0.0.7', '10.0.0.7')).toBe(true);
  expect(isBy(`${certificate} Ann Other`, 'Ann Other')).toBe(true);
  expect(isBy(`${certificate} Ann Other`, 'ab'.repeat(32))).toBe(true);
});

test('changes on a node are found by its ID and hostname, those of natswarm by its name', () => {
  const given = entry('secret.created', { name: 'key', by: 'node n1' });
  for (const by of ['n1', 'h1', 'node n1', 'node h1'])
    expect(passesFilter(given, { by }, hostnames)).toBe(true);
  const itself = entry('node.down', { id: 'n1', hostname: 'h1' });
  expect(passesFilter(itself, { by: 'natswarm', node: 'h1' }, hostnames)).toBe(true);
  expect(passesFilter(itself, { by: 'h1' }, hostnames)).toBe(false);
});
