// The reuse of image inspections, with a real engine. The clock stands still unless a test moves it, so only the engine's events decide.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { type EngineCall, EngineClient } from '../../engine/engine-client.ts';
import { ImageInspections, inspectionsMax, reusedMs } from '../../engine/image-inspections.ts';
import {
  type Engine,
  loadImages,
  run,
  SLEEP,
  startEngine,
  stores,
  until,
  WEB_1,
  WEB_2,
} from '../support/engine.ts';
import { range } from '../support/tier.ts';

describe.each(Object.entries(stores))('with the %s store', (_, flag) => {
  let engine: Engine;
  let client: EngineClient;
  beforeAll(async () => {
    engine = await startEngine({ name: 'inspections', extraArgs: [flag] });
    client = new EngineClient(engine.socket);
    await loadImages(engine);
  });
  afterAll(async () => {
    client?.close();
    await engine?.stop();
  });

  /** @param firstResponse replaces the engine's response to the first inspection */
  function subject(firstResponse?: () => Promise<never>) {
    const state = { now: 0, inspections: 0 };
    const send = (call: EngineCall): Promise<unknown> => {
      if (!call.path.startsWith('/images/')) return client.send(call);
      state.inspections += 1;
      return (state.inspections === 1 && firstResponse?.()) || client.send(call);
    };
    const images = new ImageInspections({ send }, { now: () => state.now });
    return { state, idOf: async (name: string) => (await images.inspect(name))?.Id };
  }
  const realId = (name: string): Promise<string> =>
    engine.mustDocker('image', 'inspect', '--format={{.Id}}', name);
  const tag = (image: string, repo: string): Promise<unknown> =>
    client.send({ method: 'POST', path: `/images/${image}/tag`, query: { repo } });

  test('an unchanged image is inspected once, also while containers run, and again after a time', async () => {
    const { state, idOf } = subject();
    const id = await realId(SLEEP);
    expect(await idOf(SLEEP)).toBe(id);
    await engine.mustDocker('run', '--rm', SLEEP, 'true');
    expect(await idOf(SLEEP)).toBe(id);
    expect(state.inspections).toBe(1);
    state.now = reusedMs;
    expect(await idOf(SLEEP)).toBe(id);
    expect(state.inspections).toBe(2);
  });

  test('concurrent calls share one inspection, also after a change', async () => {
    const { state, idOf } = subject();
    for (const image of [WEB_1, WEB_2]) {
      await tag(image, 'shared');
      // The list of events starts at a whole millisecond, so the tag must be older than that.
      const id = await realId(image);
      const ids = await Promise.all(range(0, 20).map(() => idOf('shared')));
      expect(new Set(ids)).toEqual(new Set([id]));
    }
    expect(state.inspections).toBe(2);
  });

  test('an inspection that hangs does not block later calls', async () => {
    const { state, idOf } = subject(() => new Promise(() => undefined));
    void idOf(SLEEP);
    await until(() => state.inspections === 1, 5_000, 'the first inspection');
    state.now = reusedMs;
    expect(await idOf(SLEEP)).toBe(await realId(SLEEP));
  });

  test('a failed inspection is not reused', async () => {
    const { idOf } = subject(() => Promise.reject(new Error('connection reset')));
    await expect(idOf(SLEEP)).rejects.toThrow('connection reset');
    expect(await idOf(SLEEP)).toBe(await realId(SLEEP));
  });

  test('a new, a moved and a removed tag are seen by the very next call', async () => {
    const { idOf } = subject();
    const ids = { [WEB_1]: await realId(WEB_1), [WEB_2]: await realId(WEB_2) };
    expect(await idOf('app')).toBeUndefined();
    for (const _round of range(0, 15))
      for (const image of [WEB_1, WEB_2] as const) {
        await tag(image, 'app');
        expect(await idOf('app')).toBe(ids[image]);
      }
    await client.send({ method: 'DELETE', path: '/images/app' });
    expect(await idOf('app')).toBeUndefined();
  });

  test('each build with BuildKit is seen', async () => {
    const { idOf } = subject();
    const dir = join(engine.dir, 'context');
    mkdirSync(dir);
    const env = { DOCKER_HOST: `unix://${engine.socket}`, DOCKER_CONFIG: join(engine.dir, 'cli') };
    // The last build has the first one's content, so it only moves the tag.
    for (const version of [1, 2, 1]) {
      writeFileSync(join(dir, 'Dockerfile'), `FROM ${SLEEP}\nLABEL version=${version}\n`);
      const command = ['docker-buildx', 'build', '--provenance=false', '--tag=built', dir];
      expect(await run(command, { env })).toMatchObject({ code: 0 });
      expect(await idOf('built')).toBe(await realId('built'));
    }
  });

  test('a change is seen after other events have pushed it out of the engine’s list', async () => {
    const { idOf } = subject();
    expect(await idOf('late')).toBeUndefined();
    await tag(WEB_1, 'late');
    for (const n of range(0, 260))
      await client.send({ method: 'POST', path: '/volumes/create', body: { Name: `v${n}` } });
    expect(await idOf('late')).toBe(await realId(WEB_1));
  });

  test('only the names that were used last are remembered', async () => {
    const { state, idOf } = subject();
    for (const n of [...range(0, inspectionsMax + 1), inspectionsMax]) await idOf(`absent-${n}`);
    expect(state.inspections).toBe(inspectionsMax + 1);
    await idOf('absent-0');
    expect(state.inspections).toBe(inspectionsMax + 2);
  });
});
