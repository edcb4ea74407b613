import assert from 'node:assert/strict';
import type { Service } from '../../../domain/model/objects.ts';
import { planScale } from '../../../domain/orchestration/planners/autoscale.ts';
import { planSleep, planWake, replicasOf } from '../../../domain/orchestration/planners/sleep.ts';
import { isActive, isPaused } from '../../../domain/orchestration/planners/update-state.ts';
import { Balance } from '../../../domain/orchestration/scheduler/balance.ts';
import { scaleRuleOf } from '../../../domain/spec/labels/scale.ts';
import { range } from '../../support/tier.ts';
import { replicas } from '../../unit/domain/orchestration/planners/world.ts';
import { http } from '../../unit/domain/proxy/world.ts';
import { containersOf } from './containers.ts';
import { reboot } from './reboot.ts';
import { imageOf, replicasMax, type Scenario } from './scenario.ts';
import { siteHosts } from './visitor.ts';

/**
 * A scale must neither resume an update nor change what a rollback restores.
 * @param sender the fields by which its sender marks it
 */
function scaleWeb(world: Scenario['world'], count: number, sender: object): void {
  const before = world.service('web');
  const spec = { ...before.spec, ...replicas(count) };
  world.send('service.update', { id: 'web', version: before.meta.version, spec, ...sender });
  if (before.moving || !(isActive(before) || isPaused(before))) return;
  // A scale clears a pause that holds nothing back, once all replicas have run for a minute.
  const mayClearPause =
    isPaused(before) &&
    containersOf(world, before).every(
      ({ spec: own, runningAt = world.now }) =>
        own.ContainerSpec.Image === before.spec.TaskTemplate.ContainerSpec.Image &&
        world.now - runningAt >= 60_000,
    );
  const updateOf = ({ updateStatus, previousSpec }: Service) => [
    mayClearPause ? (updateStatus ?? before.updateStatus) : updateStatus,
    previousSpec?.TaskTemplate,
  ];
  assert.deepEqual(
    updateOf(world.service('web')),
    updateOf(before),
    'a scale has changed an update',
  );
}

/** What users, the load and faults do to a cluster. A new feature adds its operations here, and its rules to `guarantees.ts`. */
export const steps = {
  release({ world, random }) {
    const kind = random.weighted({ good: 4, broken: 1, late: 1, partial: 1, unhealthy: 1 });
    world.request('web', { image: `${kind}:${world.newId()}` });
  },
  changeJob({ world, random }) {
    world.update('migrate', { image: `${random.weighted({ finishing: 3, broken: 1 })}:1` });
  },
  relabel({ world }) {
    world.request('web', { Labels: { ...world.service('web').spec.Labels, note: world.newId() } });
  },
  reroute({ world, random, features }) {
    if (!features.isRouted) return;
    const kept = Object.entries(world.service('web').spec.Labels).filter(
      ([name]) => !name.startsWith('natswarm.http.'),
    );
    const route = http({
      host: random.pick([...siteHosts, siteHosts.join()]),
      ...random.pick([{}, { port: '80' }, { port: '3000' }, { expose: '3000' }]),
      ...random.pick([{}, { path: '/app' }, { allow: '192.0.2.0/24' }]),
    });
    world.request('web', { Labels: { ...Object.fromEntries(kept), ...route } });
  },
  rollback: ({ world }) => world.request('web', {}, 'previous'),
  rotateSecret({ world }) {
    world.send('secret.renew', { spec: { Name: 'key', Data: btoa(world.newId()) } });
  },
  scale({ world, random, features }) {
    if (features.isGlobal) return;
    const count = random.int(0, replicasMax);
    const isSame = count === replicasOf(world.service('web'));
    const byCli = isSame ? { byScaleCommand: true } : {};
    scaleWeb(world, count, count % 2 === 0 ? byCli : { isScale: true });
  },
  autoscale({ world, random }) {
    const [target] = scaleRuleOf(world.service('web').spec)?.targets ?? [];
    if (target === undefined) return;
    const count = random.int(1, 2 * replicasMax);
    const demands = range(world.now - 300_000, world.now + 1, 10_000).map((at) => ({
      at,
      least: count,
      most: count,
      target,
      used: 1,
    }));
    world.apply(planScale(world.store, 'web', demands, world.now));
  },
  sleep: ({ world }) => world.apply(planSleep(world.store, 'web', 0, world.now)),
  wake: ({ world }) => world.apply(planWake(world.store, 'web', world.now)),
  preempt: ({ world, random }) => world.update('urgent', replicas(random.int(0, 3))),
  rebalance({ world }) {
    const moves = [...new Balance(world.store, world.now).movesOf(world.service('web'))];
    const tasks = moves.flatMap((move) => move?.task.id ?? []);
    if (tasks.length > 0) world.send('service.move', { id: 'web', tasks });
  },
  drain({ world, random, nodeIds }) {
    const Availability = random.weighted({ drain: 2, pause: 1, active: 3 });
    world.node(random.pick(nodeIds), { spec: { Availability } });
  },
  crash({ world, random }) {
    const running = world.tasks('web').filter(({ status }) => status.state === 'running');
    if (running.length > 0) world.report(random.pick(running), 'failed');
  },
  loseNode: ({ world, random, nodeIds }) => world.lose(random.pick(nodeIds)),
  restoreNodes: (scenario) => scenario.repairNodes(),
  breakConsumer({ subscriber, random }) {
    subscriber.fault = random.pick(['dies', 'is cut off'] as const);
  },
  /** What runs now crashes for good, while nobody is looking. */
  async spoil(scenario) {
    const { world, random, spoiled } = scenario;
    const running = world.tasks('web').filter(({ status }) => status.state === 'running');
    if (running.length > 0) spoiled.add(imageOf(random.pick(running)));
    await scenario.run(random.pick([30_000, 330_000]));
    spoiled.clear();
  },
  leaveAlone: (scenario) => scenario.run(scenario.random.pick([120_000, 330_000])),
  reboot: (scenario) => reboot(scenario, scenario.random.pick(scenario.nodeIds)),
  changeLeader({ world, disks, subscriber, onCall }) {
    onCall.changeLeader();
    subscriber.changeLeader();
    world.changeLeader();
    disks.changeLeader();
  },
} satisfies Record<string, (scenario: Scenario) => unknown>;
