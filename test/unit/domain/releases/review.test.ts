import { beforeEach, describe, expect, test } from '@jest/globals';
import { changesBetween } from '../../../../api/view/release.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import { contentOf } from '../../../../domain/releases/content.ts';
import { currentOf, historyOf } from '../../../../domain/releases/history.ts';
import { serviceStandings } from '../../../../domain/releases/standing.ts';
import { range } from '../../../support/tier.ts';
import { forever, replicas } from '../orchestration/planners/world.ts';
import { file, service, Shop, withFiles } from './world.ts';

let shop: Shop;
beforeEach(() => {
  shop = new Shop();
});

const web = (image: string, spec: object = {}) => service('web', image, {}, spec);
const pass = (seconds: number): void => range(0, seconds, 5).forEach(() => shop.step(5_000));
function byCli(image: string, seconds = 90): void {
  shop.world.request(shop.service('web').id, { image });
  pass(seconds);
}
/** Containers of this image crash after `runsMs`, until the result is called. */
function spoil(image: string, runsMs = 10_000): () => void {
  const usual = shop.world.fate;
  shop.world.fate = (task) =>
    task.spec.ContainerSpec.Image === image ? { runsMs, ends: 'failed' } : usual(task);
  return () => (shop.world.fate = () => forever);
}

