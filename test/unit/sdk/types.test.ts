// The SDK's types. Most of this file is only compiled: `npm run check` fails where a line no longer holds.

import { expect, test } from '@jest/globals';
import type Docker from 'dockerode';
import { eventTypes } from '../../../domain/events/schemas.ts';
import type {
  ChangeEvent,
  EventOptions,
  Listed,
  Service,
  ServiceObject,
  ServiceSpec,
  Shown,
  Swarm,
  SwarmEvent,
  TaskObject,
} from '../../../sdk/mod.ts';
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

/** What programs wrote while specs and data had no types. */
export async function released(
  swarm: Swarm,
  given: readonly [object, Record<string, unknown>, Docker.ServiceSpec],
  options: EventOptions,
): Promise<readonly unknown[]> {
  const [object, record, ofDockerode] = given;
  const web = swarm.service('web');
  await Promise.all([web.patch(object), web.patch(record), web.patch(ofDockerode)]);
  await web.patch({ TaskTemplate: record, Mode: object });
  await swarm.call('service.create', { spec: object });
  await swarm.stack('shop').deploy({ services: [{ spec: object }], secrets: [record] });
  const service = await web.get();
  const shown: readonly Shown[] = [service, ...(await swarm.list('node')).items];
  const found: unknown[] = [
    shown,
    service['Later'],
    service['Spec'] as { TaskTemplate: { ContainerSpec: { Env: string[] } } },
    service['Spec'] as Record<string, unknown>,
    (await swarm.list('task')).items.map((task) => task['Status'] as { State: 'running' }),
  ];
  for await (const event of swarm.events(options)) {
    const copy: ChangeEvent = { ...event, type: `copy of ${event.type}` };
    const { data } = event;
    found.push(copy, data['service'], data['service'] as { name: string }, data as { id: string });
  }
  return found;
}

type OwnTask = { ID: string; NodeID: string; Status: { State: 'running' | 'failed' } };
type OwnService = { ID: string; Spec: { Name: string; Labels: Record<string, string> } };

export async function releasedCasts(swarm: Swarm): Promise<readonly unknown[]> {
  const { items } = await swarm.list('task');
  return [
    items as OwnTask[],
    items as readonly OwnTask[],
    items as { ID: string; Later: number }[],
    items[0] as OwnTask,
    items.filter(({ ID }) => ID !== '') as OwnTask[],
    (await swarm.list('task', {}, ['Status'])).items as OwnTask[],
    (await swarm.call('task.list', {})) as OwnTask[],
    (await swarm.list('service')).items as OwnService[],
    (await swarm.service('web').get()) as OwnService,
  ];
}

export function releasedFakes(
  listed: Listed,
  event: ChangeEvent,
  seen: object[],
): readonly [Pick<Swarm, 'list' | 'events'>, Pick<Swarm, 'list'>, Pick<Service, 'get' | 'patch'>] {
  return [
    {
      list: (kind) =>
        Promise.resolve({ items: [{ ID: kind, Status: { State: 'new' } }], index: 1 }),
      async *events(options) {
        yield await Promise.resolve({ ...event, id: String(options?.after) });
      },
    },
    { list: () => Promise.resolve(listed) },
    {
      get: () => Promise.resolve({ ID: 's1', Spec: { Name: 'web' } }),
      patch: (patch) => Promise.resolve(void seen.push(patch)),
    },
  ];
}

export async function releasedUnknowns(
  swarm: Swarm,
  value: unknown,
  record: Record<string, unknown>,
): Promise<void> {
  const web = swarm.service('web');
  await web.patch({ Labels: { a: value, b: null }, Mode: value });
  await web.patch({ Labels: record, TaskTemplate: record });
  await web.patch({ TaskTemplate: { ContainerSpec: { Image: value, Env: ['A=1', value] } } });
  await web.patch({
    EndpointSpec: { Ports: [{ TargetPort: value, Protocol: 'tcp' }, { TargetPort: 1 }] },
  });
  await swarm.call('service.patch', { id: 'web', patch: { Labels: { a: value } } });
  await swarm.call('service.create', { spec: { Name: value }, idempotencyKey: 'a' });
  await swarm.stack('shop').deploy({ services: [{ spec: { Name: value } }], detach: true });
  // @ts-expect-error: a spec is still required
  await swarm.stack('shop').deploy({ services: [{}] });
  // @ts-expect-error: the other fields are still checked
  await web.patch({ Name: value, TaskTemplate: { ContainerSpec: { Image: 5 } } });
  // @ts-expect-error: the same
  await swarm.call('service.create', { spec: { Name: 5, Mode: value } });
  // @ts-expect-error: no such field
  await web.patch({ Name: value, Lables: value });
  // @ts-expect-error: a name is a string
  await web.patch({ Name: {} });
  // @ts-expect-error: the same
  await web.patch({ Name: [value] });
  // @ts-expect-error: only specs may have unknown values
  await swarm.call('service.get', { id: value });
}

/** What programs wrote once specs and objects had types. */
export async function releasedWithTypes(
  swarm: Swarm,
  task: TaskObject,
  seen: ServiceSpec[],
  derived: [
    Awaited<ReturnType<Service['get']>>,
    Parameters<Service['patch']>[0],
    ReturnType<Swarm['events']>,
  ],
): Promise<readonly unknown[]> {
  const { items } = await swarm.list<'task'>('task');
  const fake: Pick<Service, 'patch'> = {
    patch: (patch) => Promise.resolve(void seen.push(patch, { Name: patch.Name })),
  };
  return [
    fake,
    derived satisfies [ServiceObject, ServiceSpec, AsyncGenerator<SwarmEvent>],
    { items: [task] as const, index: 1 } satisfies Listed<TaskObject>,
    items.includes(task),
    items.concat(task),
    items.reduce((sum, { Slot = 0 }) => sum + Slot, 0),
    items.find(({ Slot }) => Slot === 1)?.Status.State,
    items.flatMap(({ Status }) => [Status.State]),
    swarm.events<'natswarm.task.*'>(),
    swarm.call<'service.get'>('service.get', { id: 'web' }),
  ];
}
