import * as v from 'valibot';
import { checkShipLabel } from '../clients/host-access.ts';
import { checkClientLabel, clientWarnings } from '../clients/service-clients.ts';
import { daemonFault, Fault } from '../../common/errors.ts';
import { storedAuth, withAuth, withNewerAuth } from '../../orchestration/images/credentials.ts';
import { limits } from '../../common/limits.ts';
import { memberWarnings } from '../../maintenance/member-advice.ts';
import { isGlobal, isJob, jobRunOf } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import {
  isGated,
  rollbackSpecOf,
  scaledDuringRollout,
  scaledDuringUpdate,
  updatedTo,
} from '../../orchestration/planners/gates.ts';
import {
  isSameApartFromCount,
  runFields,
  type ServiceFields,
  withChangeTime,
  withFields,
} from '../../orchestration/planners/next-version.ts';
import { isActive, isPaused } from '../../orchestration/planners/update-state.ts';
import { dockerSocketWarnings } from '../../monitoring/problems/docker-socket.ts';
import type { FieldsOf } from '../../common/read-fields.ts';
import { checkVolumeSettings } from '../../volumes/recovery/volume-labels.ts';
import { sameData } from '../../common/same-data.ts';
import { checkBackupLabels } from '../../spec/labels/backup.ts';
import { checkComposeLabels } from '../../spec/labels/compose.ts';
import { checkEngineLabels } from '../../spec/labels/engine.ts';
import { envSecretsOf } from '../../spec/env-secrets.ts';
import { checkGateLabels } from '../../spec/labels/gate.ts';
import { isJobTemplate } from '../../spec/job-template.ts';
import { checkServiceLabelNames } from '../../spec/labels/known.ts';
import { newServiceName } from '../../spec/name.ts';
import { checkOutageLabel } from '../../spec/labels/outage.ts';
import { portBindingsIn } from '../../spec/labels/publish.ts';
import { protectLabel } from '../../spec/labels/protect.ts';
import { checkBooleanLabel } from '../../spec/labels/read.ts';
import { shipLabel } from '../../spec/labels/ship.ts';
import { requireProtectionKept } from '../../releases/protection.ts';
import { shippedChoices, specAfterDeploy, specAfterUpdate } from '../../releases/shipped.ts';
import { teamsLevel } from '../../store/format/levels.ts';
import { checkQuorumLabel } from '../../spec/labels/quorum.ts';
import { checkScaleLabels, scaleRuleOf, takesPushedMetric } from '../../spec/labels/scale.ts';
import { checkSchedule } from '../../spec/labels/schedule.ts';
import { checkServiceSpec, convertServiceSpec } from '../../spec/service.ts';
import { checkTmpfsLabel } from '../../spec/labels/tmpfs.ts';
import { checkVolumeLabels } from '../../spec/labels/volume.ts';
import { checkUpdateWindows } from '../../spec/labels/window.ts';
import type { Change, Draft } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { serviceRemovalWarnings } from '../../volumes/discovery/consequences.ts';
import { freshStartWarnings } from '../../volumes/discovery/scaled-away.ts';
import { leftVolumeWarnings } from '../../volumes/discovery/switched-volumes.ts';
import { startFirstWarnings } from '../../volumes/discovery/warnings.ts';
import { checkDirectories } from '../../orchestration/volume-placement/directories.ts';
import {
  type Command,
  type CommandContext,
  command,
  field,
  specFields,
  textFields,
} from './command.ts';
import { requireDataInReach, requireOneDatabase } from './data-in-reach.ts';
import { checkDependencies } from './dependency.ts';
import { requireFeature } from './feature.ts';
import { checkSpecVersion, existing, objectNotFound } from './faults.ts';
import { foreignVolumeWarnings, refuseForeignVolumes } from './foreign-volumes.ts';
import { checkDispatchedUpdate, checkJob } from './job-checks.ts';
import { withLocalImages } from './local-images.ts';
import { oneOffSpec } from './one-off-job.ts';
import { claimRoutes } from './route-claims.ts';
import { checkConnections, networkIdOf } from './service-networks.ts';
import { routeWarnings, withProxyNetwork } from './service-routes.ts';

/*
 * The commands for services. A create or an update takes the same steps:
 * 1. Convert Docker's JSON to the canonical spec, and add the proxy's network, the registry credential and the pinned local images.
 * 2. Check the spec. The order of the checks decides which error the user sees.
 * 3. Return one change of the service, with warnings. The service's reconciler creates and stops the tasks afterwards.
 */

