import { needsUpgrade } from '../../model/reason.ts';
import { daemonFault, type Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { isOutdated } from '../../model/node-state.ts';
import type { VolumeCopy, VolumeHome } from '../../model/volume-home.ts';
import { didYouMean } from '../../common/nearest.ts';
import { shellWord } from '../../common/shell.ts';
import { quote } from '../../spec/go-text.ts';
import { isVolumeName } from '../../spec/labels/volume.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import type { Context, View } from '../../store/view.ts';
import { listed } from '../../common/words.ts';
import { slotsMounting } from '../../orchestration/volume-placement/claims.ts';
import { hostOfCopy } from '../../orchestration/volume-placement/copies.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { homeProblem } from '../../orchestration/volume-placement/outage.ts';
import type { FieldSchemas, FieldsOf } from '../../common/read-fields.ts';
import { unnamedProblem } from '../../orchestration/volume-placement/kept-paths.ts';
import { type Command, type Decision, field, readBody } from './command.ts';

/**
 * Checks that the commands for local volumes share. A volume's `Home` record lists its copies on the nodes, and its home is the copy
 * that tasks use. In a command's body, `id` is the volume's name, and nodes are given by ID.
 */

export const refuse = (text: string): Fault => daemonFault('FailedPrecondition', text);

/** Defines a command on one volume. It refuses an invalid name, and a volume that is being transferred. */
export const volumeCommand = <Schemas extends FieldSchemas>(
  name: string,
  schemas: Schemas,
  decide: (view: View, home: Home, body: FieldsOf<Schemas>, ctx: Context) => Decision,
): Command => ({
  name,
  decide(view, ctx, input) {
    const { id } = readBody(name, { id: field.id }, input);
    const body = readBody(name, schemas, input);
    if (!isVolumeName(id))
      throw daemonFault('InvalidArgument', `invalid volume name ${quote(id.slice(0, 300))}`);
    const home = view.get('home', id);
    if (home === undefined && view.count('home') >= limits.volumeHomesMax)
      throw refuse(`the swarm already tracks ${limits.volumeHomesMax} volumes`);
    if (home !== undefined) requireIdle(home);
    return decide(view, home ?? { id, copies: [] }, body, ctx);
  },
});

/** Throws while the volume is being transferred. */
export function requireIdle({ id, transfer }: Home): void {
  if (transfer)
    throw refuse(
      `the ${transfer.source.kind} of volume ${id} is still running: wait, or run "natswarm volume cancel ${shellWord(id)}"`,
    );
}

/** Returns the volume's `Home` record. If there is none, it throws `NotFound` with the likely reason. */
export function requireHome(view: View, name: string): VolumeHome {
  const home = view.get('home', name);
  if (home !== undefined) return home;
  const [user] = slotsMounting(view, name);
  if (user !== undefined)
    throw daemonFault(
      'NotFound',
      `volume ${name} not found: no task of ${user.serviceName} has started on it, or it is not tracked, as under natswarm.volumes=any`,
    );
  refuseLinkTarget(view, name);
  const hint = didYouMean(
    volumeDisplayName(name),
    [...view.list('home')].map(({ id }) => volumeDisplayName(id)),
  );
  throw daemonFault('NotFound', `volume ${volumeDisplayName(name)} not found${hint}`);
}

/** Returns the volume's home on `nodeId`, or by default its only home. Throws if there is none, or if its data is missing. */
export function requireLiveCopy(view: View, name: string, nodeId = ''): VolumeCopy {
  const copy = requireOneHome(view, name, nodeId);
  if (copy.state === 'missing') throw refuse(homeProblem(view, name, copy));
  return copy;
}

/** Returns the volume's home on `nodeId`, or its only home if that is ''. Unlike `requireLiveCopy`, it accepts missing data. */
export function requireOneHome(view: View, name: string, nodeId: string): VolumeCopy {
  const live = homesOf(requireHome(view, name));
  const [copy, other] = live.filter((one) => nodeId === '' || one.nodeId === nodeId);
  if (copy === undefined)
    throw refuse(`volume ${name} has no home${nodeId && ` on node ${hostOfNode(view, nodeId)}`}`);
  if (other !== undefined)
    throw refuse(
      `volume ${name} is split over ${listed(live.map((one) => hostOfCopy(view, one)))}: name one of these nodes`,
    );
  return copy;
}

/** Throws unless the node can work on volumes now: it must be ready, with a natswarm that is not outdated. */
export function requireStorageNode(view: View, nodeId: string): void {
  if (nodeId === '') throw daemonFault('InvalidArgument', 'a target node is required');
  if (isNodeUp(view, nodeId)) return;
  const state = isOutdated(view.node(nodeId)) ? needsUpgrade : 'is not ready';
  throw refuse(`node ${hostOfNode(view, nodeId)} ${state}`);
}

/** Throws for an anonymous volume that cannot be read yet, because it gets its name only when its present container ends. */
export function requireNamed(view: View, name: string, nodeId: string): void {
  const problem = unnamedProblem(view, name, nodeId);
  if (problem) throw refuse(`volume ${name} cannot be read yet, because ${problem}`);
}

/** Returns the node that a request gives as `node` or as its synonym `to`. Throws if they differ. */
export function oneNode(node: string, to: string): string {
  if (node && to && node !== to)
    throw daemonFault('InvalidArgument', '"to" and "node" mean the same, but name different nodes');
  return node || to;
}

/**
 * Throws if `name` is an untracked directory to which a tracked path leads through a symbolic link.
 * For example, `/mnt/data` is refused if `/data` is tracked and links to it.
 */
export function refuseLinkTarget(view: View, name: string): void {
  if (view.get('home', name) !== undefined) return;
  const path = volumeDisplayName(name);
  const linked = [...view.list('home')].find(({ copies }) =>
    copies.some(({ realPath }) => realPath === path),
  );
  if (linked !== undefined)
    throw daemonFault(
      'NotFound',
      `volume ${path} not found: that directory is tracked as ${volumeDisplayName(linked.id)}`,
    );
}
