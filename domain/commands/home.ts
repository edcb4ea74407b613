import { daemonFault, type Fault } from '../errors.ts';
import { homesLevel, levelOf } from '../format/levels.ts';
import { limits } from '../limits.ts';
import { type Task, taskName } from '../model/objects.ts';
import type {
  TransferSource,
  VolumeCopy,
  VolumeHome,
  VolumeTransfer,
} from '../model/volume-home.ts';
import { didYouMean } from '../nearest.ts';
import { isDown } from '../network/table.ts';
import { newTask } from '../orchestrate/new-task.ts';
import { explainRefusal } from '../schedule/explain.ts';
import { filtersOf } from '../schedule/filter.ts';
import { loadedNodes, loadOf } from '../schedule/load.ts';
import { backupPlanOf } from '../spec/backup-labels.ts';
import { quote } from '../spec/go-text.ts';
import { isVolumeName } from '../spec/volume-labels.ts';
import type { Change } from '../store/changes.ts';
import type { Context, View } from '../store/view.ts';
import { listed } from '../troubles/trouble.ts';
import { backupJobOf, repositorySecret } from '../volumes/backup.ts';
import {
  type Claimant,
  claimsOf,
  evictions,
  presentUsers,
  slotNameOf,
  tasksUsing,
} from '../volumes/claims.ts';
import {
  copiesIn,
  copyOn,
  type Home,
  hostOfCopy,
  hostOfNode,
  isNodeUp,
  isOrphanedVolume,
  newCopy,
  putHome,
  rehomed,
  retiredCopy,
} from '../volumes/copies.ts';
import { isPastReturn, transferFailed } from '../volumes/transfer.ts';
import { Body } from './body.ts';
import type { Command, Decision } from './command.ts';
import { requireFeature } from './feature.ts';

/** Commands for local volumes. `id` is the volume's name; nodes are given by ID. */

const refuse = (text: string): Fault => daemonFault('FailedPrecondition', text);

/** A command on one volume that is not being transferred. */
const onVolume = (
  command: string,
  decide: (view: View, home: Home, body: Body, ctx: Context) => Decision,
): Command => ({
  decide(view, ctx, input) {
    const body = new Body(command, input);
    const id = body.id();
    requireFeature(view, homesLevel, 'operations on local volumes');
    if (!isVolumeName(id))
      throw daemonFault('InvalidArgument', `invalid volume name ${quote(id.slice(0, 300))}`);
    const home = view.get('home', id);
    if (home === undefined && view.count('home') >= limits.volumeHomesMax)
      throw refuse(`the swarm already tracks ${limits.volumeHomesMax} volumes`);
    if (home !== undefined) requireIdle(home);
    return decide(view, home ?? { id, copies: [] }, body, ctx);
  },
});

function requireIdle({ id, transfer }: Home): void {
  if (transfer)
    throw refuse(
      `the ${transfer.source.kind} of volume ${id} is still running: wait, or run "natswarm volume cancel ${id}"`,
    );
}

export function requireHome(view: View, name: string): VolumeHome {
  const home = view.get('home', name);
  if (home !== undefined) return home;
  const hint = didYouMean(
    name,
    [...view.list('home')].map(({ id }) => id),
  );
  throw daemonFault('NotFound', `volume ${name} not found${hint}`);
}

/** The volume's home: the one on `nodeId`, or the only one. */
export function requireLiveCopy(view: View, name: string, nodeId = ''): VolumeCopy {
  const live = copiesIn(requireHome(view, name), 'live');
  const [copy, other] = live.filter((one) => nodeId === '' || one.nodeId === nodeId);
  if (copy === undefined)
    throw refuse(`volume ${name} has no home${nodeId && ` on node ${hostOfNode(view, nodeId)}`}`);
  if (other !== undefined)
    throw refuse(
      `volume ${name} is split over ${listed(live.map((one) => hostOfCopy(view, one)))}: name one of these nodes`,
    );
  return copy;
}

export function requireStorageNode(view: View, nodeId: string): void {
  if (nodeId === '') throw daemonFault('InvalidArgument', 'a target node is required');
  if (!isNodeUp(view, nodeId)) throw refuse(`node ${hostOfNode(view, nodeId)} is not ready`);
  if (levelOf(view.node(nodeId)?.description) < homesLevel)
    throw refuse(`node ${hostOfNode(view, nodeId)} runs an older natswarm: upgrade it`);
}