describe('the default rollback', () => {
  test.each([10, 90])('reaches a change by the docker CLI that ran for %i s', (seconds) => {
    shop.deploy([web('web:1')]);
    byCli('web:2', seconds);
    shop.deploy([web('broken:3')]);
    shop.rollBack();
    expect(shop.running()).toEqual(['web:2']);
    expect(shop.history()).toEqual(['1 succeeded', '2 recorded', '3 failed', '4 succeeded']);
  });

  test('reaches it behind a later change that has failed, also while a node is down', () => {
    shop.deploy([web('web:1')]);
    byCli('web:2');
    byCli('broken:3');
    shop.world.lose('n2');
    shop.rollBack();
    expect(shop.running()).toEqual(['web:2']);
  });

  test.each([
    ['reaches a paused update whose tasks have all run well since', {}, ['web:2']],
    ['skips a paused update that has left an old task', replicas(2), ['web:1', 'web:1']],
    [
      'skips a paused update whose check has not passed',
      { Labels: { 'natswarm.update.check': 'http://:80/' } },
      ['web:1'],
    ],
  ])('%s', (_, spec, expected) => {
    shop.deploy([web('web:1', { ...spec, UpdateConfig: { Parallelism: 1 } })]);
    const usual = shop.world.fate;
    shop.world.fate = ({ spec }) =>
      spec.ContainerSpec.Image === 'web:2' ? { fails: 'starting' } : forever;
    byCli('web:2', 5);
    shop.world.fate = usual;
    pass(300);
    expect(shop.service('web').updateStatus?.state).toBe('paused');
    expect(shop.running()).toContain('web:2');
    shop.deploy([web('broken:3')]);
    shop.rollBack();
    expect(shop.running()).toEqual(expected);
  });

  test.each(['broken:3', 'web:3'])('returns from %s to the current release', (image) => {
    for (const version of ['web:1', 'web:2']) shop.deploy([web(version)]);
    byCli(image);
    shop.rollBack();
    expect(shop.running()).toEqual(['web:2']);
  });

  test('does not take an adjusted setting, or a rotated secret, for a version', () => {
    const files = { secrets: [file('key', 'a')], configs: [file('page', 'b')] };
    for (const image of ['web:1', 'web:2']) shop.deploy([service('web', image, withFiles)], files);
    shop.world.send('secret.renew', { spec: file('key', 'rotated') });
    shop.world.request(shop.service('web').id, { task: { RestartPolicy: { MaxAttempts: 9 } } });
    pass(90);
    shop.rollBack();
    expect(shop.running()).toEqual(['web:1 rotated b']);
  });

  test('skips a release that has entered a restart loop', () => {
    shop.deploy([web('web:1')]);
    spoil('web:2');
    expect(shop.deploy([web('web:2')]).outcome).toBe('succeeded');
    pass(60);
    expect(currentOf(shop.store, 'shop')?.loop?.service).toBe('shop_web');
    shop.deploy([web('broken:3')]);
    expect(shop.world.send('release.rollback', { id: 'shop' }).warnings).toEqual([
      'in release 2, shop_web has entered a restart loop',
    ]);
    pass(30);
    expect(shop.running()).toEqual(['web:1']);
  });

  describe('after release 2 has crashed every 25 s', () => {
    const change = (fields: object): void => shop.world.request(shop.service('web').id, fields);
    const force = (): void => change({ task: { ForceUpdate: 1 } });
    function forceAndDeploy(): void {
      force();
      pass(5);
      shop.deploy([web('web:2')]);
    }
    function switchOffAndOn(): void {
      change(replicas(0));
      pass(10);
      change(replicas(1));
    }
    function restoredAfter(seconds: number): number | undefined {
      pass(seconds);
      shop.deploy([web('broken:3')]);
      return shop.rollBack().restores;
    }
    let mend: () => void;
    beforeEach(() => {
      for (const image of ['web:1', 'web:2']) shop.deploy([web(image)]);
      mend = spoil('web:2', 25_000);
      pass(120);
      expect(currentOf(shop.store, 'shop')?.loop).toBeDefined();
    });

    describe.each([
      ['a forced update', force, 2],
      ['a forced update and an unchanged deploy', forceAndDeploy, 2],
      ['scaling to 0 and back', switchOffAndOn, 2],
      ['a changed setting', () => change({ task: { RestartPolicy: { MaxAttempts: 9 } } }), 3],
    ])('and got new tasks through %s', (_, interrupt, mended) => {
      test('skips it before they can have crashed', () => {
        interrupt();
        expect(restoredAfter(15)).toBe(1);
      });

      test('reaches it once they have run for a minute', () => {
        mend();
        interrupt();
        expect(restoredAfter(75)).toBe(mended);
      });
    });

    test('reaches another image by the docker CLI without that wait', () => {
      change({ image: 'web:mended' });
      expect(restoredAfter(15)).toBe(3);
    });
  });

  test.each<[string, (task: Task) => unknown]>([
    ['a reboot', (task) => shop.world.report(task, 'shutdown')],
    ['the loss of its node', ({ nodeId }) => shop.world.lose(nodeId)],
  ])(
    'reaches a release that has recovered from a restart loop, also just after %s',
    (_, interrupt) => {
      for (const image of ['web:1', 'web:2']) shop.deploy([web(image)]);
      const mend = spoil('web:2');
      pass(60);
      mend();
      pass(90);
      const running = (): Task =>
        shop.world
          .tasks(shop.service('web').id)
          .find(({ desired }) => desired === 'running') as Task;
      interrupt(running());
      pass(15);
      // the next task does not bring the loop back either
      shop.world.report(running(), 'shutdown');
      pass(5);
      shop.deploy([web('broken:3')]);
      expect(shop.rollBack().restores).toBe(2);
    },
  );

  describe('after the worker of release 2 was scaled to 0', () => {
    const deploy = (image: string, worker: string) =>
      shop.deploy([web(image), service('worker', worker)]);
    function scale(Replicas: number, seconds: number): void {
      shop.world.request(shop.service('worker').id, { Mode: { Replicated: { Replicas } } });
      pass(seconds);
    }
    function restoredAfterFailure(): number | undefined {
      deploy('broken:3', 'worker:3');
      return shop.rollBack().restores;
    }
    beforeEach(() => void deploy('web:1', 'worker:1'));

    test.each([
      ['was in a restart loop', 90, 'worker:2', 1],
      ['had failed the release', 90, 'crashing:2', 1],
      ['had failed the release', 3_700, 'crashing:2', 1],
      ['ran well', 90, 'steady:2', 2],
    ])('and %s, %i s later with %s, restores release %i', (_, seconds, image, restored) => {
      spoil('worker:2');
      deploy('web:2', image);
      pass(60);
      scale(0, seconds);
      expect(restoredAfterFailure()).toBe(restored);
    });

    test.each([
      ['one crash', Infinity, 20, 1],
      ['two crashes', Infinity, 42, 1],
      ['a crash that it has outlived', 1, 90, 2],
    ])('after %s', (_, crashes, seconds, restored) => {
      const usual = shop.world.fate;
      shop.world.fate = (task) =>
        task.spec.ContainerSpec.Image === 'worker:2' && (task.exits?.length ?? 0) < crashes
          ? { runsMs: 16_000, ends: 'failed' }
          : usual(task);
      deploy('web:2', 'worker:2');
      pass(seconds);
      scale(0, 90);
      expect(restoredAfterFailure()).toBe(restored);
    });

    test('restores release 2 once its worker runs well again', () => {
      const usual = shop.world.fate;
      spoil('worker:2');
      deploy('web:2', 'worker:2');
      pass(60);
      scale(0, 90);
      shop.world.fate = usual;
      scale(1, 90);
      expect(restoredAfterFailure()).toBe(2);
    });
  });

  test('skips a release that is replaced after its first crash', () => {
    shop.deploy([web('web:1')]);
    spoil('web:2');
    shop.deploy([web('web:2')]);
    pass(10);
    shop.deploy([web('broken:3')]);
    expect(shop.rollBack().restores).toBe(1);
  });

  describe('after a release of which one service has rolled itself back', () => {
    const UpdateConfig = { Monitor: 1e9, FailureAction: 'rollback' };
    const both = (image: string, other: string) => [
      web(image),
      service('worker', other, {}, { UpdateConfig }),
    ];
    beforeEach(() => {
      shop.deploy(both('web:1', 'worker:1'));
      shop.deploy(both('web:2', 'broken:2'));
    });

    test.each([10, 90])('does not return to that mix %i s later, nor a second time', (seconds) => {
      pass(seconds);
      expect(shop.running()).toEqual(['web:2', 'worker:1']);
      for (const _ of range(0, 2)) {
        shop.rollBack();
        expect(shop.running()).toEqual(['web:1', 'worker:1']);
      }
    });

    test.each(['web', 'worker'])('nor after a setting of %s was adjusted', (name) => {
      shop.world.request(shop.service(name).id, { task: { RestartPolicy: { MaxAttempts: 9 } } });
      pass(90);
      for (const _ of range(0, 2)) {
        shop.rollBack();
        expect(shop.running()).toEqual(['web:1', 'worker:1']);
      }
    });

    test('reaches the version that somebody has mended by hand', () => {
      shop.world.request(shop.service('worker').id, { image: 'worker:2' });
      pass(90);
      shop.deploy(both('broken:3', 'worker:2'));
      shop.rollBack();
      expect(shop.running()).toEqual(['web:2', 'worker:2']);
    });

    test.each([
      [90, 'web:1'],
      [3_700, 'web:2'],
    ])('and another failed deploy %i s later, reaches %s', (seconds, image) => {
      pass(seconds);
      shop.deploy(both('broken:3', 'worker:1'));
      shop.rollBack();
      expect(shop.running()).toEqual([image, 'worker:1']);
    });
  });

  test('reaches a fix by hand, although an unchanged service was also down when the release failed', () => {
    shop.deploy([web('web:1'), service('db', 'db:1')]);
    const id = shop.submit([web('broken:2'), service('db', 'db:1')], { timeoutMs: 30_000 });
    const usual = shop.world.fate;
    shop.world.fate = (task) =>
      task.spec.ContainerSpec.Image === 'db:1' ? { fails: 'starting' } : usual(task);
    shop.world.request(shop.service('db').id, { task: { ForceUpdate: 1 } });
    const names = shop.finish(id).failure?.services.map(({ name }) => name);
    expect(names?.toSorted()).toEqual(['shop_db', 'shop_web']);
    shop.world.fate = usual;
    byCli('web:2', 200);
    shop.deploy([web('broken:3'), service('db', 'db:1')]);
    shop.rollBack();
    expect(shop.running().toSorted()).toEqual(['db:1', 'web:2']);
  });

  test('brings a removed stack back as it was', () => {
    for (const image of ['web:1', 'web:2']) shop.deploy([web(image)]);
    shop.world.send('service.remove', { id: shop.service('web').id });
    pass(10);
    expect(shop.rollBack().restores).toBe(2);
  });

  test('reaches that release if it has recovered, or is the only one', () => {
    shop.deploy([web('web:1')]);
    const heal = spoil('web:1');
    pass(60);
    shop.deploy([web('broken:2')]);
    expect(shop.rollBack().restores).toBe(1);
    pass(60);
    heal();
    pass(700);
    expect(historyOf(shop.store, 'shop').at(-1)).not.toHaveProperty('loop');
  });

  test('the noted drift is bounded', () => {
    shop.deploy([web('web:1')]);
    for (const version of range(2, 8)) byCli(`web:${version}`);
    expect(currentOf(shop.store, 'shop')?.drifts).toHaveLength(2);
  });
});

