import { localVolumeView } from '../../../api/view/local-volume.ts';
import type { LocalVolumeCopy } from '../../../domain/interface/operations/local-volume.ts';
import {
  directoryName,
  isDirectory,
} from '../../../domain/orchestration/volume-placement/directories.ts';
import { replicas } from '../../unit/domain/orchestration/planners/world.ts';
import { type Scenario, uploadsPath } from './scenario.ts';

/** What `natswarm volume ls` shows. */
export function listedCopies({ world }: Scenario, id: string): readonly LocalVolumeCopy[] {
  const home = world.store.get('home', id);
  return home ? localVolumeView(world.store, home).Copies : [];
}

const contentOf = ({ disks }: Scenario, id: string, { NodeID, Volume = id }: LocalVolumeCopy) =>
  disks.all.get(NodeID)?.data.get(Volume);

/** The commands of `natswarm volume`. Each tells the oracle what the user has asked for. */
export const volumeCommands = {
  move({ world, disks }: Scenario, id: string, node: string): void {
    world.send('home.move', { id, node });
    disks.oracle.transferBegan(id, node);
  },
  restore({ world, disks }: Scenario, id: string, node: string, snapshot = ''): void {
    world.send('home.restore', { id, node, snapshot, secret: 'restic', overwrite: true });
    disks.oracle.transferBegan(id, node, () => disks.repositories.texts(id));
  },
  adopt(scenario: Scenario, id: string, copy: LocalVolumeCopy): void {
    const text = contentOf(scenario, id, copy);
    if (text === undefined) return;
    const { oracle } = scenario.disks;
    scenario.world.send('home.adopt', { id, node: copy.NodeID, copy: copy.Volume ?? id });
    if (copy.Volume) oracle.transferBegan(id, copy.NodeID, () => [text]);
    else oracle.expect(id, [text]);
  },
  release({ world, disks }: Scenario, id: string): void {
    world.send('home.release', { id });
    disks.oracle.expect(id, ['']);
  },
  /** A user who deletes a `moved` copy relies on the newer one, and accepts no loss. */
  prune(scenario: Scenario, id: string, isNamed: boolean): void {
    for (const copy of listedCopies(scenario, id)) {
      if (isNamed ? ['live', 'missing'].includes(copy.State) : copy.State !== 'moved') continue;
      scenario.world.send('home.prune', { id, node: copy.NodeID, copy: copy.Volume ?? id });
      if (copy.State !== 'moved') scenario.disks.oracle.acceptLoss(contentOf(scenario, id, copy));
    }
  },
};

function someVolume({ random, features }: Scenario): string {
  if (features.hasDirectory && random.chance(0.5)) return directoryName(uploadsPath);
  return `data-${random.chance(0.85) ? 1 : 2}`;
}

/** Often one that already has a copy. */
function someNode(scenario: Scenario, id: string): string {
  const { random, nodeIds } = scenario;
  const holders = listedCopies(scenario, id).map(({ NodeID }) => NodeID);
  return random.pick([...nodeIds, ...holders, ...holders]);
}

function onSomeVolume(step: (scenario: Scenario, id: string, node: string) => unknown) {
  return (scenario: Scenario): unknown => {
    const id = someVolume(scenario);
    return step(scenario, id, someNode(scenario, id));
  };
}

export const volumeSteps = {
  move: onSomeVolume((scenario, id, node) => volumeCommands.move(scenario, id, node)),
  interruptMove: onSomeVolume(async (scenario, id, node) => {
    const { world, random } = scenario;
    const source = listedCopies(scenario, id).find(({ State }) => State === 'live')?.NodeID ?? node;
    volumeCommands.move(scenario, id, node);
    if (random.chance(0.5)) {
      await scenario.run(40_000);
      volumeCommands.move(scenario, id, source);
    }
    await scenario.run(random.int(0, 5) * 5_000);
    world.lose(random.pick([node, source]));
  }),
  cancel: onSomeVolume(({ world }, id) => world.send('home.cancel', { id })),
  prune: onSomeVolume((scenario, id) =>
    volumeCommands.prune(scenario, id, scenario.random.chance(0.3)),
  ),
  backUp: onSomeVolume(({ world, random }, id) => {
    const newHistory = random.chance(0.3);
    world.send('home.backup', { id, secret: 'restic', method: 'stop', keep: 'last=1', newHistory });
  }),
  restore: onSomeVolume((scenario, id, node) =>
    volumeCommands.restore(scenario, id, node, scenario.random.pick(['', 'bad'])),
  ),
  adopt: onSomeVolume((scenario, id) => {
    const copies = listedCopies(scenario, id);
    if (copies.length > 0) volumeCommands.adopt(scenario, id, scenario.random.pick(copies));
  }),
  releaseVolume: onSomeVolume((scenario, id) => volumeCommands.release(scenario, id)),
  deleteVolume: onSomeVolume(async (scenario, id, node) => {
    const { world, random, disks } = scenario;
    const service = isDirectory(id) ? 'uploads' : 'web';
    world.request(service, replicas(0));
    await scenario.run(5_000);
    disks.remove(node, random.pick([id, id, ...disks.on(node).data.keys()]));
    // as `docker run --volume` does
    if (random.chance(0.2)) disks.createEmpty(node, id);
    if (random.chance(0.5)) world.request(service, replicas(service === 'web' ? 2 : 1));
  }),
  writeToLeftover: onSomeVolume((scenario, id) => {
    const copy = listedCopies(scenario, id).find(
      ({ State, Volume }) => State === 'moved' && !Volume,
    );
    const text = copy && contentOf(scenario, id, copy);
    if (copy && text)
      scenario.disks.on(copy.NodeID).data.set(id, `${text}${scenario.world.newId()};`);
  }),
  fillDisk({ random, disks, nodeIds }) {
    disks.on(random.pick(nodeIds)).isFull = random.chance(0.6);
  },
  destroyNode: onSomeVolume((scenario, _, node) => scenario.destroy(node)),
} satisfies Record<string, (scenario: Scenario) => unknown>;
