import { durationIn } from '../../common/duration.ts';
import type { ContainerSpec, Mount, ServiceSpec } from '../../model/spec.ts';
import type { VolumeHome } from '../../model/volume-home.ts';
import { volumesSavedBy } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import { envSecretsLabel, envSecretsOf } from '../../spec/env-secrets.ts';
import { volumeLabels } from '../../spec/labels/volume.ts';
import type { Change } from '../../store/changes.ts';
import { homesOf } from '../../store/homes.ts';
import type { Context, View } from '../../store/view.ts';
import { jobName, noImage, secretReference } from '../backups/backup-job.ts';
import { backupJobOf, secretOfBackups } from '../backups/backup.ts';
import { spareName } from '../../orchestration/volume-placement/copies.ts';
import { plainName } from '../../orchestration/volume-placement/directories.ts';
import {
  mountsOf,
  type VolumeUse,
  type VolumeUses,
} from '../../orchestration/volume-placement/mounts.ts';
import { latestTogether } from '../backups/snapshots.ts';
import { withVerification } from './verification.ts';
import { checkCommandIn, verifyLabel, type VerifyPlan, verifySecretFile } from './verify-plan.ts';
import type { VolumeLabels } from './volume-settings.ts';

/** Builds the job that verifies a backup: it restores snapshots into scratch volumes on one node, and may run a check command on them. */

/** A snapshot in the repository. `history` is the ID of the data that it was taken from, and `run` identifies its backup run. */
interface ListedSnapshot {
  readonly id: string;
  readonly method: string;
  readonly history: string;
  readonly run?: string;
  readonly bytes?: number;
}

/** The node that will run a verification, and the snapshots that it will restore. */
export interface ChosenSnapshots {
  readonly nodeId: string;
  /** The snapshot of each volume. The volume being verified comes first. */
  readonly snapshots: readonly (readonly [volume: string, snapshot: ListedSnapshot])[];
}

const checkTimeoutMsDefault = 120_000;

/** Returns the volume's check command and the service whose container runs it, or undefined if either is missing. */
export function checkOf(
  { id, verification }: VolumeHome,
  labels: VolumeLabels,
): (VerifyPlan['check'] & { readonly use: VolumeUse }) | undefined {
  const { settings, use } = labels.of(id);
  const command = verification?.request?.check ?? settings.check;
  if (command === undefined || use === undefined) return undefined;
  const timeoutMs = durationIn(settings.checkTimeout ?? '') ?? checkTimeoutMsDefault;
  return { command: checkCommandIn(command), timeoutMs, use };
}

/** Returns the volumes to restore. A check also needs the replica's other volumes that the same backup job saves together with it. */
export function volumesToVerify(
  view: View,
  home: VolumeHome,
  labels: VolumeLabels,
): readonly string[] {
  const { service, slot } = checkOf(home, labels)?.use ?? {};
  const partners = volumesSavedBy(backupJobOf(view, home.id)?.spec.TaskTemplate).filter((name) =>
    labels.uses.get(name)?.some((one) => one.service === service && one.slot.slot === slot?.slot),
  );
  return [...new Set([home.id, ...partners])];
}

/**
 * Returns the snapshots that a restore would use: the latest ones that belong together. Snapshots of a volume's present data are
 * preferred to those of earlier data under the same name. Throws if the first volume has no snapshot.
 * @param lists the snapshots of each of `volumes`, in the same order
 */
export function snapshotsToVerify(
  view: View,
  volumes: readonly string[],
  lists: readonly (readonly ListedSnapshot[])[],
): ChosenSnapshots['snapshots'] {
  const chosen = latestTogether(
    lists.map((list, i) => {
      const { dataId } = homesOf(view.get('home', volumes[i] ?? ''))[0] ?? {};
      const ofPresentData = list.filter(({ history }) => history === dataId);
      return ofPresentData.length > 0 ? ofPresentData : list;
    }),
  );
  if (chosen[0] === undefined) throw new Error(`volume ${volumes[0]} has no complete backup`);
  return volumes.flatMap((volume, i) => (chosen[i] ? [[volume, chosen[i]] as const] : []));
}