/** Throws for an invalid value of one of natswarm's labels. The parsers among these functions throw, too. */
function checkLabelValues(view: View, spec: ServiceSpec, before?: ServiceSpec): void {
  checkOutageLabel(spec.Labels);
  checkQuorumLabel(spec);
  checkGateLabels(spec);
  checkVolumeLabels(spec.Labels);
  checkComposeLabels(spec);
  checkBackupLabels(spec);
  portBindingsIn(spec.Labels);
  checkDirectories(spec.Labels, spec.TaskTemplate.ContainerSpec.Mounts, before?.Labels);
  checkEngineLabels(spec);
  checkTmpfsLabel(spec.TaskTemplate.ContainerSpec.Labels);
  envSecretsOf(spec.TaskTemplate.ContainerSpec, spec.Labels);
  checkScaleLabels(spec);
  checkClientLabel(view, spec);
  checkBooleanLabel(spec.Labels, protectLabel);
  checkShipLabel(spec);
  // A leader of an earlier version would ignore these labels.
  for (const label of [protectLabel, shipLabel])
    if (label in spec.Labels) requireFeature(view, teamsLevel, `services with the label ${label}`);
}

function warningsOf(
  view: View,
  service: Draft<'service'>,
  ofChange: readonly string[] = [],
): readonly string[] | null {
  const { spec } = service;
  const warnings = [
    ...ofChange,
    ...startFirstWarnings(view, service),
    ...freshStartWarnings(view, service),
    ...memberWarnings(spec),
    ...routeWarnings(view, spec),
    ...clientWarnings(view, spec),
    ...dockerSocketWarnings(view, spec),
  ];
  return warnings.length > 0 ? warnings : null;
}

/** Returns an autoscaled service's current replica count, which an update without a count keeps. Returns undefined for other services. */
const scaledReplicas = (service: Service | undefined): number | undefined =>
  service && scaleRuleOf(service.spec) && service.spec.Mode.Replicated?.Replicas;

/**
 * Creates a service. `jobDigest` marks a one-off job, and `images` are the local builds to which the spec is pinned.
 * `byRelease` marks a step of a stack's deploy, which checks volume conflicts for the whole stack itself.
 */
export const serviceCreate: Command = command(
  'service.create',
  {
    registryAuth: field.text,
    jobDigest: field.text,
    images: field.raw,
    byRelease: field.flag,
    ...specFields,
  },
  (view, ctx, body) => {
    const isTaken = (name: string): boolean => view.serviceByName(name) !== undefined;
    const { jobDigest } = body;
    const converted = convertServiceSpec(jobDigest ? oneOffSpec(view, body.spec) : body.spec, {
      apiVersion: body.apiVersion,
      newName: () => newServiceName(ctx.random, isTaken),
      networkId: (word) => networkIdOf(view, word),
    });
    const id = ctx.newId();
    const withCredential = withAuth(withProxyNetwork(view, id, converted), body.registryAuth);
    const spec = withLocalImages(withCredential, undefined, body.images);
    checkServiceSpec(spec);
    checkServiceLabelNames(spec);
    checkJob(view, spec, jobDigest !== '');
    checkConnections(view, spec, undefined);
    const claims = claimRoutes(view, ctx, spec);
    checkDependencies(view, spec);
    checkLabelValues(view, spec);
    checkSchedule(spec, ctx.now, ctx.nextRun);
    checkUpdateWindows(spec, ctx.now, ctx.nextRun);
    checkVolumeSettings(view, ctx, spec);
    if (isTaken(spec.Name))
      throw new Fault(
        'AlreadyExists',
        `name conflicts with an existing object: service ${spec.Name} already exists`,
      );
    const jobFields = { ...runFields(spec, undefined, ctx.now), ...(jobDigest && { jobDigest }) };
    const object = { id, spec, specVersion: 1, ...claims, ...jobFields };
    if (!body.byRelease) refuseForeignVolumes(view, object);
    requireOneDatabase(view, object);
    const change: Change = { op: 'put', kind: 'service', object };
    return { changes: [change], result: { id, warnings: warningsOf(view, object) } };
  },
);

