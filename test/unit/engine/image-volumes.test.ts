import { expect, test } from '@jest/globals';
import { limits } from '../../../domain/common/limits.ts';
import { dockerOver } from '../../../engine/engine-client.ts';
import { ImageVolumes } from '../../../engine/image-volumes.ts';
import { reply } from './builders.ts';

function harness() {
  const engine = { inspections: 0, hasImage: true };
  const docker = dockerOver(async () => {
    engine.inspections += 1;
    if (!engine.hasImage) throw reply(404, 'No such image');
    return { Config: { Volumes: { '/data/': {} } } };
  });
  return { engine, volumes: new ImageVolumes(docker) };
}

test.each([
  ['app@sha256:1', 1],
  ['app:latest', 2],
])('%s is inspected %i times for two batches of tasks', async (image, inspections) => {
  const { engine, volumes } = harness();
  const batch = () => Promise.all([volumes.pathsOf(image), volumes.pathsOf(image)]);
  expect([...(await batch()), ...(await batch())]).toEqual(Array(4).fill(['/data']));
  expect(engine.inspections).toBe(inspections);
});

test('a missing image is inspected again', async () => {
  const { engine, volumes } = harness();
  engine.hasImage = false;
  await expect(volumes.pathsOf('app@sha256:1')).rejects.toThrow('No such image');
  engine.hasImage = true;
  expect(await volumes.pathsOf('app@sha256:1')).toEqual(['/data']);
});

test('the cache drops its oldest image', async () => {
  const { engine, volumes } = harness();
  for (let i = 0; i <= limits.pullsRememberedMax; i += 1) await volumes.pathsOf(`app@sha256:${i}`);
  await volumes.pathsOf('app@sha256:0');
  expect(engine.inspections).toBe(limits.pullsRememberedMax + 2);
});
