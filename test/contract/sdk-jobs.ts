import { expect, test } from '@jest/globals';
import { createActor, toPromise } from 'xstate';
import { dispatchInput, jobActor, type Swarm } from '../../sdk/mod.ts';
import { until } from '../support/engine.ts';

export interface JobHarness {
  readonly container: { readonly Image: string };
  readonly brokenImage: string;
  /** For containers that run nothing: does what the job's command would do. */
  endJob?(name: string, exitCode: number, logs: readonly string[], key?: string): Promise<void>;
}

/** The part of the SDK's contract for one-off jobs. */
export function jobContract(
  harness: () => JobHarness,
  connect: (name: string, ...allow: readonly string[]) => Promise<Swarm>,
): void {
  const specOf = (script: string, more: object = {}) => ({
    TaskTemplate: {
      ContainerSpec: { Image: harness().container.Image, Command: ['sh', '-c', script], ...more },
    },
  });

  test('racing and later calls get the result of one run, with all its lines', async () => {
    const copies = [await connect('job', 'service:count'), await connect('job', 'service:count')];
    const spec = specOf('seq 10000; exit 3');
    const lines = Array.from({ length: 10_000 }, (_, n) => `${n + 1}`);
    const streamed: string[] = [];
    const [first, second] = await Promise.all([
      copies[0]!.runJob('count', { spec, onLog: ({ text }) => streamed.push(text) }),
      copies[1]!.runJob('count', { spec }),
      harness().endJob?.('count', 3, lines),
    ]);
    expect(first).toMatchObject({ outcome: 'failed', exitCode: 3, logsComplete: true });
    expect(streamed.join()).toBe(lines.join());
    const input = { swarm: copies[0]!, name: 'count', spec, timeoutMs: 1 };
    const later = await toPromise(createActor(jobActor, { input }).start());
    expect(JSON.stringify([second, later])).toBe(JSON.stringify([first, first]));
    await expect(input.swarm.runJob('count', { spec: specOf('true') })).rejects.toMatchObject({
      code: 'AlreadyExists',
    });
    await expect(input.swarm.runJob('other', { spec })).rejects.toMatchObject({
      code: 'PermissionDenied',
    });
  });

  test('a job names its secret, config and network, and is the same job after a rotation', async () => {
    const [admin, swarm] = [await connect('admin', 'admin'), await connect('jobs', 'services')];
    await admin.call('secret.create', { spec: { Name: 'key', Data: btoa('a\n') } });
    await admin.call('config.create', { spec: { Name: 'conf', Data: btoa('b\n') } });
    const files = { Secrets: [{ SecretName: 'key' }], Configs: [{ ConfigName: 'conf' }] };
    const { ContainerSpec } = specOf('cat /run/secrets/key /conf', files).TaskTemplate;
    const Networks = [{ Target: 'host' }];
    const [result] = await Promise.all([
      swarm.runJob('files', { spec: { TaskTemplate: { ContainerSpec, Networks } } }),
      harness().endJob?.('files', 0, ['a', 'b']),
    ]);
    expect(result).toMatchObject({
      outcome: 'succeeded',
      exitCode: 0,
      logs: [{ text: 'a' }, { text: 'b' }],
    });
    await admin.call('secret.rotate', { spec: { Name: 'key', Data: btoa('c') } });
    const spec = { TaskTemplate: { Networks, ContainerSpec } };
    expect(await swarm.runJob('files', { spec })).toEqual(result);
    expect((await swarm.service('files').get()).JobStatus?.Result?.Outcome).toBe('succeeded');
  });

  const templateOf = (Name: string, script: string, more: object) => ({
    ...specOf(script, more),
    Name,
    Labels: { 'natswarm.job.parameters': 'FILE', 'natswarm.job.concurrency': '1' },
    Mode: { ReplicatedJob: {} },
  });

  test('a dispatched job gets its values as text and the rotated secret, and outlives its template', async () => {
    const admin = await connect('admin', 'admin');
    const swarm = await connect('runner', 'service.dispatch:render');
    const secret = await admin.call('secret.create', {
      spec: { Name: 'token', Data: btoa('old\n') },
    });
    const File = { Name: 'token', UID: '0', GID: '0', Mode: 0o444 };
    const Secrets = [{ SecretID: secret.ID, SecretName: 'token', File }];
    await admin.call('service.create', {
      spec: templateOf('render', 'echo "$FILE"; cat /run/secrets/token', { Secrets }),
    });
    const rotated = await admin.call('secret.rotate', {
      spec: { Name: 'token', Data: btoa('new\n') },
    });
    expect(JSON.stringify((await admin.service('render').get()).Spec)).toContain(rotated.ID);
    const env = { FILE: '{{.Node.ID}} "$(id)"' };
    const [first, second] = await Promise.all([
      swarm.dispatch('render', { key: 7, env }),
      admin.dispatch('render', { key: '7', env }),
      harness().endJob?.('render', 0, [env.FILE, 'new'], '7'),
    ]);
    expect(first).toMatchObject({
      outcome: 'succeeded',
      logs: [{ text: env.FILE }, { text: 'new' }],
    });
    await admin.service('render').remove();
    await swarm.cancelJob('render', { key: 7 });
    const input = dispatchInput({ swarm, template: 'render', key: 7, env });
    expect([second, await toPromise(createActor(jobActor, { input }).start())]).toEqual([
      first,
      first,
    ]);
    await expect(swarm.dispatch('render', { key: 7 })).rejects.toMatchObject({
      code: 'AlreadyExists',
    });
    await expect(swarm.dispatch('render', { key: 8 })).rejects.toMatchObject({ code: 'NotFound' });
  });

  test('a cancelled job keeps its result, and a cancelled or removed one lets the next start', async () => {
    const admin = await connect('admin', 'admin');
    const swarm = await connect('queue', 'service.dispatch:queue');
    const spec = templateOf('queue', 'sleep ${FILE:-99}', { StopGracePeriod: 0 });
    await admin.call('service.create', { spec });
    const untilRunning = async (key: string): Promise<string> => {
      const { ID } = await swarm.call('service.dispatch', { id: 'queue', key });
      const tasks = async () => (await admin.list('task', { service: [ID] })).items;
      await until(async () => (await tasks())[0]?.Status.State === 'running', 15_000, key);
      return ID;
    };
    const results = Promise.all([
      swarm.dispatch('queue', { key: 'running' }),
      swarm.dispatch('queue', { key: 'queued' }),
      swarm.dispatch('queue', { key: 'removed' }).catch((error: unknown) => error),
      swarm.dispatch('queue', { key: 'last', env: { FILE: '0' } }),
    ]);
    await swarm.cancelJob('queue', { key: 'queued' });
    await swarm.cancelJob(await untilRunning('running'));
    await admin.service(await untilRunning('removed')).remove();
    await harness().endJob?.('queue', 0, [], 'last');
    expect([...(await results), await swarm.dispatch('queue', { key: 'running' })]).toMatchObject([
      { outcome: 'failed', cancelled: true },
      { outcome: 'not-started', cancelled: true, logsComplete: true },
      { code: 'NotFound' },
      { outcome: 'succeeded' },
      { outcome: 'failed', cancelled: true, logsComplete: true },
    ]);
  });

  test('a job of runJob is cancelled by its name', async () => {
    const swarm = await connect('stopped', 'service.run:stopped');
    const spec = specOf('sleep 99', { StopGracePeriod: 0 });
    await swarm.call('service.run', { spec: { ...spec, Name: 'stopped' } });
    await swarm.cancelJob('stopped');
    expect(await swarm.runJob('stopped', { spec })).toMatchObject({ cancelled: true });
  });

  test('jobs that cannot start or finish have an outcome, and are removed after their retention', async () => {
    const swarm = await connect('jobs', 'services');
    const [broken, slow] = await Promise.all([
      swarm.runJob('broken', {
        spec: specOf('true', { Image: harness().brokenImage }),
        retainMs: 1_000,
      }),
      swarm.runJob('slow', {
        spec: specOf('sleep 99', { StopGracePeriod: 0 }),
        timeoutMs: 700,
        retainMs: 1_000,
      }),
    ]);
    expect(broken).toMatchObject({ outcome: 'not-started', logs: [], logsComplete: true });
    expect(broken.exitCode).not.toBe(0);
    expect(slow).toMatchObject({ outcome: 'timed-out', exitCode: undefined });
    await until(async () => (await swarm.list('service')).items.length === 0, 15_000, 'removal');
  });
}
