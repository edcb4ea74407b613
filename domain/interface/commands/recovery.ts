import { errorText } from '../../common/errors.ts';
import {
  isRestoring,
  type Recovery,
  recoveryId,
  recoveryOf,
  type RecoverySettings,
} from '../../model/recovery.ts';
import { requireNoDrill } from '../../volumes/recovery/drill.ts';
import { accessOf, storageDigest } from '../../volumes/recovery/repository.ts';
import { canRunVerification, withVerification } from '../../volumes/recovery/verification.ts';
import { requireSchedule } from '../../volumes/recovery/volume-labels.ts';
import { shellWord } from '../../common/shell.ts';
import { defaultKeep, isKeepRule, keepForm, keepRulesIn } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import { invalid } from '../../spec/faults.ts';
import { never } from '../../spec/labels/schedule.ts';
import { type Change, patchNode, patchOf } from '../../store/changes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { awaitsConsent, repositorySecret, secretOfBackups } from '../../volumes/backups/backup.ts';
import { volumeUses } from '../../orchestration/volume-placement/mounts.ts';
import { type Command, type CommandContext, command, field, textFields } from './command.ts';
import { existing } from './faults.ts';
import { refuse, requireHome } from './home-checks.ts';

const defaults = {
  secret: '',
  schedule: '0 3 * * *',
  verifySchedule: '0 5 * * 0',
  keep: defaultKeep,
};
const done = (...changes: readonly Change[]) => ({ changes, result: { id: recoveryId } });

function requireRecovery(view: View): Recovery {
  const recovery = recoveryOf(view);
  if (recovery === undefined)
    throw refuse('recovery is not enabled: run "natswarm recovery enable"');
  return recovery;
}

function requireWritable(view: View): void {
  requireNoDrill(view);
  if (isRestoring(view))
    throw refuse('this swarm is being restored: run "natswarm recovery restore" again');
}

function checkSettings(view: View, ctx: CommandContext, settings: RecoverySettings): void {
  if (settings.secret === '')
    throw invalid('recovery needs a secret with the settings of restic (--secret)');
  repositorySecret(view, settings.secret);
  if (!keepRulesIn(settings.keep).every(isKeepRule))
    throw invalid(`the retention must be ${keepForm}`);
  try {
    requireSchedule(settings.schedule, ctx.now, ctx.nextRun);
    if (settings.verifySchedule !== never)
      requireSchedule(settings.verifySchedule, ctx.now, ctx.nextRun);
  } catch (error) {
    throw invalid(`invalid schedule: ${errorText(error)}`);
  }
}

/**
 * Enables disaster recovery or changes its settings. Absent settings stay as they are.
 * The first time, and for another secret, it also backs up everything that can be backed up without stopping a service.
 */
export const recoveryEnable: Command = command(
  'recovery.enable',
  textFields('secret', 'schedule', 'verifySchedule', 'keep'),
  (view, ctx, body) => {
    requireWritable(view);
    const before = recoveryOf(view);
    const settings = mergedSettings(before, body);
    checkSettings(view, ctx, settings);
    const fields = fieldsAfterEnabling(view, before, settings, ctx.now);
    if (before)
      return done(patchOf('recovery', recoveryId, { ...fields, coversDirectories: true }));
    const keys = { repositoryId: ctx.newId().slice(0, 12), stateKey: ctx.newUnlockKey() };
    return done({
      op: 'put',
      kind: 'recovery',
      object: compact({ id: recoveryId, ...keys, ...fields, coversDirectories: true as const }),
    });
  },
);

/** Returns the settings from the request. One that is empty there keeps its stored value, or else gets its default. */
function mergedSettings(
  before: Recovery | undefined,
  body: Readonly<Record<string, string>>,
): RecoverySettings {
  const given = Object.entries(body).flatMap(([name, value]) =>
    value ? [[name, value.trim()]] : [],
  );
  return { ...defaults, ...before?.settings, ...Object.fromEntries(given) } as RecoverySettings;
}

