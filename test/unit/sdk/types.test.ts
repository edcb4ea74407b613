// The SDK's types. Most of this file is only compiled: `npm run check` fails where a line no longer holds.

import { expect, test } from '@jest/globals';
import { eventTypes } from '../../../domain/interface/events/schemas.ts';
import type { Swarm } from '../../../sdk/mod.ts';
import type { EventType } from '../../../sdk/types.ts';

test('the event types are known at run time as well', () => {
  const types: readonly EventType[] = ['natswarm.task.lost', 'natswarm.release.rolled-back'];
  expect(eventTypes).toEqual(expect.arrayContaining([...types]));
});

export async function specs(swarm: Swarm): Promise<void> {
  const web = swarm.service('web');
  await web.patch({ TaskTemplate: { ContainerSpec: { Image: 'a' } }, Labels: { old: null } });
  const wrong = { TaskTemplate: { ContainerSpec: { Image: 5 } } };
  // @ts-expect-error: an image is a string
  await web.patch(wrong);
  // @ts-expect-error: the same
  await swarm.call('service.create', { spec: wrong });
  // @ts-expect-error: the same
  await swarm.stack('shop').deploy({ services: [{ spec: wrong }] });
  // @ts-expect-error: no such field
  await web.patch({ EndpointSpec: { Ports: [{ Target: 80 }] } });
  // @ts-expect-error: the same
  await web.patch({ TaskTemplate: { ContainerSpec: { Imgae: 'a' } } });
}

export async function objects(swarm: Swarm): Promise<readonly (string | number | undefined)[]> {
  const { Spec, Version, UpdateStatus, ServiceStatus } = await swarm.service('web').get();
  await swarm.call('service.update', { id: 'web', version: Version.Index, spec: Spec });
  const [task] = (await swarm.list('task')).items;
  const node = await swarm.call('node.get', { id: 'n1' });
  await swarm.call('node.update', { id: 'n1', version: 1, spec: { ...node.Spec, Role: 'worker' } });
  const [partial] = (await swarm.list('task', {}, ['Status'])).items;
  return [
    Spec.TaskTemplate.ContainerSpec?.Image,
    Spec.Mode.Replicated?.Replicas,
    UpdateStatus?.State,
    ServiceStatus?.RunningTasks,
    task?.Status.ContainerStatus?.ExitCode,
    node.Description.Hostname,
    node.Description.Resources.MemoryBytes,
    node.Status.State,
    partial?.Status?.State,
    // @ts-expect-error: it may not be among the fields
    partial?.Spec.ForceUpdate,
    // @ts-expect-error: no such field
    task?.Status.Stat,
  ];
}

export async function events(swarm: Swarm, use: (text: string, n?: number) => void): Promise<void> {
  for await (const { type, data } of swarm.events()) {
    if (type === 'natswarm.task.failed') use(data.service.name, data.exitCode);
    if (type === 'natswarm.node.down') use(data.hostname);
    if (type === 'natswarm.gap') use(type);
    // @ts-expect-error: no such type
    if (type === 'natswarm.task.faild') use(type);
  }
  for await (const { data } of swarm.events({ types: ['natswarm.task.failed'] }))
    use(data.service.name, data.exitCode);
  await swarm.consume('tickets', { types: ['natswarm.task.failed'] }, ({ data }) =>
    use(data.service.name, data.exitCode),
  );
  // @ts-expect-error: no such type
  swarm.events({ types: ['natswarm.task.faild'] });
  // @ts-expect-error: the same
  await swarm.consume('tickets', { types: ['natswarm.task.faild'] }, () => undefined);
}
