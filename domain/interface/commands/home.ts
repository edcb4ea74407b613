import { isDown } from '../../model/node-state.ts';
import { type Task, taskName } from '../../model/objects.ts';
import type { VolumeCopy, VolumeTransfer } from '../../model/volume-home.ts';
import { volumeOperations } from '../operations/volume.ts';
import { shellWord } from '../../common/shell.ts';
import { quote } from '../../spec/go-text.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { fateOf, pathReports } from '../../volumes/discovery/directory-checks.ts';
import { homeAbsence } from '../../volumes/transfers/erasure.ts';
import { pinsFollowing } from '../../volumes/transfers/pins.ts';
import {
  evictions,
  isOrphanedVolume,
  slotsMounting,
  tasksUsing,
} from '../../orchestration/volume-placement/claims.ts';
import {
  hostOfCopy,
  isAdoptable,
  newCopy,
  putHome,
  volumeOfCopy,
} from '../../orchestration/volume-placement/copies.ts';
import { pathOfDirectory } from '../../orchestration/volume-placement/directories.ts';
import {
  adopted,
  contendersOf,
  givenUp,
  pruned,
  staging,
  vanished,
} from '../../orchestration/volume-placement/lifecycle.ts';
import { replacementAdvice } from '../../orchestration/volume-placement/outage.ts';
import { listed } from '../../common/words.ts';
import { field } from './command.ts';
import {
  volumeCommand,
  refuse,
  requireHome,
  requireOneHome,
  requireStorageNode,
} from './home-checks.ts';
import { requireUnpruned } from './home-transfer.ts';
import { pathAdoption } from './host-path.ts';

/**
 * The commands that choose among the copies of a local volume. The home is the copy that tasks use. A spare is a second Docker volume on
 * a node, with incoming data or replaced files. In a command's body, `copy` is the name of a copy's Docker volume.
 */

const chosenCopy = { node: field.text, copy: field.text } as const;
const chosenHome = { node: field.text, reports: pathReports } as const;

const usersOf = (view: View, { id }: Home, copies: readonly VolumeCopy[]): readonly Task[] =>
  copies.flatMap(({ nodeId }) => tasksUsing(view, id, nodeId));

/**
 * Returns the copy on a node that `natswarm volume adopt` should make the home, or undefined if no such copy is recorded.
 * `name` is the value of `--copy`, or ''. The node's main copy is the Docker volume that has the volume's own name. In order:
 * - If `name` is not the volume's own name, it returns the spare with that name, or throws.
 * - If `name` is the volume's own name, or the main copy's data is not missing, it returns the main copy.
 * - Without an adoptable spare, it returns the main copy, or else any copy on the node.
 * - With one adoptable spare, it returns that spare. With several, it throws.
 */
export function copyToAdopt(
  view: View,
  home: Home,
  nodeId: string,
  name: string,
): VolumeCopy | undefined {
  const where = `node ${hostOfNode(view, nodeId)}`;
  const all = home.copies.filter((copy) => copy.nodeId === nodeId);
  // Only a spare has `volume`. The copy without it is the Docker volume that tasks on the node mount.
  const mainCopy = all.find(({ volume }) => volume === undefined);
  const spares = all.filter((copy) => copy.volume && isAdoptable(copy));
  if (name !== '' && name !== home.id) {
    const spare = all.find(({ volume }) => volume === name);
    if (spare) return spare;
    throw refuse(`${where} has no copy ${quote(name.slice(0, 300))}: see "natswarm volume ls"`);
  }
  if (name !== '' || (mainCopy && mainCopy.state !== 'missing')) return mainCopy;
  if (spares.length === 0) return mainCopy ?? all[0];
  if (spares.length === 1) return spares[0];
  throw refuse(
    `${where} has the copies ${listed(spares.map(({ volume = '' }) => volume))}: choose one with --copy`,
  );
}

function adoptionWarnings(
  view: View,
  home: Home,
  nodeId: string,
  copy?: VolumeCopy,
): readonly string[] {
  // A completed move leaves a mark on its source. `staged` data has arrived in a transfer that did not finish.
  if (copy?.mark)
    return [
      `this copy is outdated: a move has taken its data to node ${copy.mark.hostname}, and it lacks what was written there`,
    ];
  if (copy?.state === 'staged')
    return [
      'this copy is from an interrupted transfer: it may lack recent changes, and its files may be inconsistent with each other. Check the data',
    ];
  return home.copies
    .filter((one) => one.nodeId === nodeId && one.state === 'staged')
    .map(
      (one) =>
        `node ${hostOfCopy(view, one)} also has newer, possibly inconsistent data from an interrupted move. To use that, add --copy ${shellWord(volumeOfCopy(home, one))}`,
    );
}

/**
 * Serves `natswarm volume adopt`: makes a copy on the given node the only home, and evicts the tasks that use other copies. The caller
 * checks that the copy exists. A spare is exchanged with the node's volume in a transfer, whose ID is the result.
 * For a bind-mounted path that is not tracked as a volume, it ties the path's replicas to the node, and the path stays untracked.
 */
