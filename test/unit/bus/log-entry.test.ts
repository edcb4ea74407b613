import { describe, expect, test } from '@jest/globals';
import { pack } from '../../../bus/codec.ts';
import {
  decodeEntry,
  encodeEntry,
  hashOf,
  type LogEntry,
  LogEntryError,
  packChange,
} from '../../../bus/log-entry.ts';
import { Incompatible } from '../../../domain/store/format/format.ts';
import type { Change } from '../../../domain/store/changes.ts';

const head = {
  generation: 1,
  epoch: 3,
  leader: 'node1',
  id: 'tx1',
  at: 1_700_000_000_000,
  prev: '',
};
const changes = [
  { op: 'put', kind: 'service', object: { id: 's1', spec: { name: 'web', labels: {} } } },
  { op: 'patch', kind: 'task', id: 't1', fields: { desired: 'shutdown', nodeId: undefined } },
  { op: 'patch', kind: 'task', id: 't2', fields: { desired: 'running' } },
  { op: 'delete', kind: 'task', id: 't3' },
  { op: 'create', kind: 'task', object: { id: 't4', serviceId: 's1', specVersion: 1 } },
] as unknown as readonly Change[];

test('an entry comes back as it was, with what a patch removes', () => {
  const done = [
    { id: 'c1', result: { id: 't1' } },
    { id: 'c2', result: undefined },
  ];
  const entry: LogEntry = { ...head, prev: hashOf(Buffer.from('x')), changes, done };
  const decoded = decodeEntry(encodeEntry(entry));
  expect(decoded).toEqual(entry);
  const patch = decoded.changes[1];
  expect(patch?.op === 'patch' && Object.keys(patch.fields)).toEqual(['desired', 'nodeId']);
});

test('a writer that has measured the changes need not encode them again', () => {
  const entry: LogEntry = { ...head, changes, done: [{ id: 'c1', result: 5 }] };
  expect(encodeEntry(entry, changes.map(packChange))).toEqual(encodeEntry(entry));
});

test('a record holds as many changes as a list can', () => {
  const many = Array.from({ length: 70_000 }, (_, n) => ({ ...changes[3], id: `t${n}` }) as Change);
  expect(decodeEntry(encodeEntry({ ...head, changes: many })).changes).toEqual(many);
});

test('claims and barriers have no changes', () => {
  expect(decodeEntry(encodeEntry({ ...head, changes: [] })).changes).toEqual([]);
});

describe('refuses', () => {
  const good = { v: 1, ...head, changes: [] };
  test.each<[string, unknown, string]>([
    ['what is no msgpack', undefined, 'unreadable record'],
    ['no object', [1], 'not an object'],
    ['no version', { ...good, v: '1' }, 'Expected number'],
    [
      'a new object without its spec, but for a task',
      { ...good, changes: [{ op: 'create', kind: 'node', object: { id: 'n' } }] },
      'kind: ',
    ],
    ['no generation', { ...good, generation: 0 }, 'generation: '],
    ['a broken epoch', { ...good, epoch: 1.5 }, 'epoch: '],
    ['no leader', { ...good, leader: '' }, 'leader: '],
    ['no id', { ...good, id: 5 }, 'id: '],
    ['no time', { ...good, at: 'now' }, 'at: '],
    ['a broken hash', { ...good, prev: 'abc' }, 'prev: '],
    ['no changes', { ...good, changes: {} }, 'changes: '],
    ['malformed commands', { ...good, done: {} }, 'done: '],
    ['malformed traces', { ...good, traces: {} }, 'traces: '],
    ['a trace without its span', { ...good, traces: [{ first: 0 }] }, 'traces.0.traceparent: '],
    ['a command without id', { ...good, done: [{ result: 1 }] }, 'done.0.id: '],
    ['a change that is none', { ...good, changes: [null] }, 'changes.0: not an object'],
    [
      'an object without id',
      { ...good, changes: [{ op: 'put', kind: 'task', object: {} }] },
      'object: an object without id',
    ],
    ['a deletion of nothing', { ...good, changes: [{ op: 'delete', kind: 'task' }] }, 'id: '],
    [
      'a patch of nothing',
      { ...good, changes: [{ op: 'patch', kind: 'task', id: 'a' }] },
      'fields: ',
    ],
  ])('%s', (_, body, message) => {
    const data = body === undefined ? Uint8Array.of(0xc1) : pack(body);
    expect(() => decodeEntry(data)).toThrow(LogEntryError);
    expect(() => decodeEntry(data)).toThrow(message);
  });
});

test.each([
  ['another version', { ...head, v: 2, changes: [] }, 'is of version 2, and this natswarm reads'],
  ['a kind', { ...head, v: 1, changes: [{ op: 'put', kind: 'x' }] }, 'of the kind "x"'],
  ['an operation', { ...head, v: 1, changes: [{ op: 'x', kind: 'task' }] }, 'not known here (x)'],
])(
  '%s that a newer natswarm writes is refused, and the text says what to install',
  (_, body, found) => {
    const data = pack(body);
    expect(() => decodeEntry(data)).toThrow(Incompatible);
    expect(() => decodeEntry(data)).toThrow(found);
    expect(() => decodeEntry(data)).toThrow('install a natswarm');
  },
);
