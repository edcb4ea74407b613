import { expect, test } from '@jest/globals';
import { imageRequestFrom } from '../../../../../bus/image-bodies.ts';
import {
  decisiveLookup,
  isMovingTag,
  isRegistryTag,
  type Lookup,
  resolutionOf,
  wasResolutionAttempted,
} from '../../../../../domain/orchestration/images/unresolved-tag.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { ServiceSpec } from '../../../../../domain/model/spec.ts';
import { releaseOperations } from '../../../../../domain/interface/operations/release.ts';
import { readRequest } from '../../../../../domain/interface/operations/request.ts';
import { shortImageName } from '../../../../../domain/spec/image.ts';
import { convertServiceSpec } from '../../../../../domain/spec/service.ts';
import type { View } from '../../../../../domain/store/view.ts';

const digest = `sha256:${'a'.repeat(64)}`;
const specOf = (Image: string, named = Image): ServiceSpec =>
  convertServiceSpec(
    { Labels: { 'com.docker.stack.image': named }, TaskTemplate: { ContainerSpec: { Image } } },
    { apiVersion: '1.51', newName: () => 'web' },
  );
const pinned = specOf(`app:1@${digest}`, 'app:1');

test.each([
  ['always', 'app:1', true],
  ['changed', 'app:2', true],
  ['changed', 'app:1', false],
  ['never', 'app:2', false],
  [undefined, 'app:1', false],
  [['always'], 'app:1', false],
])('with ResolveImage %j, the client has looked up %s: %s', (ResolveImage, image, expected) => {
  expect(wasResolutionAttempted({ ...specOf(image), ResolveImage }, pinned)).toBe(expected);
});

test.each([
  ['a pinned tag', 'app:1', [], true],
  ['its full name', 'docker.io/library/app:1', [], true],
  ['its copy in the containerd store', 'app:1', [digest], true],
  ['a local build', 'app:1', [`sha256:${'b'.repeat(64)}`], false],
  ['a tag that was never pinned', 'app:2', [], false],
])('only a registry’s tag is looked up again: %s', (_, tag, ids, expected) => {
  const list = (kind: string): object[] => (kind === 'service' ? [{ spec: pinned }] : []);
  const builds = ids.map((id) => ({ id, key: '', platform: 'linux/amd64' }));
  expect(isRegistryTag({ list } as Pick<View, 'list'>, tag, builds)).toBe(expected);
});

test.each([
  ['refused', 'refused', 'refused'],
  ['unavailable', 'refused', 'unavailable'],
  ['refused', 'unavailable', 'unavailable'],
  ['missing', 'refused', 'missing'],
] as const)('lookups that are %s and %s count as %s', (first, second, outcome) => {
  expect(decisiveLookup([{ outcome: first }, { outcome: second }])).toEqual({ outcome });
});

test('a deleted tag outweighs one that is only hidden from another credential', () => {
  const deleted = { outcome: 'missing', isDeleted: true } as const;
  expect(decisiveLookup([{ outcome: 'missing' }, deleted])).toBe(deleted);
});

test('a service keeps the digest of its deleted tag, unless an expired login may hide the tag', () => {
  const spec = specOf('app:1');
  expect(resolutionOf(spec, pinned, { outcome: 'missing', isDeleted: true })).toEqual({
    spec: pinned,
    warning: expect.stringContaining('app:1'),
  });
  const { imageError } = resolutionOf(spec, pinned, { outcome: 'missing', isDeleted: false });
  expect(imageError).toContain('registry login docker.io');
});

test('a service never keeps the digest of another tag, and gets no advice to keep it', () => {
  const spec = specOf('app:2');
  expect(resolutionOf(spec, pinned, { outcome: 'unavailable' })).toEqual({ spec });
  expect(resolutionOf(spec, pinned, { outcome: 'missing', isDeleted: true })).toEqual({ spec });
  const { imageError } = resolutionOf(spec, pinned, { outcome: 'refused' });
  expect(imageError).toContain('registry login docker.io');
  expect(imageError).not.toContain('--resolve-image');
});

test.each([
  ['acme/app', 1, true],
  ['acme/app:latest', 1, true],
  ['registry1.example:5000/app2', 1, true],
  ['registry1.example:5000/app2:main', 1, true],
  ['acme/db:16.4', 1, false],
  ['acme/app:sha-1f3a', 1, false],
  ['acme/app:v2', 2, true],
  ['redis:latest', 2, false],
  ['docker.io/library/redis', 1, false],
])('whether %s moves, if it was pinned to %i digests', (tag, count, moves) => {
  const services = ['a', 'b'].slice(0, count).map((digit) => ({
    spec: specOf(`${shortImageName(tag)}@sha256:${digit.repeat(64)}`),
  }));
  const view = { list: (kind: string) => (kind === 'service' ? services : []) } as unknown as View;
  expect(isMovingTag(view, tag)).toBe(moves);
});

test('only a moving tag whose registry is unavailable is reported as unresolved', () => {
  const tagAfter = (lookup: Lookup, isMoving: boolean): string | undefined =>
    resolutionOf(specOf('app:1'), pinned, lookup, isMoving).unresolvedTag;
  expect(tagAfter({ outcome: 'unavailable' }, true)).toBe('app:1');
  expect(tagAfter({ outcome: 'unavailable' }, false)).toBeUndefined();
  expect(tagAfter({ outcome: 'missing', isDeleted: true }, true)).toBeUndefined();
});

test.each(['imageError', 'unresolvedTag'])('a client cannot submit the field %s', (field) => {
  const request = { id: 'shop', services: [{ spec: {}, [field]: 'forged' }] };
  const definition = releaseOperations['release.submit'];
  expect(() => readRequest('release.submit', definition, 'http', request)).toThrow('services');
});

test('a node inspects a bounded number of references', () => {
  const only = Array.from({ length: limits.imagesListedMax + 1 }, () => 'app:1');
  expect(imageRequestFrom({ list: 1, only })).toEqual({ list: 1, only: only.slice(1) });
  expect(imageRequestFrom({ list: 1, only: 'app:1' })).toBeUndefined();
});
