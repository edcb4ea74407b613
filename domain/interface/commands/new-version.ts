import { checkSecret, targetsUsing } from '../../monitoring/alert-targets/target.ts';
import { dataText, type Dependency, type DependencyKind } from '../../model/dependency.ts';
import { isJob } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import type { ContainerSpec, ServiceSpec } from '../../model/spec.ts';
import { withSpec } from '../../orchestration/planners/next-version.ts';
import { isGated } from '../../orchestration/planners/gates.ts';
import { fileWarning, passwordWarning, recoveryUsing } from '../../volumes/recovery/repository.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import { checkData, dependencySpecFrom, referencesOf } from '../../spec/dependency.ts';
import { invalid } from '../../spec/faults.ts';
import { isJobTemplate } from '../../spec/job-template.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import { contentChangeOf, rotatedValuesAfter } from '../../releases/secret-values.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import { retainedContents } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';
import type { FieldsOf } from '../../common/read-fields.ts';
import { type Command, type CommandContext, command, type Decision, field } from './command.ts';
import { versionsOf } from './dependency.ts';
import { objectNotFound } from './faults.ts';

const renewFields = {
  spec: field.raw,
  restore: field.text,
  noRoll: field.flag,
  keep: field.flag,
  deploy: field.flag,
} as const;
type Body = FieldsOf<typeof renewFields>;

/**
 * Builds the command that adds a new version of a secret or config under its name. Only the spec's name and data are used.
 * Services that use it are updated by their own update policy, so `docker service rollback` restores the previous version.
 * Jobs are not updated if that would run them. Unused versions are deleted.
 *
 * - `noRoll` leaves the services as they are.
 * - `keep` retains the replaced version even if it is unused.
 * - `restore` is the ID of a retained version that gets the name back.
 * - `deploy` marks a step of a deploy or its rollback. Without it, this is a rotation, which withdraws the replaced secret, so that
 *   no deploy or release restores it.
 */
export const renewCommandFor = (kind: DependencyKind): Command =>
  command(`${kind}.renew`, renewFields, (view, ctx, body) => renew(view, ctx, kind, body));

function renew(view: View, ctx: CommandContext, kind: DependencyKind, body: Body): Decision {
  const { Name, Data } = dependencySpecFrom(kind, body.spec, '');
  const isRestore = body.restore !== '';
  if (!isRestore) checkData(kind, { Data });
  const current = requireRenewable(view, kind, Name);
  const versions = versionsOf(view, kind, current);
  const restored = versions.find((version) => version.id === body.restore);
  if (isRestore && !restored) throw objectNotFound(kind, body.restore);
  // `kept`: the deploy brings a value that a rotation has replaced, so the current value stays.
  if (body.deploy && !restored && contentChangeOf(ctx.sha256, current, Data) === 'kept')
    return { changes: [], result: { id: current.id, services: [], kept: true } };

  // Step 1: choose the version that has the name afterwards. Unchanged data adds no version.
  const id = body.restore || (current.spec.Data === Data ? current.id : ctx.newId());
  const changesVersion = id !== current.id;
  const isRotation = kind === 'secret' && !body.deploy && changesVersion;
  // These are the digests of the values that rotations have replaced, by which later deploys are recognized as outdated.
  const rotatedValues = isRotation
    ? rotatedValuesAfter(ctx.sha256, current, restored?.spec.Data ?? Data)
    : current.rotatedValues;
  const versionChange: Change = isRestore
    ? patchOf(kind, id, { replacedBy: undefined, isWithdrawn: undefined, rotatedValues })
    : { op: 'put', kind, object: compact({ id, spec: { ...current.spec, Data }, rotatedValues }) };

  // Step 2: update the services that use another version.
  const needsUpdate = (service: Service): boolean =>
    isSafeToUpdate(service) && usesOtherVersion(service.spec, kind, current.spec.Name, id);
  const users = body.noRoll ? [] : [...view.list('service')].filter(needsUpdate);
  const updates = users.map((service) =>
    withSpec(service, withVersion(service.spec, kind, current.spec.Name, id), ctx.now),
  );
  const warnings = kind === 'secret' && !isRestore ? secretWarnings(view, current, Data) : {};

  // Step 3: delete each older version, unless a service or task uses it, a release may roll back to it, or `keep` asks for it.
  const olderVersions = versions.filter((version) => version.id !== id);
  const restorable = isRotation ? [] : restorableByReleases(view, olderVersions);
  const retained = body.keep ? [...restorable, current] : restorable;
  const usedIds = idsInUse(view, new Set(users));
  const cleanup = olderVersions.flatMap((version): readonly Change[] =>
    usedIds.has(version.id) || retained.includes(version)
      ? retire(kind, version, id, isRotation)
      : [{ op: 'delete', kind, id: version.id }],
  );
  return {
    changes: [...(changesVersion ? [versionChange] : []), ...updates, ...cleanup],
    result: { id, services: users.map(({ spec }) => spec.Name), ...warnings },
  };
}