describe('a release that outlasts its timeout', () => {
  const canary = { 'natswarm.update.canary': '1', 'natswarm.update.canary.wait': '15m' };
  const twice = { Mode: { Replicated: { Replicas: 2 } } };

  test('names the end of its canary, and becomes good', () => {
    shop.deploy([web('web:1', { Labels: canary, ...twice })]);
    const { failure } = shop.deploy([web('web:2', { Labels: canary, ...twice })], { detach: true });
    expect(failure?.services[0]?.text).toMatch(/monitoring the canary task until 1970-01-01T00:3/);
    pass(900);
    expect(shop.history()).toEqual(['1 succeeded', '2 succeeded']);
    shop.deploy([web('broken:3')]);
    expect(shop.rollBack().restores).toBe(2);
  });

  test('names its update window', () => {
    const Labels = { 'natswarm.update-window': '0 3 * * *' };
    shop.deploy([web('web:1', { Labels })]);
    const id = shop.submit([web('web:2', { Labels })]);
    const updateWindow = { from: 10_800_000, until: 14_400_000 };
    const { id: serviceId } = shop.service('web');
    shop.world.apply([{ op: 'patch', kind: 'service', id: serviceId, fields: { updateWindow } }]);
    expect(serviceStandings(shop.store, shop.finish(id), shop.world.now)[0]?.text).toBe(
      '1/1 running, updating (waiting for the update window, which opens at 1970-01-01T03:00:00.000Z)',
    );
    shop.world.run(updateWindow.from - shop.world.now);
    pass(30);
    expect(shop.history()).toEqual(['1 succeeded', '2 succeeded']);
  });
});

