import { expect, test } from '@jest/globals';
import { withNodeFields } from '../../../../../domain/orchestration/sessions/node-fields.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { rollbackSpecOf } from '../../../../../domain/orchestration/planners/gates.ts';
import { taskDraft, World } from '../../interface/commands/helpers.ts';
import { body } from '../../spec/helpers.ts';

const anonymous = btoa('{"serveraddress":"a.example"}');

/** A service that was created with the first image and credential, and updated with the others. */
function after(steps: readonly string[], Labels = {}) {
  const world = new World();
  const [first = '', ...updates] = steps;
  const parts = (step: string) => {
    const [Image, registryAuth] = step.split(' ');
    return [body({ Image }, {}, { Labels }), { registryAuth }] as const;
  };
  const id = world.create(...parts(first));
  const created = world.service(id).spec.TaskTemplate;
  for (const step of updates)
    if (step === 'rollback')
      world.run('service.update', {
        id,
        version: world.service(id).meta.version,
        spec: world.service(id).spec,
        rollback: 'previous',
      });
    else world.update(id, ...parts(step));
  return { world, service: world.service(id), created };
}

test.each([
  [['a.example/x:1 old', 'a.example/y:2'], 'old'],
  [['x:1 old', 'index.docker.io/shop/x:2'], 'old'],
  [['a.example/x:1 old', 'b.example/x:1'], undefined],
  [['a.example/x:1 old', 'a.example:444/x:1'], undefined],
  [['a.example/x:1 old', 'x:1'], undefined],
  [['a.example/x:1 old', 'a.example/x:2 new', 'rollback'], 'new'],
  [['a.example/x:1 old', 'a.example/x:2 new', 'rollback', 'rollback'], 'new'],
  [['a.example/x:1', 'a.example/x:2 new', 'rollback'], 'new'],
  [['a.example/x:1 old', `a.example/x:2 ${anonymous}`, 'rollback'], 'old'],
  [['a.example/x:1 old', 'b.example/x:1 other', 'rollback'], 'old'],
  [['a.example/x:1', 'b.example/x:1 other', 'rollback'], undefined],
  [['a.example/x:1 old', 'b.example/x:1 other', 'a.example/x:1'], 'old'],
])('after %j the credential is %s', (steps, auth) => {
  const { spec } = after(steps).service;
  expect(spec.TaskTemplate.ContainerSpec.PullOptions?.RegistryAuth).toBe(auth);
});

test('the last release that passed its gates keeps the newest credential for its registry', () => {
  const steps = ['a.example/x:1 old', 'a.example/x:2 new', 'b.example/x:3 other'];
  const { service } = after(steps, { 'natswarm.update.canary': '1' });
  expect(rollbackSpecOf(service)?.TaskTemplate.ContainerSpec).toMatchObject({
    Image: 'a.example/x:1',
    PullOptions: { RegistryAuth: 'new' },
  });
});

test.each([
  [['a.example/x:2 new'], 'new'],
  [['a.example/x:2 new', 'b.example/x:1 other'], 'new'],
  [['b.example/x:1 other'], undefined],
  [['a.example/x:2'], undefined],
])('after %j, a task of the first spec gets the newer credential %s', (updates, auth) => {
  const { world, service, created } = after(['a.example/x:1 old', ...updates]);
  const status = { state: 'assigned', at: 0, message: '' } as const;
  const task = taskDraft('t', { serviceId: service.id, spec: created, status });
  expect(withNodeFields(world.store, task as Task).serviceAuth).toBe(auth);
});
