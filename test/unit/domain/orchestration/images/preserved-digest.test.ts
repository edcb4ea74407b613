import { expect, test } from '@jest/globals';
import { withPreservedDigest } from '../../../../../domain/orchestration/images/preserved-digest.ts';

const Placement = { Platforms: [{ OS: 'linux' }] };
const specOf = (Image: unknown, more: object = {}, named = 'app:1'): object => ({
  Labels: { 'com.docker.stack.image': named },
  TaskTemplate: { ContainerSpec: { Image }, ...more },
});
const pinned = specOf('app:1@sha256:aa', { Placement });

test('a stack service keeps its digest and platforms after a failed lookup', () => {
  expect(withPreservedDigest(specOf('app:1'), pinned)?.spec).toEqual(pinned);
});

test.each<[string, unknown, unknown]>([
  ['a new digest', specOf('app:1@sha256:bb'), pinned],
  ['another tag', specOf('app:2', {}, 'app:2'), pinned],
  [
    'a digest removed from the file',
    specOf('app:1'),
    specOf('app:1@sha256:aa', {}, 'app:1@sha256:aa'),
  ],
  ['a service that was updated to another tag', specOf('app:1'), specOf('app:10@sha256:aa')],
  ['an edit of the present spec', specOf('app:1', { Placement }), pinned],
  ['a forced update', specOf('app:1', { ForceUpdate: 1 }), pinned],
  ['a service outside stacks', { ...specOf('app:1'), Labels: {} }, { ...pinned, Labels: {} }],
  ['a new service', specOf('app:1'), undefined],
  ['a malformed spec', specOf(7), pinned],
])('%s is applied as it was sent', (_, spec, before) => {
  expect(withPreservedDigest(spec, before)).toBeUndefined();
});
