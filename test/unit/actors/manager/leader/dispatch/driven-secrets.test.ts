import { expect, test } from '@jest/globals';
import { DrivenSecrets } from '../../../../../../actors/manager/leader/dispatch/driven-secrets.ts';
import type { SecretDrivers } from '../../../../../../actors/manager/ports.ts';
import type { DrivenSecret } from '../../../../../../domain/orchestration/sessions/dependency.ts';
import { limits } from '../../../../../../domain/common/limits.ts';
import { fullTest } from '../../../../../support/full-test.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';
import { pauseOn, settleOn } from '../../../../../support/virtual-time.ts';
import { World } from '../../../../domain/interface/commands/helpers.ts';

const secretOf = (task: string, driver = 'vault'): DrivenSecret => ({
  driver,
  request: { SecretName: 'password', TaskID: task },
});

function build(answer: (clock: VirtualClock, driver: string, task: string) => Promise<string>) {
  const clock = new VirtualClock();
  const asked: string[] = [];
  let pending = 0;
  const load = { most: 0 };
  const secretDrivers: SecretDrivers = {
    check: () => Promise.resolve(),
    fetch: async (driver, { TaskID }) => {
      asked.push(`${driver} ${TaskID}`);
      load.most = Math.max(load.most, ++pending);
      try {
        return await answer(clock, driver, TaskID);
      } finally {
        pending--;
      }
    },
  };
  const replica = { store: new World().store, watch: () => () => undefined };
  const secrets = new DrivenSecrets({ clock, nodeId: 'm1', replica, secretDrivers });
  const get = (secret: DrivenSecret) =>
    settleOn(clock, secrets.contentOf(secret)).catch((error: unknown) => error);
  return { clock, secrets, asked, load, get };
}

test('each task has its own content, and none is kept', async () => {
  const { get, asked } = build((_clock, _driver, task) => Promise.resolve(task));
  expect(await get(secretOf('t1'))).toEqual({ data: 't1' });
  expect(await get({ ...secretOf('t2'), isTemplate: true })).toEqual({
    data: 't2',
    isTemplate: true,
  });
  await get(secretOf('t1'));
  expect(asked).toEqual(['vault t1', 'vault t2', 'vault t1']);
});

test('a node that asks again gets the result of the same call of a slow driver', async () => {
  const { get, asked } = build(async (clock) => {
    await pauseOn(clock, limits.secretWaitMs + 1_000);
    return 'late';
  });
  expect(await get(secretOf('t1'))).toMatchObject({ code: 'Unavailable' });
  expect(await get(secretOf('t1'))).toEqual({ data: 'late' });
  expect(asked).toEqual(['vault t1']);
});

test('a driver that never responds fails the task in the end, and delays no other', async () => {
  const { get } = build((_clock, driver) =>
    driver === 'mute' ? new Promise(() => undefined) : Promise.resolve('x'),
  );
  let last: unknown;
  for (let waited = 0; waited <= limits.secretCallMs; waited += limits.secretWaitMs) {
    last = await get(secretOf('t1', 'mute'));
    expect(await get(secretOf('t2'))).toEqual({ data: 'x' });
  }
  expect(last).toMatchObject({
    reason: 'driver-failed',
    message:
      'unable to get secret password from driver mute on manager m1: no response within 30 s',
  });
});

test('the reason is the driver’s', async () => {
  const { get } = build(() => Promise.reject(new Error('no such path')));
  expect(await get(secretOf('t1'))).toMatchObject({
    code: 'NotFound',
    reason: 'driver-failed',
    message: 'unable to get secret password from driver vault on manager m1: no such path',
  });
});

fullTest(
  'a driver gets a few requests at a time, and others wait; beyond the bound they are refused',
  async () => {
    const { secrets, clock, load } = build(async (on) => {
      await pauseOn(on, 1);
      return 'x';
    });
    const all = Array.from({ length: limits.secretCallsPendingMax + 1 }, (_, i) =>
      secrets.contentOf(secretOf(`t${i}`)).then(
        () => 'given',
        (error: { readonly code: string }) => error.code,
      ),
    );
    const results = await settleOn(clock, Promise.all(all));
    expect(load.most).toBe(limits.secretCallsMax);
    expect(results.filter((one) => one !== 'given')).toEqual(['Unavailable']);
  },
);

test('the end of the leader’s term ends what waits', async () => {
  const { secrets, clock } = build(() => new Promise(() => undefined));
  const waiting = secrets.contentOf(secretOf('t1')).catch((error: unknown) => error);
  secrets.stop();
  expect(await settleOn(clock, waiting)).toMatchObject({ reason: 'driver-failed' });
});