/** Returns the changes that create a verification's job and record its ID in the request. */
export function verificationBegun(
  view: View,
  home: VolumeHome,
  labels: VolumeLabels,
  { nodeId, snapshots }: ChosenSnapshots,
  { now, newId }: Context,
): readonly Change[] {
  const jobId = newId();
  const copies = snapshots.map(([volume, { id: snapshot }], i) => ({
    volume,
    snapshot,
    // The scratch copy is always a Docker volume, even for a tracked directory.
    scratch: spareName(plainName(volume), `${jobId.slice(0, 6)}${i}`),
  }));
  // A service cannot start on a dump file, so dumps get no check.
  const isDump = snapshots[0]?.[1].method === 'dump';
  const check = isDump ? undefined : checkOf(home, labels);
  const use = check?.use;
  const plan: VerifyPlan = {
    copies,
    ...(check && { check: { command: check.command, timeoutMs: check.timeoutMs } }),
  };
  const container = use ? containerFor(use, plan, labels.uses) : { Image: noImage };
  const { Limits } = use?.service.spec.TaskTemplate.Resources ?? {};
  const secret = secretReference(view, secretOfBackups(view, home.id, ''), verifySecretFile);
  const spec: ServiceSpec = {
    Name: jobName(view, home.id, 'verify', newId),
    Labels: { [volumeLabels.policy]: 'any' },
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    TaskTemplate: {
      ContainerSpec: {
        ...container,
        Labels: { ...container.Labels, [verifyLabel]: JSON.stringify(plan) },
        Secrets: [...(container.Secrets ?? []), secret],
      },
      ...(Limits && { Resources: { Limits } }),
      Placement: { Constraints: [`node.id==${nodeId}`] },
      RestartPolicy: { Condition: 'none', MaxAttempts: 0 },
      ForceUpdate: 0,
    },
  };
  return [
    { op: 'put', kind: 'service', object: { id: jobId, spec, specVersion: 1, executedAt: now } },
    withVerification(home, { request: { id: '', ...home.verification?.request, jobId } }),
  ];
}

/**
 * Returns the check's container spec: the service's own, without any live data and without its labels, which grant devices and other
 * services' volumes.
 */
function containerFor(
  { service, slot }: VolumeUse,
  plan: VerifyPlan,
  uses: VolumeUses,
): ContainerSpec {
  const { Labels, TaskTemplate } = service.spec;
  const scratchMounts = plan.copies.flatMap(({ volume, scratch }) =>
    (uses.get(volume) ?? [])
      .filter((one) => one.service === service && one.slot.slot === slot.slot)
      .map(({ mount }) => scratchMountFor(mount, scratch)),
  );
  const isReplacedByScratch = ({ Target = '' }: Mount): boolean => {
    const withoutTrailingSlash = Target.replace(/(?<=.)\/$/, '');
    return scratchMounts.some(
      (one) => one.Target === withoutTrailingSlash || one.Target === Target,
    );
  };
  const otherMounts = mountsOf(service)
    .filter((mount) => !isReplacedByScratch(mount))
    .flatMap((mount) => withoutLiveData(mount) ?? []);
  // The job is in no stack, so it must refer to the secrets by their full names.
  const variables = [...envSecretsOf(TaskTemplate.ContainerSpec, Labels)].map(
    ([variable, { name }]) => `${variable}=${name}`,
  );
  return compact({
    ...TaskTemplate.ContainerSpec,
    Labels: variables.length > 0 ? { [envSecretsLabel]: variables.join() } : {},
    Mounts: [...scratchMounts, ...otherMounts],
    Healthcheck: { Test: ['NONE'] },
    TTY: undefined,
  });
}

/** Returns the mount that puts the scratch volume, which holds the restored files, in the place of the service's own volume. */
const scratchMountFor = ({ Target = '', VolumeOptions }: Mount, scratch: string): Mount => ({
  Type: 'volume',
  Source: scratch,
  Target,
  VolumeOptions: compact({ NoCopy: true, Subpath: VolumeOptions?.Subpath }),
});

/** Keeps read-only binds and tmpfs mounts, drops writable binds, and replaces volumes with empty anonymous ones. */
function withoutLiveData(mount: Mount): Mount | undefined {
  const { Type, Target = '', ReadOnly } = mount;
  if (Type === 'bind') return ReadOnly ? mount : undefined;
  return Type === 'tmpfs' ? mount : { Type: 'volume', Target };
}
