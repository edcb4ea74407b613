import { expect, test } from '@jest/globals';
import type { ServiceSpec } from '../../../domain/model/spec.ts';
import { type RequestedSpec, hasRequestedChanges, withPatch } from '../../../sdk/requested-spec.ts';

const specWith = (Labels: object, task: object = {}): ServiceSpec =>
  ({
    Name: 'web',
    Labels,
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec: { Image: 'web:1' }, ...task },
  }) as unknown as ServiceSpec;
const askedBy = (...patches: readonly object[]): RequestedSpec =>
  patches.reduce<RequestedSpec>(withPatch, { patch: {} });
const idOf = async (name: string): Promise<string> => `id-of-${name}`;
const on = (...targets: readonly string[]) => ({ Networks: targets.map((Target) => ({ Target })) });
const mounting = (...targets: readonly string[]) => ({
  ContainerSpec: { Image: 'web:1', Mounts: targets.map((Target) => ({ Type: 'tmpfs', Target })) },
});
const routed = { 'natswarm.http.host': 'web.example' };

test.each([
  [true, specWith({ a: '2', other: 'x' }), [{ Labels: { a: '1' } }, { labels: { a: '2' } }]],
  [false, specWith({ a: 'x', b: '2' }), [{ Labels: { a: '1' } }, { Labels: { b: '2' } }]],
  [false, specWith({ a: 'back' }), [{ Labels: { a: null } }, { Labels: {} }]],
  [true, specWith({}, on('id-of-back')), [{ TaskTemplate: on('back') }]],
  [true, specWith({}, on('id-of-a', 'id-of-b')), [{ TaskTemplate: on('b', 'a') }]],
  [true, specWith({}, mounting('/a', '/b')), [{ TaskTemplate: mounting('/b', '/a') }]],
  [false, specWith({}, mounting('/a')), [{ TaskTemplate: mounting('/b', '/a') }]],
  [false, specWith({}, on('id-of-back', 'id-of-more')), [{ TaskTemplate: on('back') }]],
  [true, specWith(routed, on('id-of-back', 'id-of-proxy')), [{ TaskTemplate: on('back') }]],
  [false, specWith(routed, on('id-of-other', 'id-of-proxy')), [{ TaskTemplate: on('back') }]],
])('is %s for %j after %j', async (has, spec, patches) => {
  expect(await hasRequestedChanges(spec, askedBy(...patches), idOf)).toBe(has);
});

test('a field that was added after a rollback overwrites it', async () => {
  const asked = { restored: specWith({}), patch: {} };
  expect(await hasRequestedChanges(specWith({ other: 'x' }), asked, idOf)).toBe(true);
  expect(await hasRequestedChanges(specWith({}, { ForceUpdate: 1 }), asked, idOf)).toBe(false);
});

test('repeated changes take no more room, and removals are limited', () => {
  const repeated = Array.from({ length: 100 }, () => ({ Labels: { a: 'b' } }));
  expect(askedBy(...repeated)).toEqual(askedBy({ Labels: { a: 'b' } }));
  const removals = repeated.map((_, n) => ({ Labels: { [`${n}`.repeat(20_000)]: null } }));
  expect(() => askedBy(...removals)).toThrow('too many changes');
});
