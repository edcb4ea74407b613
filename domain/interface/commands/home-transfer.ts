import { activeBackupOf, repositorySecret, secretOfBackups } from '../../volumes/backups/backup.ts';
import { daemonFault } from '../../common/errors.ts';
import { keptDataLevel, levelOf } from '../../store/format/levels.ts';
import { limits } from '../../common/limits.ts';
import { isDown } from '../../model/node-state.ts';
import { isRestoring } from '../../model/recovery.ts';
import type { TransferSource, VolumeCopy, VolumeTransfer } from '../../model/volume-home.ts';
import type { FieldsOf } from '../../common/read-fields.ts';
import { verificationEnded } from '../../volumes/recovery/verification.ts';
import { canRefill } from '../../orchestration/replicas/quorum.ts';
import { needsUpgrade } from '../../model/reason.ts';
import { shellWord } from '../../common/shell.ts';
import { keepsAnonymous } from '../../spec/labels/volume.ts';
import { isVolumeName } from '../../spec/labels/volume.ts';
import type { Change } from '../../store/changes.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { Context, View } from '../../store/view.ts';
import { bindObstacle } from '../../volumes/transfers/pins.ts';
import {
  isIrreversible,
  memberObstacle,
  transferFailed,
} from '../../volumes/transfers/transfer.ts';
import { presentUsers, slotsMounting } from '../../orchestration/volume-placement/claims.ts';
import {
  copyOn,
  hostOfCopy,
  newCopy,
  putHome,
  spareName,
} from '../../orchestration/volume-placement/copies.ts';
import {
  isDirectory,
  volumeDisplayName,
} from '../../orchestration/volume-placement/directories.ts';
import { staging } from '../../orchestration/volume-placement/lifecycle.ts';
import { isOutdatedCopy, outdatedProblem } from '../../orchestration/volume-placement/marks.ts';
import { refillAdvice, moveAdvice } from '../../orchestration/volume-placement/outage.ts';
import { sizeText } from '../../orchestration/volume-placement/overwrite.ts';
import { type Command, command, type Decision, field, textFields } from './command.ts';
import {
  oneNode,
  volumeCommand,
  refuse,
  requireHome,
  requireIdle,
  requireLiveCopy,
  requireNamed,
  requireStorageNode,
} from './home-checks.ts';
import { groupOf, requireFit, requireNoHostPath, requireRehoming } from './home-fit.ts';

/**
 * The commands that transfer a local volume's data to a node: move, import and restore. A volume's `Home` record lists its copies.
 * A home is a copy that tasks use (`homesOf`); a volume with several homes is split. The volume's users are the replicas that mount it.
 * The data arrives in a spare, which is a second Docker volume on the target node. `staging` records a copy that a transfer writes to.
 */

const target = { node: field.text, to: field.text, overwrite: field.flag } as const;
type Target = FieldsOf<typeof target>;

const targetIn = (body: Target): string => oneNode(body.node, body.to);

/** Refuses to use the volume's copy on this node while that copy is being deleted. */
export function requireUnpruned(view: View, home: Home, nodeId: string): void {
  if (copyOn(home, nodeId)?.isPruned)
    throw refuse(
      `the old copy of volume ${home.id} on node ${hostOfNode(view, nodeId)} is being deleted: try again`,
    );
}

/**
 * Refuses to transfer an anonymous volume to a node that runs natswarm 0.7, unless all its users have the label that preserves anonymous
 * volumes. Without that label, such a node would not mount the volume, and the task would start without its data.
 */
function requireAnonymousVolumeSupport(view: View, home: Home, nodeId: string): void {
  if (home.anonymousOf === undefined || levelOf(view.node(nodeId)?.description) >= keptDataLevel)
    return;
  const users = homesOf(home).flatMap((copy) => presentUsers(view, home.id, copy));
  if (users.some(({ serviceLabels }) => !keepsAnonymous(serviceLabels)))
    throw refuse(
      `node ${hostOfNode(view, nodeId)} would not mount volume ${home.id}, and ${needsUpgrade}`,
    );
}

