import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { createMachine } from 'xstate';
import { type ChangeEvent, type Swarm, SwarmError } from '../../sdk/mod.ts';
import { until } from '../support/engine.ts';
import { type JobHarness, jobContract } from './sdk-jobs.ts';

/** A swarm of a manager and a worker. */
export interface SwarmHarness extends JobHarness {
  /** Of containers that run until they are stopped, or `failTask` ends them. */
  readonly container: { readonly Image: string; readonly Command?: readonly string[] };
  /** Containers of this image do not start. */
  readonly brokenImage: string;
  connect(
    name: string,
    allow: readonly string[],
    onWarning: (text: string) => void,
  ): Promise<Swarm>;
  /** Makes a running task of the service exit, and resolves with its ID when the swarm has recorded that. */
  failTask(service: string, exitCode: number): Promise<string>;
  loseWorker(): Promise<void>;
  close(): Promise<void>;
}

interface Task {
  readonly ID: string;
  readonly NodeID: string;
  readonly Status: { readonly State: string };
}

const failures = { types: ['natswarm.task.failed'] } as const;
const waitMs = 15_000;
const fieldsOf = ({ data }: Pick<ChangeEvent, 'data'>) => data as Readonly<Record<string, unknown>>;

const codeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => 'no error',
    (error: unknown) => (error instanceof SwarmError ? error.code : error),
  );