test.each([
  ['succeeds once all its tasks run', {}, 'paused', 'succeeded'],
  ['stays failed with an old task', replicas(2), 'paused', 'failed'],
  [
    'stays failed if its check has not passed',
    { Labels: { 'natswarm.update.check': 'http://:80/' } },
    'paused',
    'failed',
  ],
  [
    'stays failed if the previous version runs',
    { UpdateConfig: { FailureAction: 'rollback' } },
    'rollback_paused',
    'failed',
  ],
])('a release that a passing fault has paused %s', (_, more, state, outcome) => {
  const spec = { UpdateConfig: { Parallelism: 1 }, ...more };
  shop.deploy([web('web:1', spec)]);
  const earlier = shop.world.tasks(shop.service('web').id).map(({ id }) => id);
  shop.world.fate = ({ id }) => (earlier.includes(id) ? forever : { fails: 'starting' });
  expect(shop.deploy([web('web:2', spec)]).outcome).toBe('failed');
  shop.world.fate = () => forever;
  pass(300);
  expect(shop.service('web').updateStatus?.state).toBe(state);
  expect(shop.history()).toEqual(['1 succeeded', `2 ${outcome}`]);
});

test('a release whose update is still paused loses its mark when its service recovers', () => {
  const spec = { UpdateConfig: { Parallelism: 1 } };
  shop.deploy([web('web:1', spec)]);
  shop.world.fate = () => ({ fails: 'starting' });
  shop.deploy([web('web:2', spec)]);
  shop.world.fate = () => forever;
  pass(300);
  const mend = spoil('web:2');
  pass(60);
  expect(currentOf(shop.store, 'shop')).toMatchObject({ number: 2, loop: { service: 'shop_web' } });
  mend();
  pass(60);
  expect(shop.service('web').updateStatus?.state).toBe('paused');
  expect(currentOf(shop.store, 'shop')?.loop).toBeUndefined();
});

test('a paused release stays failed if its task starts, but crashes every 20 s', () => {
  shop.deploy([web('web:1')]);
  shop.world.fate = () => ({ fails: 'starting' });
  shop.deploy([web('web:2', { UpdateConfig: { Parallelism: 1 } })]);
  shop.world.fate = () => ({ runsMs: 20_000, ends: 'failed' });
  pass(300);
  expect(shop.history()).toEqual(['1 succeeded', '2 failed']);
});