/** Returns the change that records a new transfer and its spare. Throws if the volume or the target node is not ready for it. */
function beginTransfer(view: View, home: Home, given: Omit<VolumeTransfer, 'step'>): Change {
  const { id, to, source } = given;
  const { state } = copyOn(home, to) ?? {};
  const isMove = source.kind === 'move';
  requireIdle(home);
  if (home.id.length < 2)
    throw daemonFault('InvalidArgument', 'a volume name needs at least two characters');
  requireStorageNode(view, to);
  requireAnonymousVolumeSupport(view, home, to);
  // A `partial` copy is the remains of a failed transfer. Its deletion may wait for a source node that never returns, so it does not
  // block a new transfer unless the erasure has begun.
  const isDisposable = state === 'partial' && copyOn(home, to)?.erasingAt === undefined;
  if (!isDisposable) requireUnpruned(view, home, to);
  if (isMove && homesOf(home).some(({ nodeId }) => nodeId === to))
    throw refuse(
      `there is already a home of volume ${home.id} on node ${hostOfNode(view, to)}. "natswarm volume ls" shows its copies; if it has several homes, choose one with "natswarm volume adopt"`,
    );
  if (home.copies.filter(({ volume }) => volume).length >= limits.volumeSparesMax)
    throw refuse(
      `volume ${home.id} has too many leftover copies: run "natswarm volume prune ${shellWord(home.id)}"`,
    );
  // A `moved` copy is the source of an earlier move, and a move back may overwrite that copy. A restore or an import needs --overwrite
  // for it, because the `moved` copy may be the last copy of the data by then.
  const mayOverwrite = given.mayOverwrite || state === 'partial' || (state === 'moved' && isMove);
  const transfer = { ...given, mayOverwrite, step: isMove ? 'inspect' : 'prepare' } as const;
  const base = isDisposable ? staging(home, newCopy(view, to, 'partial')) : home;
  // The spare is recorded before the node creates it, so that no failure leaves an unknown volume behind.
  const spare = spareName(home.id, id);
  const staged = staging(base, { ...newCopy(view, to, 'partial'), volume: spare });
  return putHome({ ...staged, transfer: { ...transfer, spare } });
}

/** Refuses to move a group that includes a bind-mounted directory. */
function requireVolumes(view: View, homes: readonly Home[]): void {
  const directories = homes.filter(({ id }) => isDirectory(id));
  const [first] = directories;
  if (first === undefined) return;
  const service = view.service(slotsMounting(view, first.id)[0]?.serviceId ?? '');
  const paths = directories.map(({ id }) => volumeDisplayName(id));
  throw refuse(
    service ? bindObstacle(service, paths) : `a directory cannot be moved: ${moveAdvice(first.id)}`,
  );
}

/** Refuses an outdated copy: after a move its tasks would start on that data, and a backup would wait for a user's choice. */
export function requireCurrent(view: View, homes: readonly Home[], nodeId: string): void {
  for (const home of homes) {
    const copy = copyOn(home, nodeId);
    if (copy && isOutdatedCopy(copy)) throw refuse(outdatedProblem(view, home.id, copy));
  }
}

/** Starts to move a volume to another node, with the other volumes that its users need. Returns the transfer's `{id}`. */
export const homeMove = volumeCommand(
  'home.move',
  { ...target, from: field.text },
  (view, { id: name }, body, ctx) => {
    const { nodeId: from } = requireLiveCopy(view, name, body.from);
    requireStorageNode(view, from);
    const { homes, users } = groupOf(view, name, from);
    requireVolumes(view, homes);
    requireCurrent(view, homes, from);
    // An anonymous volume may get its name only when its present container ends, and cannot be read before.
    for (const { id } of homes) requireNamed(view, id, from);
    const transfer = {
      id: ctx.newId(),
      to: targetIn(body),
      source: { kind: 'move', from },
      mayOverwrite: body.overwrite,
    } as const;
    const changes = homes.map((home) => beginTransfer(view, home, transfer));
    requireNoHostPath(view, users, transfer.to);
    requireFit(view, users, transfer.to, ctx.now);
    // A move stops the volumes' users, which may not be safe for a member of a replicated database.
    const obstacle = memberObstacle(view, homes, ctx.now);
    if (obstacle !== undefined) throw refuse(obstacle);
    return { changes, result: { id: transfer.id } };
  },
);

