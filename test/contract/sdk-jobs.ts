import { expect, test } from '@jest/globals';
import { createActor, toPromise } from 'xstate';
import { jobActor, type Swarm } from '../../sdk/mod.ts';
import { until } from '../support/engine.ts';

export interface JobHarness {
  readonly container: { readonly Image: string };
  readonly brokenImage: string;
  /** For containers that run nothing: does what the job's command would do. */
  endJob?(name: string, exitCode: number, logs: readonly string[]): Promise<void>;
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
