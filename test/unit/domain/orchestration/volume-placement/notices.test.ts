import { beforeEach, describe, expect, test } from '@jest/globals';
import { schedules } from '../../../../../actors/manager/leader/reconcile/schedules.ts';
import type { VolumeCopy } from '../../../../../domain/model/volume-home.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import type { Home } from '../../../../../domain/store/homes.ts';
import {
  nodeLossNote,
  swarmLossNote,
} from '../../../../../domain/volumes/discovery/consequences.ts';
import { newCopy, putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { range } from '../../../../support/tier.ts';
import { clusterOf, replicas, type SpecPatch, specOf, type World } from '../planners/world.ts';

let world: World;
beforeEach(() => {
  world = clusterOf(3);
});

function create(name: string, volume: string, policy = 'pinned', patch: SpecPatch = {}): void {
  const Mounts = [{ Type: 'volume', Source: volume, Target: '/data' } as const];
  const task = { ContainerSpec: { Image: 'app:1', Mounts } };
  const spec = specOf(name, { Labels: { 'natswarm.volumes': policy }, task, ...patch });
  world.send('service.create', { spec }, { newId: () => name });
  world.run(1_000);
}

function backUp(settings: object = { method: 'stop' }): string {
  const spec = { Name: 'restic', Data: btoa('RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=x') };
  world.send('secret.create', { spec }, { newId: () => 'restic' });
  const body = { id: 'data', secret: 'restic', schedule: '@hourly', ...settings };
  return world.send('home.backup', body).id;
}
const dump = { method: 'dump', command: 'pg_dump' };

function warnings(command: string, body: object): readonly string[] {
  const result: object = world.send(command, body);
  return 'warnings' in result ? (result.warnings as readonly string[]) : [];
}
function setAvailability(Availability: string, id = 'n1'): readonly string[] {
  const { spec, meta } = world.store.node(id)!;
  return warnings('node.update', { id, version: meta.version, spec: { ...spec, Availability } });
}
const all = () => problems({ view: world.store }, world.now);
const alerts = () =>
  all().filter(({ kind }) => !['volume-notice', 'volume-warning'].includes(kind));
const review = (): readonly string[] =>
  all().flatMap(({ kind, name, what, why }) =>
    kind === 'volume-notice' ? `${name} ${what}: ${why}` : [],
  );
const like = (...patterns: readonly RegExp[]): unknown[] =>
  patterns.map((pattern) => expect.stringMatching(pattern));

const copy = (nodeId: string, state: string): VolumeCopy =>
  newCopy(world.store, nodeId, state as VolumeCopy['state']);
const patchHome = (fields: Partial<Home>): void =>
  world.apply([putHome({ ...world.store.get('home', 'data')!, ...fields })]);

describe('a pinned volume on n1', () => {
  beforeEach(() => create('db', 'data'));

  test('nothing is reported while it is healthy, or about other nodes', () => {
    backUp();
    expect(setAvailability('drain', 'n2')).toEqual([]);
    expect(() => world.send('node.remove', { id: 'n2' })).toThrow(/can't be removed$/);
    expect(world.send('node.remove', { id: 'n2', force: true })).toEqual({});
    expect(review()).toEqual([]);
  });

  test.each([
    ['drain', 'drained'],
    ['pause', 'paused'],
  ])('%s names the volume and its backup job, as does the review', (availability, word) => {
    backUp();
    const expected = like(
      RegExp(`^volume data .* n1, which is ${word} \\(only copy, never backed up.*move data --to`),
      RegExp(`^backup job data-backup cannot run: .*${word}.*service rm data-backup`),
    );
    expect(setAvailability(availability)).toEqual(expected);
    expect(review()).toEqual(expected);
    expect(setAvailability(availability)).toEqual([]);
    expect(setAvailability('active')).toEqual([]);
    expect(review()).toEqual([]);
  });

  test('the review omits what an alert reports', () => {
    const job = backUp();
    world.apply(schedules.plan(world.store, job, world.ctx()).changes);
    world.lose('n1');
    expect(alerts().map(({ kind }) => kind)).toContain('volume-unavailable');
    expect(review()).toEqual(like(/^backup job data-backup cannot run.*down/));
    world.run(3_700_000);
    expect(alerts().map(({ kind }) => kind)).toContain('backup-failed');
    expect(review()).toEqual([]);
  });

  test('the review omits a drained volume once its waiting service is an alert', () => {
    world.node('n1', { spec: { Availability: 'drain' } });
    world.run(60_000);
    expect(alerts().map(({ why }) => why)).toEqual(like(/volume data .*drained/));
    expect(review()).toEqual([]);
  });

  test('a refused node removal continues Docker’s text; a forced one warns', () => {
    backUp();
    patchHome({ lastBackupAt: Date.parse('2026-01-02T03:04:05Z') });
    expect(() => world.send('node.remove', { id: 'n1' })).toThrow(
      /^node n1 is not down and can't be removed\. .*data \(only copy, last backup 2026-01-02 03:04 UTC\).*data-backup.*move --from n1/,
    );
    expect(warnings('node.remove', { id: 'n1', force: true })).toEqual(
      like(/^volume data .*was removed.*adopt data --node n1.*restore data/, /^backup job/),
    );
  });

  test('only complete copies on other nodes count as another version', () => {
    const live = world.store.get('home', 'data')!.copies;
    const pruned = { ...copy('n3', 'moved'), isPruned: true } as const;
    const useless = [copy('n1', 'replaced'), copy('n2', 'partial'), copy('n2', 'missing'), pruned];
    patchHome({ copies: [...useless, copy('gone', 'moved'), ...live] });
    expect(nodeLossNote(world.store, 'n1')).toContain('only copy');
    patchHome({ copies: [...live, copy('n2', 'moved'), copy('n2', 'replaced')] });
    expect(nodeLossNote(world.store, 'n1')).toContain('version is on n2,');
    expect(nodeLossNote(world.store, 'n2')).toBe('');
  });

  test('without a home, a leftover copy is at stake and the backup job cannot run', () => {
    backUp();
    patchHome({ copies: [copy('n1', 'missing'), copy('n2', 'moved')] });
    expect(nodeLossNote(world.store, 'n1')).toBe('');
    expect(nodeLossNote(world.store, 'n2')).toContain('data (only copy');
    expect(review()).toEqual(like(/^backup job data-backup cannot run.*no home/));
  });

  test.each([
    [{ method: 'stop' }, /^backup job data-backup is kept and still backs up.*rm data-backup/],
    [dump, /^backup job data-backup is kept but cannot run.*service db.*rm data-backup/],
  ])('removing its service names what is kept, until it is deployed again: %j', (settings, job) => {
    backUp(settings);
    const volume = /^volume data is kept on n1 after the removal of db.*docker volume rm data/;
    expect(warnings('service.remove', { id: 'db' })).toEqual(like(volume, job));
    expect(review()).toEqual(like(job, volume));
    create('db', 'data');
    expect(review()).toEqual([]);
  });

  test.each<[string, string, SpecPatch]>([
    ['a pinned service', 'pinned', {}],
    ['a service without replicas', 'pinned', replicas(0)],
    ['an untracked service', 'any', {}],
  ])('it is not offered for deletion while %s mounts it', (_, policy, patch) => {
    create('other', 'data', policy, patch);
    backUp({ ...dump, service: 'db' });
    const expected = like(/^backup job data-backup .*removed service db/);
    expect(warnings('service.remove', { id: 'db' })).toEqual(expected);
    expect(review()).toEqual(expected);
  });

  test('without a service, the review reports its node as down, then removed, until a release', () => {
    world.send('service.remove', { id: 'db' });
    world.run(1_000);
    world.lose('n1');
    expect(review()).toEqual(like(/is down.*bring the node back, or .*release data/, /is kept/));
    world.send('node.remove', { id: 'n1' });
    expect(review()).toEqual(like(/^volume data is on node n1, which was removed/));
    world.send('home.release', { id: 'data' });
    expect(review()).toEqual([]);
  });

  test('its backup job is named when its secret, the job or the swarm is removed', () => {
    const id = backUp();
    expect(() => world.send('secret.remove', { id: 'restic' })).toThrow(
      /^secret 'restic' is in use by the following service: data-backup\. .*volume data.*rm data-backup/,
    );
    expect(swarmLossNote(world.store)).toMatch(/volume data .*backup job data-backup/);
    expect(warnings('service.remove', { id })).toEqual(like(/^volume data is no longer backed up/));
  });
});

test('under prefer, a drain warns that the tasks continue without the data', () => {
  create('db', 'data', 'prefer');
  expect(setAvailability('drain')).toEqual(like(/without this data.*adopt data --node n1/));
});

test('an anonymous volume is left over even if its service was created again', () => {
  create('db', 'data');
  const copies = [{ ...copy('n1', 'live'), users: ['db.1'] }];
  world.apply([putHome({ id: 'anonymous', anonymousOf: 'former.1', copies })]);
  expect(review()).toEqual(like(/^volume anonymous is kept.*volume prune anonymous/));
});

test('lists are bounded, and begin with the volumes that have no backup', () => {
  const copies = [copy('n1', 'live')];
  world.apply(range(0, 300).map((i) => putHome({ id: `v${i}`, copies, lastBackupAt: 1 })));
  world.apply([putHome({ id: 'unsaved', copies })]);
  expect(nodeLossNote(world.store, 'n1')).toMatch(/volumes unsaved \(.* and 299 more/);
  const drained = setAvailability('drain');
  expect(drained).toHaveLength(20);
  expect([drained[0], drained.at(-1)]).toEqual(like(/^volume unsaved/, /^282 more/));
  expect(review()).toHaveLength(200);
});