function liveDataText(view: View, home: Home, copy: VolumeCopy, source: TransferSource): string {
  const host = hostOfCopy(view, copy);
  const size = `${sizeText(copy.bytes)}${copy.bytes === undefined ? '' : ' when last measured'}`;
  const flags =
    source.kind === 'restore'
      ? ` --source ${shellWord(volumeDisplayName(source.volume))}${source.snapshot && ` --snapshot ${shellWord(source.snapshot)}`}`
      : '';
  return (
    `volume ${volumeDisplayName(home.id)} has data on node ${host} (${size}). That is the live copy, with all writes until now. ` +
    `To keep it, use another volume: "natswarm volume ${source.kind} NEW${flags} --to ${shellWord(host)}". To replace it, add --overwrite`
  );
}

/** Begins an import or a restore, by default on the volume's present node. Live data on a node that is not down needs --overwrite. */
function replaceData(
  view: View,
  home: Home,
  body: Target,
  ctx: Context,
  source: TransferSource,
): Decision {
  const [currentHome, secondHome] = homesOf(home);
  const mayOverwrite = body.overwrite;
  if (secondHome !== undefined)
    throw refuse(`volume ${home.id} is split: choose one copy with "natswarm volume adopt" first`);
  if (currentHome?.state === 'live' && !isDown(view.node(currentHome.nodeId)) && !mayOverwrite)
    throw refuse(liveDataText(view, home, currentHome, source));
  const id = ctx.newId();
  const to = targetIn(body) || (currentHome?.nodeId ?? '');
  const change = beginTransfer(view, home, { id, source, to, mayOverwrite });
  const warnings = [
    // during a recovery, the nodes are paused and lack their labels
    ...(isRestoring(view) ? [] : requireRehoming(view, home, to, ctx.now)),
    ...(source.kind === 'restore' && canRefill(view, home.id)
      ? [
          `the cluster of this member has moved on since the backup. If it cannot rejoin, ${refillAdvice(home.id)}`,
        ]
      : []),
  ];
  return { changes: [change], result: { id, warnings } };
}

/** Starts to import an archive into a volume, and returns the transfer's `{id, warnings}`. The target then waits for the archive. */
export const homeImport = volumeCommand(
  'home.import',
  { ...target, implicit: field.flag },
  (view, home, body, ctx) =>
    replaceData(view, home, body, ctx, {
      kind: 'import',
      ...(body.implicit && { isImplicit: true }),
    }),
);

/** Starts to restore a volume from a backup, and returns the transfer's `{id, warnings}`. */
export const homeRestore = volumeCommand(
  'home.restore',
  { ...target, ...textFields('source', 'secret', 'snapshot') },
  (view, home, body, ctx) => {
    const [volume, snapshot] = [body.source || home.id, body.snapshot.replace(/^latest$/, '')];
    if (!isVolumeName(volume) || !/^[0-9a-f]{0,64}$/.test(snapshot))
      throw daemonFault(
        'InvalidArgument',
        'the source must be the name of a volume, and the snapshot an ID from "natswarm volume snapshots"',
      );
    const secret = secretOfBackups(view, volume, body.secret);
    repositorySecret(view, secret);
    return replaceData(view, home, body, ctx, { kind: 'restore', volume, secret, snapshot });
  },
);

/** Cancels the volume's transfer, or else its verification, or else the present run of its backup. */
export const homeCancel: Command = command('home.cancel', { id: field.id }, (view, _ctx, body) => {
  const home = requireHome(view, body.id);
  const { id, transfer } = home;
  if (transfer && isIrreversible(view, transfer))
    throw refuse(`node ${hostOfNode(view, transfer.to)} is already replacing the files`);
  if (transfer) return { changes: transferFailed(view, transfer.id, 'cancelled'), result: {} };
  if (home.verification?.request) return { changes: verificationEnded(view, home), result: {} };
  const task = activeBackupOf(view, id);
  if (task === undefined) throw refuse(`volume ${id} is not being transferred or backed up`);
  const fields = { desired: 'shutdown', isCancelled: true } as const;
  return { changes: [{ op: 'patch', kind: 'task', id: task.id, fields }], result: {} };
});
