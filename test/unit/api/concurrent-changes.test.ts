// Several managers' handlers against the leader's real decision, with seeded delays in between.

import { expect, test } from '@jest/globals';
import type { Deps } from '../../../api/call.ts';
import { serviceHandlers } from '../../../api/operations/service.ts';
import { Random } from '../../../simulation/random.ts';
import { World } from '../domain/interface/commands/helpers.ts';
import { body } from '../domain/spec/helpers.ts';

function swarmOf(
  seed: number,
  beforeCommand: (world: World, id: string) => void = () => undefined,
) {
  const world = new World();
  const id = world.create(body());
  const random = new Random(seed, 'delays');
  const delay = async (): Promise<void> => {
    for (let steps = random.int(0, 40); steps > 0; steps--) await Promise.resolve();
  };
  let commands = 0;
  const manager = (): Deps =>
    ({
      wallNow: () => commands * 10,
      swarm: {
        read: () => delay().then(() => world.store),
        async command(name: string, request: unknown) {
          await delay();
          commands += 1;
          beforeCommand(world, id);
          return world.run(name, request);
        },
      },
    }) as unknown as Deps;
  return { world, id, manager, commands: () => commands };
}

const patch = (deps: Deps, changes: object) =>
  serviceHandlers['service.patch']?.(deps, { id: 'web', patch: changes }, { by: 'test' }, 'bus');

test.each([1, 2, 3, 4, 5])(
  '32 patches and a scaling through three managers all apply, seed %i',
  async (seed) => {
    const { world, id, manager, commands } = swarmOf(seed);
    const managers = [manager(), manager(), manager()];
    const keys = Array.from({ length: 32 }, (_, n) => `label${n}`);
    await Promise.all([
      ...keys.map((key, n) => patch(managers[n % 3] as Deps, { Labels: { [key]: 'set' } })),
      serviceHandlers['service.scale']?.(manager(), { id, replicas: 7 }, { by: 'test' }, 'bus'),
    ]);
    const { Labels, Mode } = world.service(id).spec;
    expect(Object.keys(Labels).sort()).toEqual(keys.sort());
    expect(Mode.Replicated?.Replicas).toBe(7);
    // each success defeats at most one retry of each other manager
    expect(commands()).toBeLessThanOrEqual(33 + 33 * 4);
  },
);

test('a change that is always overtaken ends with an error that clients retry', async () => {
  const { manager } = swarmOf(1, (world, id) => world.update(id, body()));
  await expect(patch(manager(), {})).rejects.toMatchObject({
    code: 'Unavailable',
    reason: 'too-fast',
  });
});

test('an invalid patch is not retried', async () => {
  const { manager, commands } = swarmOf(1);
  await expect(patch(manager(), { Name: 'other' })).rejects.toMatchObject({
    code: 'Unimplemented',
  });
  expect(commands()).toBe(1);
});
