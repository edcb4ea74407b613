import { strict as assert } from 'node:assert';
import { expect, test } from '@jest/globals';
import { randomOf } from './world.ts';
import { modes, VolumeWorld } from './volume-world.ts';

const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 60) }, (_, i) => i + 1);
const names = Object.keys(modes) as (keyof typeof modes)[];

/** Runs everything for a while, with a loss at any point if `isBad`. */
function live(world: VolumeWorld, random: () => number, isBad: boolean): void {
  const pick = <T>(items: readonly T[]): T | undefined =>
    items[Math.floor(random() * items.length)];
  const machines = [...world.machines.values()];
  const machine = () => pick(machines) as (typeof machines)[number];
  const update = (Availability: string) => (): void => {
    const volume = world.store.get('volume', pick(names) ?? '');
    if (volume === undefined) return;
    const { id, meta } = volume;
    world.run('volume.update', { id, version: meta.version, spec: { Spec: { Availability } } });
  };
  const usual = [
    () => names.forEach((name) => world.orchestrate(name)),
    () => world.cluster.pass(),
    () => world.lead(),
    () => world.calls.forEach((call) => random() < 0.5 && world.act(call)),
    () => world.calls.forEach((call) => random() < 0.5 && call.result && world.finish(call)),
    () => machines.forEach((one) => world.work(one)),
    () =>
      machines.forEach(({ id, isOn, isConnected }) => {
        world.setState(id, isOn && isConnected ? 'ready' : 'down');
      }),
  ];
  const bad = [
    // the leader is lost: of what it had begun, nothing is recorded
    () => {
      world.calls = [];
    },
    () => {
      const call = pick(world.calls);
      if (call !== undefined) world.drop(call);
    },
    () => world.powerOff(machine()),
    () => {
      machine().isOn = true;
    },
    () => {
      const one = machine();
      one.isConnected = !one.isConnected;
    },
    () => {
      const task = pick([...world.store.list('task')]);
      if (task !== undefined) world.stop(task.id);
    },
    update('drain'),
    update('active'),
    update('active'),
    // only of machines that are off, as its users promise, and not of the last ones
    () => {
      const { id, isOn } = machine();
      if (isOn || [...world.store.list('node')].length < 3 || random() < 0.5) return;
      if (world.store.node(id)?.status.state === 'down') world.run('node.remove', { id });
    },
  ];
  for (let n = 0; n < (isBad ? 400 : 600); n++) {
    world.cluster.now += 1;
    pick(isBad && random() < 0.2 ? bad : usual)?.();
    world.check();
  }
}

test.each(seeds)('seed %i: a volume is never on two nodes, and arrives in the end', (seed) => {
  const world = new VolumeWorld(['a', 'b', 'c', 'd']);
  const random = randomOf(seed);
  live(world, random, true);
  for (const machine of world.machines.values()) {
    const isMember = world.store.node(machine.id) !== undefined;
    Object.assign(machine, { isOn: isMember, isConnected: isMember });
  }
  for (const name of names) {
    const version = world.store.get('volume', name)?.meta.version;
    world.run('volume.update', { id: name, version, spec: { Spec: { Availability: 'active' } } });
  }
  live(world, random, false);
  for (const name of names) {
    const places = [...world.machines.values()].filter(({ containers }) =>
      [...containers.values()].includes(name),
    );
    assert(places.length > 0, `${name} has no container`);
    expect(world.store.get('volume', name)?.publications).toEqual(
      places.map(({ id }) => ({ nodeId: id, state: 'published', pluginNode: `csi-${id}` })),
    );
  }
});