function beginTransfer(view: View, home: Home, given: Omit<VolumeTransfer, 'step'>): Change {
  const { to, source } = given;
  const there = copyOn(home, to);
  const where = `volume ${home.id} on node ${hostOfNode(view, to)}`;
  requireIdle(home);
  requireStorageNode(view, to);
  if (there?.isPruned) throw refuse(`the old copy of ${where} is being deleted: try again`);
  if (there?.state === 'live' && source.kind === 'move')
    throw refuse(`there is already a home of ${where}`);
  // what a move has left may be the last copy when a restore is needed
  const mayOverwrite =
    given.mayOverwrite ||
    there?.state === 'partial' ||
    (there?.state === 'moved' && source.kind === 'move');
  return putHome({
    ...home,
    transfer: { ...given, mayOverwrite, step: source.kind === 'move' ? 'inspect' : 'prepare' },
  });
}

/** The volumes on a node that are tied to this one through their users, and those users. */
function groupOf(
  view: View,
  name: string,
  nodeId: string,
): { readonly homes: readonly Home[]; readonly users: readonly Claimant[] } {
  const [names, homes, users] = [new Set([name]), [] as Home[], new Map<string, Claimant>()];
  for (const one of names) {
    const home = view.get('home', one);
    const copy = copyOn(home, nodeId);
    if (home === undefined || copy?.state !== 'live') continue;
    homes.push(home);
    for (const user of [...tasksUsing(view, one, nodeId), ...presentUsers(view, one, copy)]) {
      users.set(slotNameOf(user), user);
      for (const claim of claimsOf(view, user)) names.add(claim.name);
    }
  }
  return { homes, users: [...users.values()] };
}

/** Refuses a target on which the users, taken together, could not start. */
function requireFit(view: View, users: readonly Claimant[], nodeId: string, now: number): void {
  const nodes = loadedNodes(view);
  const host = nodes.host(nodeId);
  for (const { serviceId, slot } of users) {
    const service = view.service(serviceId);
    if (host === undefined || service === undefined) continue;
    const task = { ...newTask(service, slot, now, {}), id: '', meta: service.meta };
    const refusal = explainRefusal(filtersOf(task, view), host);
    if (refusal !== undefined)
      throw refuse(
        `${service.spec.Name} could not run on node ${hostOfNode(view, nodeId)}: ${refusal}`,
      );
    nodes.add(host, loadOf(task));
  }
}

/** `{id, node, from?, overwrite?}` → `{id}` of the transfer. */
export const homeMove = onVolume('home.move', (view, { id: name }, body, ctx) => {
  const { nodeId: from } = requireLiveCopy(view, name, body.text('from'));
  requireStorageNode(view, from);
  const { homes, users } = groupOf(view, name, from);
  const [id, to] = [ctx.newId(), body.text('node')];
  const transfer = {
    id,
    to,
    source: { kind: 'move', from },
    mayOverwrite: body.flag('overwrite'),
  } as const;
  const changes = homes.map((home) => beginTransfer(view, home, transfer));
  requireFit(view, users, to, ctx.now);
  return { changes, result: { id } };
});

function replaceData(
  view: View,
  home: Home,
  body: Body,
  id: string,
  source: TransferSource,
): Decision {
  const [live, other] = copiesIn(home, 'live');
  const mayOverwrite = body.flag('overwrite');
  if (other !== undefined)
    throw refuse(`volume ${home.id} is split: choose one copy with "natswarm volume adopt" first`);
  if (live && !isDown(view.node(live.nodeId)) && !mayOverwrite)
    throw refuse(
      `volume ${home.id} has data on node ${hostOfCopy(view, live)}: replace it with --overwrite, or use another volume`,
    );
  const to = body.text('node') || (live?.nodeId ?? '');
  return { changes: [beginTransfer(view, home, { id, source, to, mayOverwrite })], result: { id } };
}

/** `{id, node?, overwrite?}` → `{id}` of the transfer, whose target then waits for the archive. */
export const homeImport = onVolume('home.import', (view, home, body, ctx) =>
  replaceData(view, home, body, ctx.newId(), { kind: 'import' }),
);

