import { describe, expect, test } from '@jest/globals';
import { reasonText } from '../../../../../domain/model/reason.ts';
import { recordCheckResult } from '../../../../../domain/orchestration/planners/update-check.ts';
import { serviceReasons } from '../../../../../domain/orchestration/planners/reasons.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import { seconds } from '../planners/world.ts';
import { Database, type Shape } from './database.ts';

const all = (image: string, size = 3): string => Array(size).fill(image).join(' ');
const unlabelled = { labels: { 'natswarm.quorum': undefined } };
const reasonsOf = ({ world }: Database, id: string): string =>
  serviceReasons(world.store, id, world.now).map(reasonText).join('\n');

describe.each<Shape>(['services', 'slots'])('members as %s', (shape) => {
  test.each([{}, { Order: 'start-first', Parallelism: 0 }])(
    'a deploy replaces one at a time, stop-first, each after the monitor period of the last: %j',
    (update) => {
      const db = new Database(shape, { update });
      const { outcome } = db.deploy({ image: 'good:2', update });
      expect([outcome, db.running]).toEqual(['succeeded', all('good:2')]);
      expect(db.starts.map(([second]) => second)).toEqual([0, 13, 26]);
    },
  );

  test.each([2, 5])('a cluster of %i is updated and rolled back', (size) => {
    const db = new Database(shape, {}, { size });
    db.deploy({ image: 'good:2' });
    const { outcome } = db.finish(db.world.send('release.rollback', { id: 'db' }).id);
    expect([outcome, db.running]).toEqual(['succeeded', all('good:1', size)]);
  });

  test('a new secret reaches one member at a time', () => {
    const db = new Database(shape);
    db.world.send('secret.create', { spec: { Name: 'key', Data: 'MQ==' } });
    const File = { Name: 'key', UID: '0', GID: '0', Mode: 0o400 };
    db.deploy({ container: { Secrets: [{ SecretName: 'key', File }] } });
    const { id } = db.world.send('secret.renew', { spec: { Name: 'key', Data: 'Mg==' } });
    const updated = (): number =>
      db.tasks.filter(({ spec }) => spec.ContainerSpec.Secrets?.[0]?.SecretID === id).length;
    db.run(5_000);
    expect(updated()).toBe(1);
    db.run(30_000);
    expect(updated()).toBe(3);
  });

  test('adding or removing the label restarts nothing', () => {
    const db = new Database(shape, unlabelled);
    const before = db.tasks;
    db.deploy({});
    db.deploy(unlabelled);
    expect(db.tasks).toEqual(before);
  });

  test('while a member is down, the others keep running, and the wait names it and the override', () => {
    const db = new Database(shape);
    const node = db.lose(3);
    const { outcome, failure } = db.deploy({ image: 'good:2' });
    expect([outcome, db.running]).toEqual(['failed', 'good:1 good:1 -']);
    const reason = `while ${db.nameOf(3)} is down with node ${node}; to override this, remove the label natswarm.quorum`;
    expect(reasonsOf(db, db.service(1).id)).toContain(reason);
    expect(failure?.services[0]?.text).toContain(reason);
    db.world.back(node);
    db.run(60_000);
    expect(db.running).toBe(all('good:2'));
  });

  test('removing the label ends that wait', () => {
    const db = new Database(shape);
    db.lose(3);
    db.deploy({ image: 'good:2' });
    db.deploy({ image: 'good:2', update: { Parallelism: 0 }, ...unlabelled });
    expect(db.running).toBe('good:2 good:2 -');
  });

  test('members whose nodes are briefly unheard are not all replaced', () => {
    const db = new Database(shape);
    db.world.lose('n1', 'n2', 'n3');
    db.submit({ image: 'good:2' });
    db.run(3_000);
    db.world.back('n1', 'n2', 'n3');
    db.run(60_000);
    // the nodes have 10 s to report containers that a reboot has ended
    expect(db.starts.map(([second]) => second)).toEqual([13, 26, 39]);
  });

  test('a repair reaches all members at once if none runs', () => {
    const db = new Database(shape, { image: 'stuck:1' });
    expect(db.deploy({ image: 'good:2' }).outcome).toBe('succeeded');
    expect(db.starts.map(([second]) => second)).toEqual([0, 0, 0]);
  });

  test('a member that recovers from a crash holds the others up, and is updated first', () => {
    const db = new Database(shape);
    db.world.report(db.task(3), 'failed');
    db.run(10_000);
    db.submit({ image: 'good:2' });
    db.run(5_000);
    expect(db.running).toBe('good:1 good:1 good:2');
  });

  test('an update goes on when two members have outlived their crashes', () => {
    const db = new Database(shape);
    for (const n of [2, 3]) db.world.report(db.task(n), 'failed');
    db.run(10_000);
    db.submit({ image: 'good:2' });
    db.run(30_000);
    expect(db.running).toBe(all('good:1'));
    db.run(120_000);
    expect(db.running).toBe(all('good:2'));
  });

  describe.each(['broken:2', 'crashing:2'])('the first member fails with %s', (image) => {
    const takers = (db: Database): number =>
      new Set(
        [...db.world.store.list('task')]
          .filter(({ spec }) => spec.ContainerSpec.Image === image)
          .map(({ serviceId, slot }) => `${serviceId}.${slot}`),
      ).size;

    test.each(['pause', 'continue'])('with %s, the others do not take it', (FailureAction) => {
      const db = new Database(shape);
      expect(db.deploy({ image, update: { FailureAction } }).outcome).toBe('failed');
      db.run(300_000);
      expect([takers(db), db.running]).toEqual([1, expect.stringMatching(/ good:1 good:1$/)]);
    });

    test('a paused member that crashes restarts with its old version', () => {
      const db = new Database(shape);
      db.deploy({ image });
      db.world.report(db.task(2), 'failed');
      db.run(30_000);
      expect([takers(db), db.running]).toEqual([1, expect.stringMatching(/ good:1 good:1$/)]);
    });

    test('failure_action: rollback ends with all up, and the others never take it', () => {
      const db = new Database(shape);
      const { failure } = db.deploy({ image, update: { FailureAction: 'rollback' } });
      expect(failure?.services[0]?.name).toBe(db.service(1).spec.Name);
      expect([takers(db), db.running]).toEqual([1, all('good:1')]);
      db.run(120_000);
      expect([takers(db), db.running]).toEqual([1, all('good:1')]);
      expect(db.service(3).spec.TaskTemplate.ContainerSpec.Image).toBe('good:1');
    });

    test('the rollback of the deploy that added the label keeps it, and ends with all up', () => {
      const db = new Database(shape, unlabelled);
      const { outcome } = db.deploy({ image }, { rollbackOnFailure: true });
      expect([outcome, takers(db), db.running]).toEqual(['rolled-back', 1, all('good:1')]);
      expect(db.service(3).spec.Labels['natswarm.quorum']).toBe('db');
    });
  });

  test('a rollback to a release without the label keeps it, and goes one at a time', () => {
    const db = new Database(shape, unlabelled);
    db.deploy({ image: 'good:2' });
    db.starts = [];
    db.finish(db.world.send('release.rollback', { id: 'db' }).id);
    expect([db.running, new Set(db.starts.map(([at]) => at)).size]).toEqual([all('good:1'), 3]);
    expect(db.service(1).spec.Labels['natswarm.quorum']).toBe('db');
  });

  test('docker service rollback keeps the label, and drops the autoscaling that it excludes', () => {
    const scale = { 'natswarm.scale.max': '3', 'natswarm.scale.target': '1' };
    const db = new Database(shape, { labels: { ...unlabelled.labels, ...scale } });
    db.deploy({});
    db.world.request(db.service(1).id, {}, 'previous');
    expect(
      Object.keys(db.service(1).spec.Labels).filter((name) => /quorum|scale/.test(name)),
    ).toEqual(['natswarm.quorum']);
  });

  test('the time limit starts again with each member, also in the rollback', () => {
    const db = new Database(shape);
    db.world.startMs = () => 40_000;
    expect(db.deploy({ image: 'good:2' }).outcome).toBe('succeeded');
    // the rollback has 600 s for each member, and only the last one fails
    db.world.startMs = () => 400_000;
    const usual = db.world.fate;
    db.world.fate = (task) =>
      task.id === db.task(3).id && task.spec.ContainerSpec.Image === 'good:3'
        ? { fails: 'starting' }
        : usual(task);
    const { id } = db.submit({ image: 'good:3' }, { rollbackOnFailure: true, timeoutMs: 500_000 });
    db.run(1_000_000);
    expect([db.finish(id).outcome, db.running]).toEqual(['rolled-back', all('good:2')]);
  });

  test('a member that keeps crashing does not prolong the release', () => {
    const db = new Database(shape);
    const { meta, endedAt = 0 } = db.deploy({
      image: 'crashing:2',
      update: { FailureAction: 'continue' },
    });
    expect(endedAt - meta.createdAt).toBeLessThan(70_000);
  });

  test('the next member waits until the last has passed its check', () => {
    const labels = { 'natswarm.update.check': 'http://:80/' };
    const db = new Database(shape, { labels });
    db.world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
    db.submit({ image: 'good:2', labels });
    db.run(30_000);
    expect(db.running).toBe('good:2 good:1 good:1');
    const { id, specVersion } = db.service(1);
    db.world.apply(recordCheckResult(db.world.store, id, specVersion, undefined, db.world.now));
    db.run(5_000);
    expect(db.running).toBe('good:2 good:2 good:1');
  });

  test('no update begins while a member’s node is about to reboot', () => {
    const db = new Database(shape);
    const { nodeId } = db.task(3);
    db.world.node(nodeId, { spec: { Labels: { 'reboot.availability': 'active' } } });
    db.submit({ image: 'good:2' });
    db.run(60_000);
    expect(db.running).toMatch(/^good:1 good:1 /);
    db.world.node(nodeId, { spec: { Labels: {} } });
    db.run(60_000);
    expect(db.running).toBe(all('good:2'));
  });

  test('a drain remains the user’s decision, also while another member is down', () => {
    const db = new Database(shape, { update: { Order: 'start-first' } });
    db.lose(3);
    db.world.node(db.task(1).nodeId, { spec: { Availability: 'drain' } });
    db.run(1_000);
    expect(db.running).toBe('- good:1 -');
  });
});