export const homeAdopt = volumeCommand('home.adopt', chosenCopy, (view, home, body, ctx) => {
  const to = body.node;
  requireStorageNode(view, to);
  const path = pathOfDirectory(home.id);
  const isUntracked = path !== undefined && slotsMounting(view, home.id).length === 0;
  const pathChanges = isUntracked ? pathAdoption(view, path, to) : undefined;
  if (pathChanges && homesOf(home).length === 0)
    return { changes: pathChanges, result: { warnings: [] } };

  const copy = copyToAdopt(view, home, to, body.copy);
  if (copy?.state === 'partial' || copy?.erasingAt !== undefined)
    throw refuse(`the copy on node ${hostOfNode(view, to)} is incomplete`);
  const warnings = adoptionWarnings(view, home, to, copy);

  // Only a spare has `volume`. Its files must first replace those of the Docker volume that tasks mount.
  if (copy?.volume !== undefined) {
    requireUnpruned(view, home, to);
    const id = ctx.newId();
    const transfer = spareExchange(id, to, copy.volume);
    return { changes: [putHome({ ...staging(home, copy), transfer })], result: { id, warnings } };
  }

  // The node's own Docker volume becomes the home at once, and tasks that use a competing copy on another node are stopped.
  const newHome = newCopy(view, to, 'live');
  const competingUsers = usersOf(view, home, contendersOf(home, newHome));
  const usersElsewhere = competingUsers.filter(({ nodeId }) => nodeId !== to);
  return {
    changes: [
      putHome(adopted(home, newHome, ctx.now)),
      ...(pathChanges ?? []),
      ...evictions(usersElsewhere),
      ...pinsFollowing(view, home.id, to, ctx.now),
    ],
    result: { warnings },
  };
});

/** Returns the transfer that adopts a spare. The data is on the node already, so it begins by stopping the volume's users. */
const spareExchange = (id: string, to: string, spare: string): VolumeTransfer => ({
  id,
  to,
  source: { kind: 'adopt' },
  spare,
  mayOverwrite: true,
  step: 'stop',
});

/** Serves `natswarm volume release`: lets the volume's users start on an empty volume. Deletes nothing. */
export const homeGiveUp = volumeCommand('home.release', chosenHome, (view, { id }, body) => {
  const home = requireHome(view, id);
  const homes = homesOf(home).length > 0 ? [requireOneHome(view, id, body.node)] : [];
  const users = usersOf(view, home, homes);
  const running = users.find(
    ({ nodeId, status }) => status.state === 'running' && !isDown(view.node(nodeId)),
  );
  // unlike a volume, a directory can be deleted while a task runs on it
  const deleted = homes.find((copy) => fateOf(body.reports, home, copy) === 'missing');
  if (running && !deleted) throw refuse(`${taskName(running)} is running on volume ${id}`);
  const next = givenUp(deleted ? vanished(home, deleted) : home, homes);
  return { changes: [putHome(next), ...evictions(users)], result: {} };
});

/** Requests the erasure of leftover copies, and of the anonymous volume of a removed service. */
export const homePrune = volumeCommand(
  'home.prune',
  { ...chosenCopy, expect: field.text },
  (view, { id }, body) => {
    const home = requireHome(view, id);
    // `expect` is the state in which the client has seen the copies. `moved` copies are the sources of completed moves. A user who prunes
    // all `moved` copies has not named this volume. So the volume's data must still exist at its home, even if its service was removed.
    // In other requests, the home need not exist if the data is given up: its service was removed, or a user has released the volume.
    const needsNewerCopy = body.expect === 'moved';
    const isGivenUp = !needsNewerCopy && (isOrphanedVolume(view, home) || home.isReleased === true);
    const absence = isGivenUp ? undefined : homeAbsence(view, home);
    if (absence !== undefined)
      throw refuse(
        `${absence}, so a leftover copy may be the only one. First ${replacementAdvice(view, id)}`,
      );
    const chosen = copiesToPrune(home, body);
    const updated = chosen.reduce<Home>((record, copy) => pruned(record, copy, isGivenUp), home);
    return { changes: [putHome(updated)], result: {} };
  },
);

/** Returns the copies that a request selects. An empty `node` or `copy` selects all. Throws if one is not in the state `expect`. */
function copiesToPrune(
  home: Home,
  { node, copy: name, expect: expected }: Readonly<Record<'node' | 'copy' | 'expect', string>>,
): readonly VolumeCopy[] {
  const chosen = home.copies
    .filter((copy) => node === '' || copy.nodeId === node)
    .filter((copy) => name === '' || volumeOfCopy(home, copy) === name);
  if (name !== '' && chosen.length === 0)
    throw refuse(
      `volume ${home.id} has no copy ${quote(name.slice(0, 300))}: see "natswarm volume ls"`,
    );
  const changed = chosen.find(({ state }) => expected !== '' && state !== expected);
  if (changed)
    throw refuse(
      `the copy is ${changed.state} now, not ${quote(expected.slice(0, 20))}: see "natswarm doctor"`,
    );
  return chosen;
}

/** Records the project files with which a deploy has filled the volume. A volume that starts empty has no copy yet. */
export const homeSeed = volumeCommand(
  'home.seed',
  { files: volumeOperations['volume.seed'].request.files },
  (_view, home, { files }) => ({
    changes: [putHome({ ...home, seed: files })],
    result: { id: home.id },
  }),
);
