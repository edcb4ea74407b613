// Scaling a service without a policy, while some of its replicas cannot run on their data.

import { describe, expect, test } from '@jest/globals';
import { services } from '../../../../../actors/manager/leader/reconcile/services.ts';
import type { Mount } from '../../../../../domain/model/spec.ts';
import { serviceReasons } from '../../../../../domain/orchestration/planners/reasons.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { volumeWarnings } from '../../../../../domain/volumes/discovery/warnings.ts';
import { forever, replicas, type SpecPatch } from '../planners/world.ts';
import {
  bind,
  create,
  loseForAnHour,
  mounting,
  on,
  places,
  policy,
  setAvailability,
  update,
  volume,
  wanted,
  world,
} from './unlabelled-db.ts';

const perSlot: Mount = { ...volume, Source: 'data-{{.Task.Slot}}' };
const members = { Labels: { 'natswarm.quorum': 'db' } };

/** Starts slot N on node N. */
function spread(mount: Mount, patch: SpecPatch = {}): void {
  create([mount], patch);
  world.send('service.remove', { id: 'filler' });
  update(replicas(3));
  expect(places()).toEqual(['n1', 'n2', 'n3']);
}

const running = (): string[] =>
  wanted()
    .filter(({ status, isStranded }) => status.state === 'running' && !isStranded)
    .map(({ slot, nodeId }) => `${slot} on ${nodeId}`);

const outages: [string, (id: string) => void, (id: string) => void][] = [
  ['drained', (id) => setAvailability(id, 'drain'), (id) => setAvailability(id, 'active')],
  ['down', loseForAnHour, (id) => world.back(id)],
];

describe.each([
  ['a volume', volume],
  ['a local path', bind('/srv/cache')],
])('a scale to 1 of three replicas with %s', (_, mount) => {
  test.each(outages)('keeps a replica while the first is %s', (_name, leave, comeBack) => {
    spread(mount);
    leave('n1');
    const before = wanted()[1]?.id;
    update(replicas(1));
    world.changeLeader();
    world.run(86_400_000);
    expect([running(), wanted()[1]?.id]).toEqual([['2 on n2'], before]);
    expect(serviceReasons(world.store, 'db', world.now)).toContainEqual({
      kind: 'stand-in',
      count: 1,
    });
    const kinds = problems({ view: world.store }, world.now).map(({ kind }) => kind);
    expect(kinds).not.toContain('service-short');
    comeBack('n1');
    world.run(20_000);
    expect([running(), places()]).toEqual([['1 on n1'], ['n1']]);
  });

  test('keeps the stand-in until the first replica is healthy', () => {
    spread(mount);
    setAvailability('n1', 'drain');
    update(replicas(1));
    world.startMs = () => 90_000;
    setAvailability('n1', 'active');
    expect([running(), wanted()[0]?.status.state]).toEqual([['2 on n2'], 'starting']);
    world.run(42_000);
    expect(places()).toEqual(['n1']);
  });

  test('keeps the stand-in while a node that has returned has yet to report an exit', () => {
    spread(mount);
    loseForAnHour('n1');
    update(replicas(1));
    world.back('n1');
    world.run(3_000);
    world.startMs = () => 90_000;
    world.report(wanted()[0]!, 'failed');
    world.run(60_000);
    expect(running()).toEqual(['2 on n2']);
  });

  test('keeps the stand-in if the first replica returns, and crashes at once', () => {
    spread(mount);
    setAvailability('n1', 'drain');
    update(replicas(1));
    world.fate = ({ slot }) => (slot === 1 ? { runsMs: 2_000, ends: 'failed' } : forever);
    setAvailability('n1', 'active');
    expect(running()).toContain('2 on n2');
  });

  test('keeps a replica if the drain and the scale reach the same plan', () => {
    spread(mount);
    world.node('n1', { spec: { Availability: 'drain' } });
    update(replicas(1));
    expect(running()).toEqual(['2 on n2']);
  });

  test('restarts the stand-in after a crash', () => {
    spread(mount);
    setAvailability('n1', 'drain');
    update(replicas(1));
    world.report(wanted()[1]!, 'failed');
    world.run(30_000);
    expect(running()).toEqual(['2 on n2']);
  });

  test('keeps a replica while the first is in a restart loop', () => {
    spread(mount);
    world.fate = ({ slot }) => (slot === 1 ? { runsMs: 1_000, ends: 'failed' } : forever);
    world.run(60_000);
    update(replicas(1));
    world.run(300_000);
    expect(running()).toContain('2 on n2');
  });

  test('removes the highest slots at once if the first is healthy', () => {
    spread(mount);
    setAvailability('n2', 'drain');
    world.request('db', replicas(1));
    world.run(0);
    expect(places()).toEqual(['n1']);
  });
});