/** Returns the current version of a secret or config. Throws if there is none, or if a driver supplies its content. */
function requireRenewable(view: View, kind: DependencyKind, name: string): Dependency {
  const [current] = view.where(kind, 'name', name.toLowerCase());
  if (current === undefined) throw objectNotFound(kind, name);
  const { Driver } = current.spec;
  if (Driver !== undefined)
    throw invalid(
      `the content of ${kind} ${name} comes from the driver ${Driver.Name}: change it there, then update the services with --force`,
    );
  return current;
}

/** Reports whether the service can be updated without running a job again. Job templates and scheduled jobs do not run on an update. */
const isSafeToUpdate = (service: Service): boolean =>
  !isJob(service) || isJobTemplate(service.spec) || scheduleOf(service.spec) !== undefined;

/**
 * Marks an older version that is still needed as replaced, and after a rotation as withdrawn.
 * It is withdrawn even if there are no releases yet, because the first release records what services use.
 */
function retire(
  kind: DependencyKind,
  version: Dependency,
  newest: string,
  withdraws: boolean,
): readonly Change[] {
  const fields = {
    ...(version.replacedBy === undefined && { replacedBy: newest, rotatedValues: undefined }),
    ...(withdraws && !version.isWithdrawn && { isWithdrawn: true as const }),
  };
  return Object.keys(fields).length > 0 ? [patchOf(kind, version.id, fields)] : [];
}

/** Returns the versions that a retained release refers to, and so may restore. Withdrawn versions are never restored. */
function restorableByReleases(view: View, versions: readonly Dependency[]): readonly Dependency[] {
  const ids = new Set(retainedContents(view).flatMap(({ files }) => files.map(({ id }) => id)));
  return versions.filter(({ id, isWithdrawn }) => ids.has(id) && !isWithdrawn);
}

/** Returns warnings about new content of a secret that backups or alert targets use. Throws if the content would break them. */
function secretWarnings(
  view: View,
  { id, spec }: Dependency,
  data: string,
): { warnings?: readonly string[] } {
  const recovery = recoveryUsing(view, spec.Name);
  const isOfJob = [...view.list('service')].some(
    ({ spec: { TaskTemplate } }) =>
      backupPlanOf(TaskTemplate) && TaskTemplate.ContainerSpec.Secrets?.[0]?.SecretID === id,
  );
  const warnings = [
    ...new Set(targetsUsing(view, spec.Name).flatMap((one) => checkSecret(dataText(data), one))),
    recovery && fileWarning(recovery, dataText(data)),
    (recovery ?? isOfJob) && passwordWarning(dataText(spec.Data), dataText(data)),
  ].filter((text) => typeof text === 'string');
  return warnings.length > 0 ? { warnings } : {};
}

/** Returns the IDs of the versions that a task has, or that a service uses or can roll back to. */
function idsInUse(view: View, updated: ReadonlySet<Service>): ReadonlySet<string> {
  const containers = new Set<ContainerSpec>();
  for (const service of view.list('service')) {
    containers.add(service.spec.TaskTemplate.ContainerSpec);
    // An update turns the present spec into the previous spec, so the old previous spec no longer counts. The exception is a present spec
    // that has yet to pass its gates (a preceding job, a canary or an update check): the update then keeps the old previous spec.
    const previous = updated.has(service) && !isGated(service) ? undefined : service.previousSpec;
    if (previous !== undefined) containers.add(previous.TaskTemplate.ContainerSpec);
  }
  for (const { spec, status } of view.list('task'))
    if (!isTerminal(status.state)) containers.add(spec.ContainerSpec);
  return new Set([...containers].flatMap((one) => referencesOf(one).map(({ id }) => id)));
}

const usesOtherVersion = (
  { TaskTemplate }: ServiceSpec,
  kind: DependencyKind,
  name: string,
  id: string,
): boolean =>
  referencesOf(TaskTemplate.ContainerSpec).some(
    (one) => one.kind === kind && one.name === name && one.id !== id,
  );

function withVersion(
  spec: ServiceSpec,
  kind: DependencyKind,
  name: string,
  id: string,
): ServiceSpec {
  const { TaskTemplate } = spec;
  const { Secrets = [], Configs = [] } = TaskTemplate.ContainerSpec;
  const references =
    kind === 'secret'
      ? {
          Secrets: Secrets.map((one) => (one.SecretName === name ? { ...one, SecretID: id } : one)),
        }
      : {
          Configs: Configs.map((one) => (one.ConfigName === name ? { ...one, ConfigID: id } : one)),
        };
  const ContainerSpec = { ...TaskTemplate.ContainerSpec, ...references };
  return { ...spec, TaskTemplate: { ...TaskTemplate, ContainerSpec } };
}