describe('a release that cannot succeed', () => {
  const stuck = { spec: { ...web('web:2').spec, Mode: { Replicated: { Replicas: 3 } } } };
  const TaskTemplate = { ...stuck.spec.TaskTemplate, Placement: { MaxReplicas: 1 } };
  /** The seconds until the next deploy is accepted. */
  function blockedS(followedS: number, flags: object): number {
    const id = shop.submit([{ spec: { ...stuck.spec, TaskTemplate } }], {
      timeoutMs: 600_000,
      ...flags,
    });
    for (let seconds = 0; ; seconds += 5) {
      if (seconds < followedS) shop.world.send('release.attend', { id });
      try {
        shop.submit([web('web:3')]);
        return seconds;
      } catch (error) {
        expect(error).toHaveProperty('reason', 'stack-busy');
      }
      shop.step(5_000);
    }
  }

  test.each([
    ['is killed at once', 5, {}, 60],
    ['is killed, and had asked for a rollback', 5, { rollbackOnFailure: true }, 60],
    ['is killed later', 205, {}, 230],
    ['waits for events only', 0, {}, 600],
  ])('blocks others while its client lives, which %s', (_, followedS, flags, seconds) => {
    expect(blockedS(followedS, flags)).toBe(seconds);
  });
});

test.each([
  ['a release', () => shop.rollBack(), 1],
  ['Docker', () => (shop.world.request(shop.service('web').id, {}, 'previous'), pass(30)), 0],
])('a rollback by %s without a rollback_config', (_, rollBack, least) => {
  const spec = { UpdateConfig: { Order: 'start-first' }, RollbackConfig: undefined };
  for (const image of ['web:1', 'web:2']) shop.deploy([web(image, spec)]);
  const counts: number[] = [];
  shop.world.onApplied = () => counts.push(shop.running().length);
  rollBack();
  expect([Math.min(...counts), shop.running()]).toEqual([least, ['web:1']]);
});

test('a rollback after a failure waits for a service that has once rolled itself back', () => {
  const spec = { UpdateConfig: { FailureAction: 'rollback', Monitor: 1e9 } };
  shop.deploy([web('web:1', spec)]);
  shop.deploy([web('broken:2', spec)]);
  shop.world.stopMs = () => 20_000;
  const { outcome, undone } = shop.deploy([web('broken:3')], { rollbackOnFailure: true });
  expect([outcome, undone?.errors, shop.running()]).toEqual(['rolled-back', [], ['web:1']]);
});

test('a plan names secrets, configs and networks', () => {
  const deploy = (text: string, network: string, container: object) => {
    const { spec } = service('web', 'web:1', container);
    const TaskTemplate = { ...spec.TaskTemplate, Networks: [{ Target: network }] };
    const networks = [{ Name: network, Driver: 'overlay' }];
    const files = { secrets: [file('key', text)], configs: [file('page', text)] };
    shop.deploy([{ spec: { ...spec, TaskTemplate } }], { ...files, networks });
    return contentOf(shop.store, 'shop');
  };
  const from = deploy('a', 'shop_front', { Secrets: withFiles.Secrets });
  const { Details } = changesBetween(from, deploy('b', 'shop_back', withFiles))[1] ?? {};
  expect(Details).toEqual([
    'TaskTemplate.ContainerSpec.Secrets.shop_key: another version',
    expect.stringMatching(
      /^TaskTemplate.ContainerSpec.Configs.shop_page: none → {"File":{[^}]*}}$/,
    ),
    'TaskTemplate.Networks.shop_front: {} → none',
    'TaskTemplate.Networks.shop_back: none → {}',
  ]);
});

test('a task that was stranded on a dead node does not keep its successor from counting', () => {
  shop.deploy([web('web:1')]);
  const [old] = shop.world.tasks(shop.service('web').id) as [Task];
  shop.world.lose(old.nodeId);
  pass(60);
  shop.world.apply([{ op: 'patch', kind: 'task', id: old.id, fields: { isStranded: true } }]);
  expect(shop.deploy([web('web:2')]).outcome).toBe('succeeded');
});

test('a deploy that has seen a crash waits until the next task has outlived it', () => {
  shop.deploy([web('web:1')]);
  spoil('web:2');
  const slow = { UpdateConfig: { Monitor: 9e9 } };
  expect(shop.deploy([web('web:2', slow)], { rollbackOnFailure: true }).outcome).toBe(
    'rolled-back',
  );
});

test('a rollback after a failure waits for a service that has crashed once before', () => {
  const slow = { RollbackConfig: { Monitor: 20e9 } };
  shop.deploy([web('web:1', slow)]);
  shop.world.report(shop.world.tasks(shop.service('web').id)[0] as Task, 'failed');
  pass(30);
  expect(shop.deploy([web('broken:2')], { rollbackOnFailure: true }).outcome).toBe('rolled-back');
});