const updateFields = {
  id: field.id,
  images: field.raw,
  version: field.whole,
  isScale: field.flag,
  byScaleCommand: field.flag,
  byRelease: field.flag,
  /** The request comes from `docker stack deploy`. */
  byStackDeploy: field.flag,
  /** `images` are the builds to run, even if the image's name is unchanged. */
  hasExactImages: field.flag,
  allowUnsafe: field.flag,
  shipped: v.optional(v.picklist(shippedChoices, 'keep or replace')),
  ...specFields,
  ...textFields('rollback', 'registryAuth', 'registryAuthFrom'),
} as const;
type Body = FieldsOf<typeof updateFields>;

/**
 * Returns the registry credential for an update: the one in the request, or else the newest stored one for the image's registry.
 * `registryAuthFrom` is validated, but does not choose the spec from which it is taken.
 */
function authFor(service: Service, spec: ServiceSpec, body: Body): string | undefined {
  const given = body.registryAuth;
  if (given !== '') return given;
  const from = body.registryAuthFrom;
  if (!['', 'spec', 'previous-spec'].includes(from))
    throw daemonFault('Unknown', 'unsupported registryAuthFrom value');
  if (from === 'previous-spec' && service.previousSpec === undefined)
    throw daemonFault('Unknown', 'service does not have a previous spec');
  return storedAuth(spec.TaskTemplate, [service.spec, service.previousSpec]);
}

function isRollback(body: Body): boolean {
  const option = body.rollback;
  if (option !== '' && option !== 'none' && option !== 'previous')
    throw daemonFault('Unknown', `unrecognized rollback option ${option}`);
  return option === 'previous';
}

/**
 * Reports whether an update only scales the service. The rules, in order:
 * - A request with `isScale` always counts as scaling.
 * - A step of a release (`byRelease`) never counts, unless the service's update is paused.
 * - Otherwise the spec may differ only in its replica count. An entirely unchanged spec counts only if a scale command has sent it
 *   (`byScaleCommand`). From any other sender, an unchanged spec resumes a paused update.
 */
function isScale(service: Service, spec: ServiceSpec, body: Body): boolean {
  if (body.isScale) return true;
  // A release takes over a running update. Otherwise the release would not notice if that update rolled the service back.
  if (body.byRelease && !isPaused(service)) return false;
  const setsCount = body.byScaleCommand || !sameData(spec.Mode, service.spec.Mode);
  return setsCount && isSameApartFromCount(spec, service.spec);
}

/** Refuses changes of mode and name. */
function checkFixed(service: Service, spec: ServiceSpec): void {
  if (Object.keys(spec.Mode).join() !== Object.keys(service.spec.Mode).join())
    throw new Fault('Unimplemented', 'service mode change is not allowed');
  if (spec.Name !== service.spec.Name)
    throw new Fault('Unimplemented', 'renaming services is not supported');
}

const requestedRollback = (startedAt: number) =>
  ({ state: 'rollback_started', message: 'manually requested rollback', startedAt }) as const;

/** Returns the fields that swap the service's spec with its previous one. Of the `sent` spec, only a new registry credential is used. */
function rolledBack(
  view: View,
  service: Service,
  sent: ServiceSpec,
  ctx: CommandContext,
): ServiceFields {
  const spec = rollbackSpecOf(service);
  if (spec === undefined)
    throw new Fault('FailedPrecondition', `service ${service.id} does not have a previous spec`);
  checkConnections(view, spec, service);
  const claims = claimRoutes(view, ctx, spec, service);
  checkDependencies(view, spec);
  checkClientLabel(view, spec);
  return {
    ...claims,
    spec: withNewerAuth(spec, sent),
    // A second rollback must not roll out a spec that has not passed its gates (a preceding job, a canary or an update check).
    previousSpec: isGated(service) ? undefined : withNewerAuth(service.spec, sent),
    // a job runs again at once, not step by step
    ...(!isJob(service) && { updateStatus: requestedRollback(ctx.now) }),
  };
}