/** `{id, node?, source?, secret?, snapshot?, overwrite?}` → `{id}` of the transfer. */
export const homeRestore = onVolume('home.restore', (view, home, body, ctx) => {
  const [volume, snapshot] = [body.text('source') || home.id, body.text('snapshot')];
  if (!isVolumeName(volume) || !/^[0-9a-f]{0,64}$/.test(snapshot))
    throw daemonFault(
      'InvalidArgument',
      'the source must be the name of a volume, and the snapshot an ID of restic',
    );
  const job = backupJobOf(view, volume);
  const secret = body.text('secret') || (job && backupPlanOf(job.spec.TaskTemplate)?.secret);
  if (!secret)
    throw refuse(
      `volume ${volume} has no backup job: name the secret with its repository (--secret)`,
    );
  repositorySecret(view, secret);
  return replaceData(view, home, body, ctx.newId(), { kind: 'restore', volume, secret, snapshot });
});

/** `{id}` → `{}` */
export const homeCancel: Command = {
  decide(view, _ctx, input) {
    const { id, transfer } = requireHome(view, new Body('home.cancel', input).id());
    if (transfer === undefined) throw refuse(`volume ${id} is not being transferred`);
    if (isPastReturn(view, transfer))
      throw refuse(`node ${hostOfNode(view, transfer.to)} is already replacing the files`);
    return { changes: transferFailed(view, transfer.id, 'cancelled'), result: {} };
  },
};

const usersOf = (view: View, { id }: Home, copies: readonly VolumeCopy[]): readonly Task[] =>
  copies.flatMap(({ nodeId }) => tasksUsing(view, id, nodeId));

/** `{id, node}` → `{}`. Makes the copy on that node the only home. The caller checks that it exists. */
export const homeAdopt = onVolume('home.adopt', (view, home, body, { now }) => {
  const nodeId = body.text('node');
  requireStorageNode(view, nodeId);
  const { state, isPruned } = copyOn(home, nodeId) ?? {};
  if (state === 'partial' || isPruned)
    throw refuse(`the copy on node ${hostOfNode(view, nodeId)} is incomplete`);
  const former = home.copies.filter((copy) => ['live', 'found', 'abandoned'].includes(copy.state));
  const target = { ...newCopy(view, nodeId, 'live'), confirmedAt: now };
  const others = usersOf(view, home, former).filter((task) => task.nodeId !== nodeId);
  return {
    changes: [putHome(rehomed(home, target, former, 'replaced')), ...evictions(others)],
    result: {},
  };
});

/** `{id, node?}` → `{}`. Lets the volume's users start on an empty volume. Deletes nothing. */
export const homeRelease = onVolume('home.release', (view, { id }, body) => {
  const home = requireHome(view, id);
  const live =
    copiesIn(home, 'live').length > 0 ? [requireLiveCopy(view, id, body.text('node'))] : [];
  const users = usersOf(view, home, live);
  const running = users.find(
    ({ nodeId, status }) => status.state === 'running' && !isDown(view.node(nodeId)),
  );
  if (running) throw refuse(`${taskName(running)} is running on volume ${id}`);
  const copies = home.copies.map((copy) =>
    live.includes(copy) || copy.state === 'found' ? retiredCopy(copy, 'replaced') : copy,
  );
  return {
    changes: [
      putHome({ ...home, copies, isReleased: true, survey: undefined }),
      ...evictions(users),
    ],
    result: {},
  };
});

/** `{id, node?}` → `{}`. Has leftover copies deleted, and the anonymous volume of a removed service. */
export const homePrune = onVolume('home.prune', (view, { id }, body) => {
  const home = requireHome(view, id);
  const live = copiesIn(home, 'live');
  const isUnused = isOrphanedVolume(view, home);
  if (
    !isUnused &&
    !home.isReleased &&
    !(live.length > 0 && live.every(({ nodeId }) => isNodeUp(view, nodeId)))
  )
    throw refuse(`volume ${id} has no available home, so a leftover copy may be the only one`);
  const copies = home.copies.map((copy): VolumeCopy => {
    if (copy.nodeId !== (body.text('node') || copy.nodeId)) return copy;
    if (copy.state === 'live' && !isUnused) return { ...copy, leftBy: undefined };
    return {
      ...retiredCopy(copy, copy.state === 'partial' ? 'partial' : 'replaced'),
      isPruned: true,
      error: undefined,
    };
  });
  return { changes: [putHome({ ...home, copies })], result: {} };
});