test('a member that waits for its window holds no turn', () => {
  const db = new Database('services');
  const { id, spec } = db.service(1);
  db.submit({ image: 'good:2' });
  const Labels = { ...spec.Labels, 'natswarm.update-window': '0 3 * * *' };
  db.world.request(id, { Labels });
  const updateWindow = { from: db.world.now + 3_600_000, until: db.world.now + 7_200_000 };
  db.world.apply([patchOf('service', id, { updateWindow })]);
  db.run(60_000);
  expect(db.running).toBe('good:1 good:2 good:2');
});

test('clusters of other names and other stacks do not wait for each other', () => {
  const db = new Database('services');
  db.world.onApplied = () => {};
  const others = [
    { 'natswarm.quorum': 'db' },
    { ...db.service(1).spec.Labels, 'natswarm.quorum': 'other' },
  ];
  for (const [i, Labels] of others.entries())
    db.world.create(`other${i}`, { Labels, image: 'stuck:1' });
  db.submit({ image: 'good:2', update: { Monitor: seconds } });
  db.run(30_000);
  expect(db.running).toBe(all('good:2'));
});

test('without the label, all services restart at once, and the deploy suggests it', () => {
  const db = new Database('services', unlabelled);
  expect(db.submit(unlabelled).warnings).toEqual([]);
  expect(db.submit({ image: 'good:2', ...unlabelled }).warnings).toEqual([
    expect.stringMatching(/db_db1, db_db2 and db_db3 restart at the same time.*natswarm\.quorum/),
  ]);
  db.run(5_000);
  expect(db.starts.map(([second]) => second)).toEqual([0, 0, 0]);
});

test.each([
  ['two services', { size: 2 }, unlabelled],
  ['services without volumes', {}, { ...unlabelled, container: { Mounts: [] } }],
  ['members', {}, {}],
])('a deploy does not suggest the label for %s', (_, options, version) => {
  const db = new Database('services', version, options);
  expect(db.submit({ ...version, image: 'good:2' }).warnings).toEqual([]);
});
