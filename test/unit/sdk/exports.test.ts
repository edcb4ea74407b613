// What programs import from `natswarm/sdk`: names, parameters and answers that there have been stay.

import { expect, test } from '@jest/globals';
import * as sdk from '../../../sdk/mod.ts';
import {
  type ActorEvent,
  type ActorView,
  type ChangeEvent,
  type EventOptions,
  type Listed,
  type RemoteActor,
  type RunOptions,
  Service,
  type ServiceEvent,
  type ServiceView,
  type Shown,
  Swarm,
} from '../../../sdk/mod.ts';
import type { TestSwarm } from '../../../sdk/testing.ts';
import { type AnyActorLogic, createActor } from 'xstate';

const values = ['Service', 'Swarm', 'SwarmError', 'isSettled', 'isStopped', 'serviceActor'];

test('JavaScript imports each value by its name', () => {
  expect(
    Object.keys(sdk)
      .filter((name) => values.includes(name))
      .toSorted(),
  ).toEqual(values);
});

test.each([
  [Swarm, 'actor ask close events list request run service stop'],
  [Service, 'get patch remove rollback scale follow logs'],
])('%p has all of its methods', (of, names) => {
  const missing = names.split(' ').filter((name) => !(name in of.prototype));
  expect(missing).toEqual([]);
});

/** Compiled only: `npm run check` fails where one of these does not hold any more. */
export async function program(machine: AnyActorLogic): Promise<void> {
  const swarm: Swarm = await Swarm.connect('dir');
  const listed: Listed = await swarm.list('task', { name: ['web'] });
  const shown: Shown | undefined = listed.items[0];
  const after: EventOptions = { after: listed.index, signal: new AbortController().signal };
  const events: AsyncGenerator<ChangeEvent, void> = swarm.events(after);
  const options: RunOptions<AnyActorLogic> = { input: () => shown, onFailure: () => undefined };
  await swarm.run('name', machine, options);
  const remote: RemoteActor = swarm.actor('program/name');
  const event: ActorEvent = { type: 'go', far: 1 };
  await remote.send(event);
  const view: ActorView = await remote.view();
  const views: AsyncGenerator<ActorView, void> = remote.follow();
  const order: ServiceEvent = { type: 'scale', replicas: 2 };
  const service: Service = new Service(swarm, 'web');
  const seen: AsyncGenerator<ServiceView, void> = service.follow();
  const done: Promise<void>[] = [service.scale(2), service.patch({}), service.rollback()];
  const { result, index }: { result: unknown; index: number } = await swarm.ask('node.list', {});
  const error = new sdk.SwarmError(
    'NotFound',
    `${typeof result} ${index} ${view.status} ${order.type}`,
  );
  await Promise.all([...done, swarm.stop(error.code), events.next(), views.next(), seen.next()]);
}

/** The same for what 60a07b41 added. */
export async function laterProgram(swarm: Swarm): Promise<readonly string[]> {
  const volume: sdk.Volume = new sdk.Volume(
    { request: (name, body) => swarm.request(name, body) },
    'data',
  );
  const backup: sdk.BackupOptions = {
    secret: 's',
    method: 'dump-tar',
    command: 'tar',
    keep: 'daily=7',
  };
  const restore: sdk.RestoreOptions = { node: 'n', source: 'v', snapshot: 'ab', overwrite: true };
  const settings: sdk.ProxyOptions = { email: 'a@b', constraints: ['node.role==manager'] as const };
  const proxy: sdk.HttpsProxy = swarm.proxy();
  const shown: sdk.LocalVolume = await swarm.volume('data').get();
  const { items } = await swarm.list('proxy');
  const domains = items as unknown as readonly sdk.ApiDomain[];
  const done: Promise<void>[] = [
    volume.move('n', { from: 'm', overwrite: false }),
    volume.restore(restore),
    volume.adopt('n'),
    volume.release({ node: 'n' }),
    volume.prune({ node: 'n' }),
    volume.cancel(),
    proxy.retry('example.org'),
    proxy.disable(),
    swarm.login('ghcr.io', 'ci', 'token'),
    swarm.logout('ghcr.io'),
  ];
  await Promise.all(done);
  return [
    await volume.backup(backup),
    await proxy.enable(settings),
    shown.Transfer?.To ?? '',
    ...shown.Copies.flatMap(({ Users }) => Users),
    ...domains.flatMap(({ Routes }) => Routes.map(({ Service }) => Service)),
  ];
}