/** What programs may rely on in a real swarm and in the testing one. The last test loses the worker. */
export function sdkContract(title: string, start: () => Promise<SwarmHarness>): void {
  let harness: SwarmHarness;
  let admin: Swarm;
  const opened: Swarm[] = [];
  const warnings: string[] = [];

  async function connect(name: string, ...allow: readonly string[]): Promise<Swarm> {
    const swarm = await harness.connect(name, allow, (text) => warnings.push(text));
    opened.push(swarm);
    return swarm;
  }

  const specOf = (Name: string, Replicas = 1, more: object = {}) => ({
    Name,
    TaskTemplate: { ContainerSpec: harness.container, RestartPolicy: { Delay: 0 } },
    Mode: { Replicated: { Replicas } },
    ...more,
  });

  async function running(service: string, count: number): Promise<readonly Task[]> {
    let tasks: readonly Task[] = [];
    const isSo = async (): Promise<boolean> => {
      const { items } = await admin.list('task', {
        service: [service],
        'desired-state': ['running'],
      });
      tasks = items as unknown as readonly Task[];
      return tasks.length === count && tasks.every(({ Status }) => Status.State === 'running');
    };
    await until(isSo, waitMs, `${count} running tasks of ${service}`);
    return tasks;
  }

  /** Resolves with the log index before the service, once its tasks run. */
  async function create(name: string, replicas = 1, more: object = {}): Promise<number> {
    const { index } = await admin.list('service');
    await admin.request('service.create', { spec: specOf(name, replicas, more) });
    await running(name, replicas);
    return index;
  }

  /** The events after the index, up to the first that is the last. */
  async function eventsUntil(
    swarm: Swarm,
    after: number,
    isLast: (event: ChangeEvent) => boolean,
  ): Promise<readonly ChangeEvent[]> {
    const events: ChangeEvent[] = [];
    for await (const event of swarm.events({ after, signal: AbortSignal.timeout(4 * waitMs) })) {
      events.push(event);
      if (isLast(event)) return events;
    }
    throw new Error(`the event did not come after ${events.map(({ type }) => type).join()}`);
  }

  /** Starts a copy of a consumer of failures, and resolves when it has a role. */
  async function startCopy(client: string, before: (attempt: number) => void = () => undefined) {
    const swarm = await connect(client, 'read');
    const handled: unknown[] = [];
    const roles: string[] = [];
    const onRole = (role: string): number => roles.push(role);
    const ended = swarm.consume('tickets', { ...failures, onRole }, (event, { attempt }) => {
      before(attempt);
      handled.push(fieldsOf(event)['id']);
    });
    await Promise.race([ended, until(() => roles.length > 0, waitMs, 'a role')]);
    const has = (count: number) => until(() => handled.length >= count, waitMs, `${count} events`);
    return { swarm, handled, roles, ended, has };
  }

  describe(title, () => {
    beforeAll(async () => {
      harness = await start();
      admin = await harness.connect('admin', ['admin'], (text) => warnings.push(text));
    });
    afterEach(async () => {
      await Promise.all(opened.splice(0).map((swarm) => swarm.close()));
      for (const { ID } of (await admin.list('service')).items) await admin.service(ID).remove();
      warnings.length = 0;
    });
    afterAll(async () => {
      await admin?.close();
      await harness?.close();
    });

    test('a service is created, scaled, patched and removed', async () => {
      const web = admin.service('web');
      await create('web');
      await web.scale(2);
      await running('web', 2);
      await web.patch({ Labels: { team: 'red' } });
      expect(await web.get()).toMatchObject({
        Spec: { Name: 'web', Labels: { team: 'red' }, Mode: { Replicated: { Replicas: 2 } } },
      });
      await web.remove();
      expect((await admin.list('service')).items).toEqual([]);
    });

    test('a request with the same idempotency key is applied once', async () => {
      const request = { spec: specOf('once', 0), idempotencyKey: 'key' };
      const { ID } = (await admin.request('service.create', request)) as { readonly ID: string };
      expect(await admin.request('service.create', request)).toMatchObject({ ID });
    });

    test('errors are SwarmErrors with the code of their cause', async () => {
      await create('taken', 0);
      const onNetwork = { ContainerSpec: harness.container, Networks: [{ Target: 'nosuch' }] };
      const codes = await Promise.all(
        [
          admin.service('nosuch').get(),
          admin.request('service.create', { spec: specOf('taken') }),
          admin.request('service.create', { spec: specOf('not a name') }),
          admin.request('service.create', { spec: specOf('a', 0, { TaskTemplate: onNetwork }) }),
          admin.request('service.scale', { id: 'taken', replicas: 'many' }),
          admin.request('service.explode'),
          admin.request('service.get', { id: 'x'.repeat(5 * 2 ** 20) }),
        ].map(codeOf),
      );
      expect(codes).toEqual([
        'NotFound',
        'AlreadyExists',
        'InvalidArgument',
        'NotFound',
        'InvalidArgument',
        'Unimplemented',
        'InvalidArgument',
      ]);
    });

    test('a client can do and see only what its permissions allow', async () => {
      const [reader, owner] = [
        await connect('reader', 'read'),
        await connect('owner', 'service:mine'),
      ];
      const index = await create('other', 0);
      await create('mine', 0);
      expect(await codeOf(reader.service('mine').get())).toBe('no error');
      expect(await codeOf(reader.service('mine').scale(1))).toBe('PermissionDenied');
      expect(await codeOf(reader.actor('owner/any').view())).toBe('PermissionDenied');
      expect(await codeOf(owner.service('other').scale(1))).toBe('PermissionDenied');
      const seen = eventsUntil(owner, index, ({ type }) => type === 'natswarm.service.removed');
      await admin.service('other').remove();
      await owner.service('mine').remove();
      expect((await seen).map((event) => [event.type, fieldsOf(event)['name']])).toEqual([
        ['natswarm.service.created', 'mine'],
        ['natswarm.service.removed', 'mine'],
      ]);
    });

    test('events arrive in the order of the log, and a replay has the same ones', async () => {
      const { index } = await admin.list('service');
      const isLast = ({ type }: ChangeEvent): boolean => type === 'natswarm.service.removed';
      const following = eventsUntil(admin, index, isLast);
      await create('ordered');
      await admin.service('ordered').remove();
      const live = await following;
      const expected = [
        'service.created',
        'task.pending',
        'task.assigned',
        'task.running',
        'service.removed',
      ];
      const own = live.filter(({ data }) => JSON.stringify(data).includes('"ordered"'));
      const types = new Set(own.map(({ type }) => type.replace('natswarm.', '')));
      expect([...types].filter((type) => expected.includes(type))).toEqual(expected);
      expect(await eventsUntil(admin, index, isLast)).toEqual(live);
    });

    test('a failed task has an event with its exit code, and is replaced', async () => {
      const index = await create('fragile', 2);
      for (const exitCode of [3, 4]) {
        const id = await harness.failTask('fragile', exitCode);
        const isIts = (event: ChangeEvent): boolean =>
          event.type === 'natswarm.task.failed' && fieldsOf(event)['id'] === id;
        expect((await eventsUntil(admin, index, isIts)).at(-1)?.data).toMatchObject({
          exitCode,
          error: `task: non-zero exit (${exitCode})`,
          service: { name: 'fragile' },
        });
        expect((await running('fragile', 2)).map(({ ID }) => ID)).not.toContain(id);
      }
    });

    test('an update to a failing image is rolled back', async () => {
      const Monitor = 100e6;
      const configs = {
        UpdateConfig: { FailureAction: 'rollback', Monitor },
        RollbackConfig: { Monitor },
      };
      const index = await create('shop', 1, configs);
      const shop = admin.service('shop');
      await shop.patch({ TaskTemplate: { ContainerSpec: { Image: harness.brokenImage } } });
      const events = await eventsUntil(admin, index, ({ data }) =>
        JSON.stringify(data).includes('rollback_completed'),
      );
      const failed = events.filter(({ type }) => type === 'natswarm.task.failed');
      expect(failed[0]?.data).toMatchObject({ image: harness.brokenImage });
      expect(await shop.get()).toMatchObject({
        Spec: { TaskTemplate: { ContainerSpec: { Image: harness.container.Image } } },
        UpdateStatus: { State: 'rollback_completed' },
      });
      await running('shop', 1);
    });

    test('a consumer handles events in order, and continues after a restart', async () => {
      await create('web', 2);
      const first = await startCopy('restarted');
      const before = [await harness.failTask('web', 1), await harness.failTask('web', 2)];
      await first.has(2);
      await first.swarm.close();
      await first.ended;
      const meanwhile = [await harness.failTask('web', 3), await harness.failTask('web', 4)];
      const second = await startCopy('restarted');
      await second.has(2);
      expect([first.handled, second.handled]).toEqual([before, meanwhile]);
    });

    test('of two copies of a consumer one handles events, and the other takes over', async () => {
      await create('web');
      const [holder, standby] = [await startCopy('pair'), await startCopy('pair')];
      const first = await harness.failTask('web', 1);
      await holder.has(1);
      await holder.swarm.close();
      const second = await harness.failTask('web', 1);
      await standby.has(1);
      expect([holder.handled, standby.handled]).toEqual([[first], [second]]);
      expect([holder.roles, standby.roles]).toEqual([['holder'], ['standby', 'holder']]);
    });

    test('a failing handler is retried with a warning, and later events wait for it', async () => {
      await create('web', 2);
      const attempts: number[] = [];
      const copy = await startCopy('retried', (attempt) => {
        if (attempts.push(attempt) < 3) throw new Error('the ticket system is down');
      });
      const failed = [await harness.failTask('web', 1), await harness.failTask('web', 1)];
      await copy.has(2);
      expect([attempts, copy.handled]).toEqual([[1, 2, 3, 1], failed]);
      expect(warnings).toEqual(Array(2).fill(expect.stringContaining('the ticket system is down')));
    });

    test('a holder whose lease has expired cannot acknowledge, and the next one gets its event', async () => {
      await create('web');
      const stale = await connect('silent', 'read');
      const own = { id: 'tickets', holder: 'stale' };
      const hold = () => stale.request('consumer.hold', { ...own, ...failures, leaseMs: 1_000 });
      expect(await hold()).toMatchObject({ Held: true });
      const task = await harness.failTask('web', 1);
      await hold();
      const page = await stale.request('consumer.pull', { ...own, waitMs: 1_000 });
      const [event] = (page as { readonly events: readonly ChangeEvent[] }).events;
      expect(event?.data).toMatchObject({ id: task });
      const next = await startCopy('silent');
      await next.has(1);
      expect(next.handled).toEqual([task]);
      await expect(
        stale.request('consumer.ack', { ...own, event: event?.id }),
      ).rejects.toMatchObject({
        reason: 'not-holder',
      });
    });

    test('a standby actor starts only when the first one has stopped', async () => {
      const copies = [await connect('pilot', 'read'), await connect('pilot', 'read')];
      const started: number[] = [];
      for (const [n, copy] of copies.entries()) {
        const logic = createMachine({ entry: () => void started.push(n) });
        await copy.run('main', logic, { standby: true, show: () => n });
      }
      const actor = (await connect('watcher', 'actors')).actor('pilot/main');
      expect([started, await actor.view()]).toMatchObject([[0], { shown: 0 }]);
      await copies[0]?.close();
      await until(() => started.length === 2, waitMs, 'the standby to start');
      expect([started, await actor.view()]).toMatchObject([[0, 1], { shown: 1 }]);
    });

    jobContract(() => harness, connect);

    test('a lost node is down, its task is replaced on another node, and its job is lost', async () => {
      const index = await create('spread', 2);
      const before = await running('spread', 2);
      const Placement = { Constraints: ['node.role==worker'] };
      const spec = { TaskTemplate: { ContainerSpec: harness.container, Placement } };
      const { ID: id } = await admin.call('service.run', { spec: { ...spec, Name: 'doomed' } });
      const isRunning = async (): Promise<boolean> =>
        (await admin.call('service.status', { id })).Reason === 'in-progress';
      await until(isRunning, waitMs, 'the job to run');
      await harness.loseWorker();
      const isDown = (event: ChangeEvent): boolean =>
        event.type.startsWith('natswarm.node.') && fieldsOf(event)['state'] === 'down';
      const events = await eventsUntil(admin, index, isDown);
      const node = events.map(fieldsOf).at(-1)?.['id'];
      expect(before.filter(({ NodeID }) => NodeID === node)).toHaveLength(1);
      const hasMoved = async (): Promise<boolean> =>
        (await running('spread', 2)).every(({ NodeID }) => NodeID !== node);
      await until(hasMoved, 4 * waitMs, 'the task to move');
      expect(await admin.runJob('doomed', { spec })).toMatchObject({
        outcome: 'lost',
        exitCode: undefined,
        logsComplete: false,
      });
    });
  });
}