/** Returns the fields that store the settings, and that request a backup now if one is needed. */
function fieldsAfterEnabling(
  view: View,
  before: Recovery | undefined,
  settings: RecoverySettings,
  now: number,
): Pick<Recovery, 'settings' | 'enabledAt' | 'request'> & { nextRunAt?: number | undefined } {
  // A swarm that enabled recovery before bind-mounted directories were tracked does not back them up until it is enabled again.
  const gainsDirectories = [...view.list('home')].some(({ id }) => awaitsConsent(view, id));
  const backsUpNow =
    before?.enabledAt === undefined ||
    before.settings.secret !== settings.secret ||
    gainsDirectories;
  if (backsUpNow) {
    const enabledAt = before?.enabledAt ?? now;
    return { settings, enabledAt, nextRunAt: now, request: { at: now, mayStop: false } };
  }
  // A future `nextRunAt` is cleared, so that it is computed again from the new schedule.
  const isNextRunInFuture = (before.nextRunAt ?? 0) > now;
  return isNextRunInFuture ? { settings, nextRunAt: undefined } : { settings };
}

/**
 * Records that a recovery file with the present storage settings has been exported.
 * The command does not return the file, because the results of commands may be stored.
 */
export const recoveryExport: Command = command('recovery.export', {}, (view) => {
  const { settings } = accessOf(view, requireRecovery(view));
  return done(patchOf('recovery', recoveryId, { exported: storageDigest(settings) }));
});

/** Disables disaster recovery, and drops a pending backup request. The settings and keys stay. */
export const recoveryDisable: Command = command('recovery.disable', {}, (view) => {
  requireRecovery(view);
  return done(
    patchOf('recovery', recoveryId, {
      enabledAt: undefined,
      nextRunAt: undefined,
      request: undefined,
    }),
  );
});

/** Requests a backup of everything now, including the volumes whose backup stops a service. */
export const recoveryBackup: Command = command('recovery.backup', {}, (view, { now }) => {
  requireWritable(view);
  if (requireRecovery(view).enabledAt === undefined)
    throw refuse('recovery is disabled: run "natswarm recovery enable"');
  return done(
    patchOf('recovery', recoveryId, { nextRunAt: now, request: { at: now, mayStop: true } }),
  );
});

/** Requests the restore of the local images that services need and no node has. `accessOf` is called only for its checks. */
export const recoveryImages: Command = command('recovery.images', {}, (view, { now }) => {
  accessOf(view, requireRecovery(view));
  return done(patchOf('recovery', recoveryId, { imageRestore: { requestedAt: now } }));
});

/**
 * Finishes the restore of a swarm by giving the nodes their saved labels and availability.
 * All nodes become available in one transaction, so that the first one does not get all tasks.
 */
export const recoveryFinish: Command = command(
  'recovery.finish',
  { nodes: field.texts },
  (view, { now }, body) => {
    const { restore } = requireRecovery(view);
    if (restore === undefined) throw refuse('this swarm was not restored');
    if (restore.finishedAt !== undefined) return done();
    if (new Set(body.nodes).size !== restore.servers.length)
      throw invalid(`the restore has ${restore.servers.length} servers: name the node of each`);
    const nodes = restore.servers.map(({ labels, availability: Availability }, i) => {
      const { id, spec } = existing('node', body.nodes[i] ?? '', view.node(body.nodes[i] ?? ''));
      return patchNode(id, {
        spec: { ...spec, Labels: { ...labels, ...spec.Labels }, Availability },
      });
    });
    return done(
      ...nodes,
      patchOf('recovery', recoveryId, { restore: { ...restore, finishedAt: now } }),
    );
  },
);

/** Requests a verification of a volume's backup, and returns its `{id}`. An equal verification that already waits or runs is reused. */
export const homeVerify: Command = command(
  'home.verify',
  { id: field.id, ...textFields('check', 'node') },
  (view, ctx, { id, check, node }) => {
    const home = requireHome(view, id);
    repositorySecret(view, secretOfBackups(view, id, ''));
    if (node && !canRunVerification(view.node(node)))
      throw refuse(`node ${hostOfNode(view, node)} is not active`);
    if (check && !volumeUses(view).has(id))
      throw refuse(`a check needs a service that mounts volume ${id}, whose image it starts`);
    const { request } = home.verification ?? {};
    if (request && ((request.check ?? '') !== check || (node && request.nodeId !== node)))
      throw refuse(
        `volume ${id} is being verified: wait, or run "natswarm volume cancel ${shellWord(id)}"`,
      );
    if (request) return { changes: [], result: { id: request.id } };
    const next = compact({ id: ctx.newId(), check: check || undefined, nodeId: node || undefined });
    return { changes: [withVerification(home, { request: next })], result: { id: next.id } };
  },
);