describe('stand-ins', () => {
  test('are the healthy slots, one for each that waits', () => {
    spread(volume);
    world.addNode('n4');
    world.addNode('n5');
    update(replicas(5));
    for (const id of ['n1', 'n3']) setAvailability(id, 'drain');
    update(replicas(2));
    expect(running()).toEqual(['2 on n2', '4 on n4']);
    expect(wanted().map(({ slot }) => slot)).toEqual([1, 2, 4]);
  });

  test('return after a reboot of their own node', () => {
    spread(volume);
    loseForAnHour('n1');
    update(replicas(1));
    setAvailability('n2', 'drain');
    setAvailability('n2', 'active');
    expect(running()).toEqual(['2 on n2']);
  });

  test('end with a scale to 0', () => {
    spread(volume);
    setAvailability('n1', 'drain');
    update(replicas(1));
    update(replicas(0));
    expect(wanted()).toEqual([]);
  });

  test('leave their copy behind, which is reported and used again', () => {
    create([volume]);
    update(replicas(2));
    const warnings = (): readonly string[] =>
      volumeWarnings(world.store, world.store.get('home', 'data')!);
    setAvailability('n1', 'drain');
    update(replicas(1));
    expect(warnings().join()).not.toContain('no replica uses');
    const woken: string[] = [];
    world.onApplied = (applied) => {
      if (applied.some(({ kind }) => kind === 'task'))
        woken.push(...services.keys(applied, world.store));
    };
    world.startMs = () => 90_000;
    setAvailability('n1', 'active');
    expect(woken).toContain('db');
    world.run(60_000);
    expect(warnings()).toEqual([expect.stringMatching(/data on n2 is kept, but no replica uses/)]);
    update(replicas(2));
    expect(places()).toEqual(['n1', 'n2']);
  });

  test('leave a notice whose advice names the copy to move', () => {
    spread(volume);
    setAvailability('n3', 'drain');
    update(replicas(1));
    const texts = problems({ view: world.store }, world.now).map(({ why }) => why);
    expect(texts.join()).toContain('natswarm volume move data --to NODE --from n3');
  });

  test('are protected from constraints that exclude their data', () => {
    spread(volume);
    setAvailability('n1', 'drain');
    update(replicas(1));
    expect(() => world.request('db', on('n1'))).toThrow(/exclude node n2/);
  });

  test.each<[string, Mount, SpecPatch]>([
    ['per-slot volumes', perSlot, {}],
    ['per-slot paths', bind('/srv/db-{{.Task.Slot}}'), {}],
    ['members', volume, members],
    ['a policy', perSlot, policy('pinned')],
  ])('are not kept for %s', (_name, mount, patch) => {
    spread(mount, patch);
    setAvailability('n1', 'drain');
    update(replicas(1));
    expect(places()).toEqual([expect.stringMatching(/n1, which is drained/)]);
  });

  describe('on a node that is too small for an update', () => {
    const memory = (gigabytes: number) => ({
      task: { Resources: { Reservations: { MemoryBytes: gigabytes * 1e9 } } },
    });
    function updateTwoAndScale(gigabytes: number): void {
      world.create('db', { ...replicas(2), task: { ...mounting(volume).task, ...on('n1').task } });
      update(memory(6));
      update(memory(gigabytes));
      expect(running()).toEqual(['2 on n1']);
      update(replicas(1));
    }

    test('make way if the new task then fits', () => {
      updateTwoAndScale(12);
      expect(running()).toEqual(['1 on n1']);
    });

    test('make way if they were updated too, and both wait for each other’s reservation', () => {
      const task = { ...mounting(volume).task, ...on('n1').task, ...memory(6).task };
      world.stopMs = ({ slot }) => (slot === 1 ? 4_000 : 0);
      world.create('db', { ...replicas(2), task });
      world.run(5_000);
      const UpdateConfig = {
        Parallelism: 0,
        Order: 'stop-first',
        FailureAction: 'pause',
        Monitor: 5e9,
        MaxFailureRatio: 0,
      } as const;
      world.request('db', { ...replicas(1), ...memory(12), UpdateConfig });
      world.run(30_000);
      expect(running()).toEqual(['1 on n1']);
    });

    test('stay if it fits nowhere', () => {
      updateTwoAndScale(20);
      expect(running()).toEqual(['2 on n1']);
    });
  });
});

