import { expect, test } from '@jest/globals';
import {
  type ImageSource,
  type InspectedImage,
  mayBeOfRegistry,
  fingerprint,
  isShareable,
  newestImagePerPlatform,
  sourcesOfBestImage,
} from '../../../../../domain/orchestration/images/offer.ts';

const Id = 'sha256:1';
const image: InspectedImage = {
  Id,
  Created: '2026-01-01T00:00:00.5Z',
  Architecture: 'amd64',
  Os: 'linux',
  Size: 1,
  RootFS: { Layers: ['sha256:a'] },
  Config: { Env: ['A=1'], Labels: { a: '1', b: '2' }, User: '' },
};

test.each<[string, readonly string[] | null, boolean]>([
  ['was built or loaded, in the classic store', [], true],
  ['was built, in an engine that sends null', null, true],
  ['is in the containerd store', [`app@${Id}`], true],
  ['was pulled or pushed, in the classic store', ['app@sha256:2'], false],
  ['has a digest of a registry besides its own', [`app@${Id}`, 'app@sha256:2'], false],
])('an image that %s: %j, given: %s', (_, RepoDigests, given) => {
  expect(isShareable({ ...image, RepoDigests })).toBe(given);
});

test('an exported image names the registries that have it; other nodes are none', () => {
  const from = (host: string): boolean =>
    mayBeOfRegistry({ [`containerd.io/distribution.source.${host}`]: 'x', other: '' });
  expect(['docker.io', '127.0.0.10', '127.0.0.1'].map(from)).toEqual([true, true, false]);
  expect(mayBeOfRegistry({})).toBe(false);
});

test('equal images are alike in every store, others are not', () => {
  const same = {
    ...image,
    Id: 'sha256:2',
    Created: '2026-01-01T00:00:00.500Z',
    Config: { Labels: { b: '2', a: '1' }, Env: ['A=1'], Cmd: null },
  };
  expect(fingerprint(same)).toBe(fingerprint(image));
  expect(fingerprint({ ...image, Config: { Env: ['A=2'] } })).not.toBe(fingerprint(image));
  expect(fingerprint({ ...image, RootFS: { Layers: ['sha256:b'] } })).not.toBe(fingerprint(image));
});

const source = (nodeId: string, fields: Partial<ImageSource> = {}): ImageSource => ({
  id: Id,
  key: 'k1',
  platform: { architecture: 'amd64', os: 'linux' },
  createdAt: 1,
  port: 1,
  ticket: '',
  nodeId,
  name: nodeId,
  addr: '',
  ...fields,
});

test('the newest image of the name for the platform is meant; nodes that have all of it come first', () => {
  const arm = { architecture: 'arm64', os: 'linux' };
  const all = [
    source('old'),
    source('part', { key: 'k2', createdAt: 2, isPart: true }),
    source('whole', { key: 'k2', createdAt: 2 }),
    source('other', { key: 'k3', createdAt: 3, platform: arm }),
  ];
  const names = (architecture: string): readonly string[] =>
    sourcesOfBestImage(all, { architecture, os: 'linux' }).map(({ nodeId }) => nodeId);
  expect(names('x86_64')).toEqual(['whole', 'part']);
  expect(names('aarch64')).toEqual(['other']);
  expect(names('s390x')).toEqual([]);
  const meant = newestImagePerPlatform(all);
  expect(meant).toMatchObject([
    { platform: 'linux/amd64', key: 'k2' },
    { platform: 'linux/arm64', key: 'k3' },
  ]);
  // somebody has built another one since
  const later = [source('new', { key: 'k4', createdAt: 4 }), ...all];
  expect(sourcesOfBestImage(later, undefined, meant.slice(0, 1)).map(({ key }) => key)).toEqual([
    'k2',
    'k2',
  ]);
});
