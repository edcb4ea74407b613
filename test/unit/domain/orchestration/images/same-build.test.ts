import { expect, test } from '@jest/globals';
import { areEqualBuilds } from '../../../../../compose/translate/equal-builds.ts';
import { isSameBuild } from '../../../../../domain/orchestration/images/same-build.ts';

const image = {
  Id: 'sha256:1',
  Architecture: 'amd64',
  Os: 'linux',
  RootFS: { Layers: ['a', 'b'] },
  Config: { Env: ['A=1'], Healthcheck: { Test: ['CMD', 'true'] } },
};

test.each<[string, object, boolean]>([
  ['their IDs', { Id: 'sha256:2' }, true],
  ['a layer', { RootFS: { Layers: ['a', 'c'] } }, false],
  ['their architecture', { Architecture: 'arm64' }, false],
  ['a health check', { Config: { ...image.Config, Healthcheck: { Test: ['NONE'] } } }, false],
  ['a stop signal', { Config: { ...image.Config, StopSignal: 'SIGINT' } }, false],
  ['a label', { Config: { ...image.Config, Labels: { a: 'b' } } }, false],
  [
    'the project’s label',
    { Config: { ...image.Config, Labels: { 'com.docker.compose.project': 'a' } } },
    true,
  ],
  ['a volume', { Config: { ...image.Config, Volumes: { '/data': {} } } }, false],
])('builds that differ in %s, %j, are the same: %s', (_, change, isSame) => {
  expect(isSameBuild([image], [{ ...image, ...change }])).toBe(isSame);
});

test('images that the engine does not show are not the same', () => {
  expect(isSameBuild([], [])).toBe(false);
});

test.each([
  ['equal on both platforms', true, 'b', true],
  ['different on the other platform', true, 'c', false],
  ['unknown on the other platform, as with Engine 28.0', false, 'b', false],
])('builds for two platforms that are %s', async (_, showsPlatforms, layer, isSame) => {
  const Manifests = ['amd64', 'arm64'].map((architecture) => ({
    ImageData: { Platform: { architecture } },
  }));
  const get = async <T>(path: string): Promise<T> => {
    const RootFS = { Layers: [path.includes('/new/') ? layer : 'b'] };
    const isOther = showsPlatforms && path.includes('arm64');
    return (isOther ? { ...image, Architecture: 'arm64', RootFS } : { ...image, Manifests }) as T;
  };
  expect(await areEqualBuilds({ get }, 'old', 'new')).toBe(isSame);
});