describe('a scale up after the removal of a node', () => {
  function remove(id: string): void {
    loseForAnHour(id);
    world.send('node.remove', { id });
    world.run(60_000);
  }
  function scaleTo(count: number): readonly string[] {
    const { spec, meta } = world.service('db');
    const body = { id: 'db', version: meta.version, spec: { ...spec, ...replicas(count) } };
    const { warnings } = world.send('service.update', body);
    world.run(60_000);
    return warnings ?? [];
  }
  const waits = expect.stringMatching(/which was removed/);

  test('starts the slots that had been scaled away afresh, with a warning', () => {
    spread(volume);
    scaleTo(1);
    for (const id of ['n2', 'n3']) remove(id);
    expect(scaleTo(3)).toEqual([
      expect.stringMatching(/^db\.2 starts without .*volume data was on node n2/),
      expect.stringMatching(/^db\.3 starts without .*volume data was on node n3/),
    ]);
    expect(places()).toEqual(['n1', 'n1', 'n1']);
    expect(scaleTo(3)).toEqual([]);
  });

  test('starts a former stand-in without its local path', () => {
    spread(bind('/srv/cache'));
    setAvailability('n1', 'drain');
    scaleTo(1);
    setAvailability('n1', 'active');
    remove('n2');
    expect(scaleTo(2)).toEqual([expect.stringMatching(/^db\.2 .*\/srv\/cache was on node n2/)]);
    expect(places()).toEqual(['n1', 'n3']);
  });

  test('waits if the slot was scaled away only afterwards', () => {
    spread(volume);
    remove('n3');
    scaleTo(1);
    expect(scaleTo(3)).toEqual([]);
    expect(places()).toEqual(['n1', 'n2', waits]);
  });

  test('waits for the first slot of a service that was scaled to 0', () => {
    spread(volume);
    scaleTo(0);
    remove('n1');
    scaleTo(1);
    expect(places()).toEqual([waits]);
  });

  test.each<[string, Mount, SpecPatch]>([
    ['per-slot volumes', perSlot, {}],
    ['per-slot paths', bind('/srv/db-{{.Task.Slot}}'), {}],
    ['members', volume, members],
  ])('waits for %s', (_name, mount, patch) => {
    spread(mount, patch);
    scaleTo(2);
    remove('n3');
    expect(scaleTo(3).join()).not.toContain('starts without');
    expect(places()).toEqual(['n1', 'n2', waits]);
  });

  test('waits for a tracked directory', () => {
    create([bind('/srv/app')], { Labels: { 'natswarm.directories': '/srv/app' } });
    scaleTo(2);
    scaleTo(0);
    remove('n1');
    scaleTo(2);
    expect(places()).toEqual([waits, waits]);
  });
});