/** Rolls a service back to an earlier spec. A job does not run again. */
export function restoreServiceSpec(
  view: View,
  ctx: CommandContext,
  service: Service,
  previousSpec: ServiceSpec,
): Change {
  // Undoing a scale must neither resume a paused update nor skip its gates.
  const isHeld = isPaused(service) || isGated(service);
  const undoesScale = isHeld && isSameApartFromCount(previousSpec, service.spec);
  const scaled = undoesScale ? scaledDuringUpdate(view, service, previousSpec, ctx.now) : undefined;
  if (scaled)
    return {
      op: 'patch',
      kind: 'service',
      id: service.id,
      fields: withChangeTime(service, scaled, ctx.now),
    };
  const fields = rolledBack(view, { ...service, previousSpec }, service.spec, ctx);
  const restoredVersion = service.specVersion + 1;
  const change = withFields(service, { ...fields, restoredVersion }, ctx.now);
  // A job keeps the number and time of its last run, so that the new spec version does not start another.
  const run = { runVersion: jobRunOf(service), executedAt: service.executedAt };
  return isJob(service) && !isJobTemplate(previousSpec)
    ? { ...change, fields: { ...change.fields, ...run } }
    : change;
}

/** Brings a removed service back under its ID, to which its anonymous volumes belong. A job does not run. */
export function recreateService(
  view: View,
  ctx: CommandContext,
  id: string,
  spec: ServiceSpec,
): Change {
  checkConnections(view, spec, undefined);
  checkDependencies(view, spec);
  checkClientLabel(view, spec);
  // The spec version must be newer than that of any task that is still stopping.
  const specVersion = Math.max(
    view.index,
    ...[...view.tasksOfService(id)].map((task) => task.specVersion + 1),
  );
  const claims = claimRoutes(view, ctx, spec);
  const rolloutFields = isJob({ spec })
    ? { runVersion: 0 }
    : { previousSpec: spec, updateStatus: requestedRollback(ctx.now) };
  const object = { id, spec, specVersion, ...claims, ...rolloutFields };
  return { op: 'put', kind: 'service', object };
}

/**
 * Builds the `service.update` command. As in Swarm, it writes the service even when nothing changes, so its version increases.
 * A rollback validates the sent spec and then ignores it.
 * @param adjust changes the canonical spec before it is checked
 */
export const serviceUpdateWith = (adjust: (spec: ServiceSpec) => ServiceSpec): Command =>
  command('service.update', updateFields, (view, ctx, body) => {
    const converted = convertServiceSpec(body.spec, {
      apiVersion: body.apiVersion,
      // An update without a name is refused as a renaming, as in Swarm.
      newName: () => 'unnamed',
      networkId: (word) => networkIdOf(view, word),
      replicas: () => scaledReplicas(view.service(body.id)) ?? 1,
    });
    const id = body.id;
    const service = existing('service', id, view.service(id));
    const withCredential = withAuth(
      withProxyNetwork(view, id, converted),
      authFor(service, converted, body),
    );
    const pinnedBefore = body.hasExactImages ? undefined : service.spec;
    const requested = withLocalImages(withCredential, pinnedBefore, body.images);
    const spec = adjust(guardedSpec(view, service.spec, requested, body));
    const rollback = isRollback(body);
    const claims = checkUpdatedSpec(view, ctx, service, spec);
    if (!rollback && !body.byRelease) refuseForeignVolumes(view, { ...service, spec });
    const nextFields = rollback
      ? rolledBack(view, service, spec, ctx)
      : { ...updatedTo(service, spec), ...claims };
    checkSpecVersion(service, body.version);

    // A change of only the replica count leaves an unfinished update as it is. `scaleFields` is defined in that case only.
    const duringUpdate = isScale(service, spec, body)
      ? scaledDuringUpdate(view, service, spec, ctx.now)
      : undefined;
    const scaleFields = rollback ? undefined : (duringUpdate ?? scaledDuringRollout(service, spec));
    const change: Change = scaleFields
      ? { op: 'patch', kind: 'service', id, fields: withChangeTime(service, scaleFields, ctx.now) }
      : withFields(service, nextFields, ctx.now);

    // After a rollback, the service has its previous spec instead of the sent one.
    const updated = { ...service, spec: nextFields.spec ?? spec };
    requireDataInReach(view, updated);
    if (!rollback) requireOneDatabase(view, { ...service, spec });
    const warnings = warningsOf(view, { ...service, spec }, [
      // A release has its own warnings, because `natswarm deploy` compares the named volumes of the whole stack.
      ...(body.byRelease ? [] : leftVolumeWarnings(view, updated)),
      ...(rollback ? foreignVolumeWarnings(view, updated) : []),
    ]);
    return { changes: [change], result: { warnings } };
  });