/** The same for what 4b02f0cd added. */
export async function programWithReleases(swarm: Swarm): Promise<readonly unknown[]> {
  const stack: sdk.Stack = swarm.stack('shop');
  const spec: Record<string, unknown> = { Name: 'shop_web' };
  const deploy: sdk.DeployOptions = { services: [{ spec }], prune: true, author: 'ci' };
  const rollback: sdk.RollbackOptions = { detach: true };
  const release: sdk.ReleaseView = await stack.deploy(deploy);
  const history: sdk.StackHistory | undefined = await stack.history();
  const push: sdk.PushOptions = { nodes: ['n'], onProgress: ({ State }: sdk.NodePush) => State };
  const operation = 'service.scale' satisfies sdk.BusOperation;
  const request: sdk.RequestOf<typeof operation> = { id: 'web', replicas: 2 };
  const response: sdk.ResponseOf<typeof operation> = await swarm.call(operation, request);
  return [
    response,
    history?.Current,
    await stack.rollback(release.Number, rollback),
    await stack.diff(1, 2),
    await swarm.pushImage('app', push),
    await swarm.call('service.create', { spec, idempotencyKey: 'key' }),
    await swarm.volume('data').verify(),
    await swarm.volume('data').snapshots(),
  ];
}

/** The same for what 6a5cef79 added. */
export async function controller(
  testing: typeof TestSwarm,
  signal: AbortSignal,
): Promise<readonly unknown[]> {
  const options: sdk.ConnectOptions = { onWarning: () => undefined };
  const swarm = await Swarm.connect('dir', options);
  const state: sdk.ConnectionState = swarm.connection.state;
  const seen: unknown[] = [state.status];
  await swarm.consume(
    'tickets',
    { types: ['natswarm.task.failed'], stacks: ['shop'], after: 0, leaseMs: 3_000, signal },
    ({ id, data }, { attempt }: sdk.Delivery) => {
      seen.push(id, data.service.name, data.exitCode, attempt);
    },
  );
  const cluster = await testing.start({ nodes: 2 });
  return [
    await sdk.succeeded(createActor(sdk.nodeActor, { input: { swarm, name: 'n' } })),
    createActor(sdk.taskActor, { input: { swarm, id: 't' } }),
    createActor(sdk.releaseActor, { input: { swarm, id: 'r' } }),
    await swarm.call('service.status', { id: 'web' }, { signal }),
    await cluster.connect({ name: 'admin', allow: ['admin'] }),
    await cluster.failTask('web', 3),
  ];
}

/** A program that uses what 9b3a56a3 added. It must keep compiling. */
export async function jobRunner(swarm: Swarm, signal: AbortSignal): Promise<readonly unknown[]> {
  const options: sdk.JobOptions = {
    spec: { TaskTemplate: { ContainerSpec: { Image: 'report' } } },
    timeoutMs: 60_000,
    retainMs: 1_000,
    onLog: (line: sdk.LogLine) => line,
    signal,
  };
  const result: sdk.JobResult = await swarm.runJob('report', options);
  const outcome: sdk.JobOutcome = result.outcome;
  const input: sdk.JobInput = { swarm, name: 'report', ...options };
  const snapshot = swarm.restore(createActor(sdk.jobActor, { input }).getPersistedSnapshot());
  return [
    [outcome, result.cause, result.exitCode, result.logs, result.logsComplete],
    createActor(sdk.jobActor, { input, snapshot }),
    await swarm.call('service.wait', { id: 'report', waitMs: 100 }),
  ];
}