/**
 * Returns the spec that an update gives a service. A deploy's spec comes from files that may be outdated or wrong, so it must neither end
 * the service's protection nor undo a ship by accident. Any other update names its change.
 */
function guardedSpec(view: View, present: ServiceSpec, spec: ServiceSpec, body: Body): ServiceSpec {
  if (!body.byRelease && !body.byStackDeploy) return specAfterUpdate(present, spec);
  if (!body.allowUnsafe) requireProtectionKept(present, spec);
  return specAfterDeploy(view, present, spec, body.shipped);
}

/** Throws if the service may not get this spec. Returns the fields that record the proxy routes for which it has to wait. */
function checkUpdatedSpec(
  view: View,
  ctx: CommandContext,
  service: Service,
  spec: ServiceSpec,
): Pick<Service, 'lateClaims'> {
  checkServiceSpec(spec, service.spec);
  checkServiceLabelNames(spec, service.spec, service.previousSpec);
  checkJob(view, spec, service.jobDigest !== undefined);
  checkDispatchedUpdate(service, spec);
  checkConnections(view, spec, service);
  const claims = claimRoutes(view, ctx, spec, service);
  checkDependencies(view, spec);
  checkLabelValues(view, spec, service.spec);
  checkSchedule(spec, ctx.now, ctx.nextRun);
  checkUpdateWindows(spec, ctx.now, ctx.nextRun);
  checkVolumeSettings(view, ctx, spec, service.spec);
  checkFixed(service, spec);
  return claims;
}

/** Updates a service, or rolls it back to its previous spec. */
export const serviceUpdate: Command = serviceUpdateWith((spec) => spec);

/** Replaces these tasks by the service's update rules, so that they are scheduled again. */
export const serviceMove: Command = command(
  'service.move',
  { id: field.id, tasks: field.texts },
  (view, ctx, body) => {
    const id = body.id;
    const moving = body.tasks;
    const service = existing('service', id, view.service(id));
    if (isJob(service) || isGlobal(service))
      throw new Fault('InvalidArgument', 'only tasks of replicated services can move');
    if (isActive(service) || isPaused(service) || isGated(service))
      throw new Fault('FailedPrecondition', `service ${service.spec.Name} is being updated`);
    if (moving.length > limits.movesMax)
      throw new Fault('InvalidArgument', `more than ${limits.movesMax} tasks at a time`);
    const foreignTask = moving.find((task) => view.task(task)?.serviceId !== id);
    if (foreignTask !== undefined) throw objectNotFound('task', foreignTask);
    const fields = { moving, updateStatus: undefined, scaled: service.scaled };
    return { changes: [withFields(service, fields, ctx.now)], result: {} };
  },
);

/** Ends a move. The tasks that have not left yet stay, and no paused update remains. */
export const serviceStay: Command = command(
  'service.stay',
  { id: field.id },
  (view, _ctx, { id }) => {
    const fields = { moving: undefined, updateStatus: undefined, updateProgress: undefined };
    return {
      changes: view.service(id)?.moving ? [{ op: 'patch', kind: 'service', id, fields }] : [],
      result: {},
    };
  },
);

/** Removes a service. Its reconciler stops its tasks afterwards. */
export const serviceRemove: Command = command(
  'service.remove',
  { id: field.id },
  (view, _ctx, body) => {
    const id = body.id;
    const service = existing('service', id, view.service(id));
    const result = serviceRemovalWarnings(view, service);
    return { changes: [{ op: 'delete', kind: 'service', id }], result };
  },
);

export interface SentLoad {
  readonly id: string;
  readonly load: number;
}

/** Accepts a custom autoscaling metric and returns it as `SentLoad`. It changes no state, because the leader keeps metrics in memory. */
export const serviceLoad: Command = command(
  'service.load',
  { id: field.id, load: field.nonNegative },
  (view, _ctx, body) => {
    const result: SentLoad = { id: body.id, load: body.load };
    const { spec } = view.service(result.id) ?? {};
    if (spec === undefined) throw objectNotFound('service', result.id);
    if (!takesPushedMetric(spec.Labels))
      throw daemonFault(
        'FailedPrecondition',
        `service ${spec.Name} does not autoscale on a pushed metric: set the labels natswarm.scale.target and natswarm.scale.max, without natswarm.scale.url`,
      );
    return { changes: [], result };
  },
);
