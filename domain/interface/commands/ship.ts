/**
 * The commands of the permission `ship:STACK`. Each begins an ordinary release that has the flag `isShip`, and changes nothing but the
 * images of marked services (`releases/ship-targets.ts`), or restarts them. They start from the services' present specs and not from
 * submitted ones, so the versions of secrets and configs stay, and a request that waits for its images stores only its values.
 */
import * as v from 'valibot';
import { compact } from '../../common/compact.ts';
import { daemonFault, type Fault } from '../../common/errors.ts';
import { isJob } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import type { Release, ReleaseWork, UnchangedServices } from '../../model/release.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { storedAuth, withAuth } from '../../orchestration/images/credentials.ts';
import { isGated, updatedTo } from '../../orchestration/planners/gates.ts';
import { withFields, withSpec } from '../../orchestration/planners/next-version.ts';
import { isPaused } from '../../orchestration/planners/update-state.ts';
import { sendersOf } from '../../orchestration/sessions/client-identity.ts';
import { contentOf, contentToRestore, hasDrifted, servicesOf } from '../../releases/content.ts';
import { unchangedIn } from '../../releases/excuses.ts';
import { currentOf, fetchingOf, historyOf, isGood, unfinishedOf } from '../../releases/history.ts';
import { inStates } from '../../releases/plan-release.ts';
import { sourceReleaseOf } from '../../releases/promotion.ts';
import { hasSameImage, withShippedImage } from '../../releases/shipped.ts';
import { brokenServices } from '../../releases/standing.ts';
import { invalid } from '../../spec/faults.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { requireStackPermission } from '../clients/permissions.ts';
import { shipOperations } from '../operations/ship.ts';
import { type Command, type CommandContext, command, type Decision, field } from './command.ts';
import { beginRelease, type Submitter } from './releases/begin.ts';
import { Draft } from './releases/draft.ts';
import { type OwnFields, recordPresent, repeatsRelease } from './releases/record.ts';
import { restoreImages } from './releases/restore-images.ts';
import { lastDeployWithoutEffect, rollbackTargetOf } from './releases/rollback-target.ts';
import {
  markedServiceNamed,
  markedServicesOf,
  promotedFrom,
  recipientsOf,
  requireMarkedJob,
  requireNoHeldChanges,
  restoredFrom,
  type ShipTarget,
} from './releases/ship-targets.ts';
import { busyWith, requireTurn, responseToRetry } from './releases/turn.ts';

type Name = keyof Omit<typeof shipOperations, 'stack.status'>;

/** `clientId` is the client that has sent the request. Like `fetched`, only the leader sets it. */
const ownFields = { via: field.text, fetched: field.text, clientId: field.text } as const;

interface ShipRequest extends Submitter {
  readonly clientId: string;
  readonly from?: string | undefined;
}

/** What a command has written into its draft. */
interface Written {
  readonly draft: Draft;
  readonly steps: readonly string[];
  /** The services that it changes or restarts. */
  readonly changed: readonly Service[];
  readonly fields?: Partial<OwnFields>;
  readonly work?: Partial<ReleaseWork>;
}

/** Returns the request with its client's ID. Throws unless that client may send it, because it may be revoked while images are fetched. */
function authorized<Request extends ShipRequest>(
  view: View,
  { sender }: CommandContext,
  name: Name,
  request: Request,
): Request {
  const clients = sendersOf(view, sender);
  if (clients === undefined) return request;
  const clientId = clients[0]?.id;
  if (clientId === undefined || (request.fetched && request.clientId !== clientId))
    throw daemonFault('PermissionDenied', `${sender} was removed`);
  for (const client of clients) requireStackPermission(client, name, request);
  return { ...request, clientId };
}

/**
 * Returns the stack's unchanged services. Jobs, which a ship does not run, and services that have already failed count as having no
 * working replica, so that they cannot roll a hotfix back.
 */
function unchangedBy(view: View, stack: string, { draft, changed }: Written): UnchangedServices {
  const { countedAt, services: counted } = unchangedIn(view, stack, [], draft.ctx.now);
  const failed = inStates(brokenServices(view, stack, countedAt), 'failed').map(({ name }) => name);
  const services = servicesOf(view, stack)
    .filter((service) => !changed.includes(service))
    .map(({ spec: { Name: name } }) => {
      const count = failed.includes(name) ? undefined : counted.find((one) => one.name === name);
      return count ?? { name, well: 0, wanted: 1 };
    });
  return { countedAt, services };
}

function beginShip(view: View, name: Name, request: ShipRequest, written: Written): Decision {
  const { draft, steps, fields } = written;
  const stack = request.id;
  const [before, content] = [contentOf(view, stack), contentOf(draft.view, stack)];
  const isRepeat =
    !request.fetched && repeatsRelease(currentOf(draft.view, stack), before, content);
  const unchanged = unchangedBy(view, stack, written);
  const work = { isDetached: false, pruned: [], created: [], unchanged, ...written.work };
  const own = { content, work, isShip: true, ...fields, ...(isRepeat && { isRepeat }) } as const;
  return beginRelease(view, request, { command: name, draft, releaseFields: own, steps });
}

const withoutUnchanged = (targets: readonly ShipTarget[]): readonly ShipTarget[] =>
  targets.filter(([{ spec }, source]) => !hasSameImage(spec, source));

/** An image as the API has found it in its registry. */
const resolvedImage = v.object({
  Image: v.string(),
  Platforms: v.optional(
    v.array(v.object({ Architecture: v.exactOptional(v.string()), OS: v.string() })),
  ),
});

/** Returns the spec with an image from its registry, and with the credential that it has for that registry. */
function withResolved(spec: ServiceSpec, image: v.InferOutput<typeof resolvedImage>): ServiceSpec {
  const { ContainerSpec: own, Placement } = spec.TaskTemplate;
  const { Image, Platforms } = image;
  const ContainerSpec = compact({ ...own, Image, LocalImages: undefined, PullOptions: undefined });
  const placed = { Placement: compact({ ...Placement, Platforms }) };
  const TaskTemplate = { ...spec.TaskTemplate, ContainerSpec, ...placed };
  return withAuth({ ...spec, TaskTemplate }, storedAuth(TaskTemplate, [spec]));
}

const shipFields = {
  ...shipOperations['stack.ship'].request,
  ...ownFields,
  /** The images that the API has found, by their names in `images`. */
  resolved: v.optional(v.record(v.string(), resolvedImage), {}),
  /** The services whose image the API could not find. */
  services: v.optional(v.array(v.looseObject({ spec: v.looseObject({}) })), []),
  /** The release of `from` that supplies the images. It is stored with the request, so that the fetched images are those applied. */
  fromRelease: v.optional(field.whole),
} as const;

/** Gives marked services new images, and restores the present ones if the release fails. */
export const stackShip: Command = command('stack.ship', shipFields, (view, ctx, body) => {
  const { id: stack, images = [], from, resolved } = body;
  const retryResponse = responseToRetry(view, body);
  if (retryResponse) return retryResponse;
  const request = authorized(view, ctx, 'stack.ship', body);
  if ((from === undefined) === (images.length === 0))
    throw invalid('give either images, or a stack to take them from');
  const source = from === undefined ? undefined : sourceReleaseOf(view, from, body.fromRelease);
  const targets = source
    ? promotedFrom(view, stack, source)
    : recipientsOf(view, stack, images).flatMap(([service, image]): ShipTarget[] => {
        const found = Object.hasOwn(resolved, image) && resolved[image];
        return found ? [[service, withResolved(service.spec, found)]] : [];
      });
  // An image that has failed at a service's gates is tried again, as in a repeated deploy.
  const changing = targets.filter(
    ([one, spec]) => !hasSameImage(one.spec, spec) || (isGated(one) && isPaused(one)),
  );
  for (const [service] of changing) requireMarkedJob(view, stack, service);
  if (!body.fetched) requireTurn(view, body, ctx.now, true);
  for (const [service] of changing) requireNoHeldChanges(service);

  const draft = new Draft(view, ctx);
  recordPresent(draft, stack);
  for (const [service, spec] of changing)
    draft.apply(withSpec(service, withShippedImage(service.spec, spec), ctx.now));
  const changed = changing.map(([service]) => service);
  const steps = targets.map(
    ([one]) => `${changed.includes(one) ? 'Updating' : 'Unchanged'} service ${one.spec.Name}`,
  );
  const work = {
    before: contentToRestore(view, stack, (service) => changed.includes(service)),
    broken: brokenServices(view, stack, ctx.now).map(({ name }) => name),
    shipped: changed.map(({ spec }) => spec.Name),
  };
  const returnsTo = currentOf(draft.view, stack)?.number;
  const fields = compact({ commit: source?.commit, returnsTo });
  const stored = { ...request, fromRelease: source?.number };
  return beginShip(view, 'stack.ship', stored, { draft, steps, changed, fields, work });
});

/** Gives marked services the images of an earlier release. It takes the place of an unfinished ship, but of no other release. */
export const stackRollback: Command = command(
  'stack.rollback',
  { ...shipOperations['stack.rollback'].request, ...ownFields },
  (view, ctx, body) => {
    const { id: stack, to } = body;
    const retryResponse = responseToRetry(view, body);
    if (retryResponse) return retryResponse;
    const request = authorized(view, ctx, 'stack.rollback', body);
    markedServicesOf(view, stack);
    for (const open of [fetchingOf(view, stack), unfinishedOf(view, stack)])
      if (open && !open.isShip) throw busyWith(open);

    const draft = new Draft(view, ctx);
    const stayReason = to === undefined ? reasonToStay(view, stack, ctx.now) : undefined;
    const target = rollbackTargetOf(draft, stack, stayReason ? currentOf(view, stack)?.number : to);
    const restorable = restoredFrom(view, target);
    const changing = stayReason ? [] : withoutUnchanged(restorable);
    if (!stayReason && (to === undefined ? changing : restorable).length === 0)
      throw nothingToRestore(view, target);
    for (const [service] of changing) requireNoHeldChanges(service);
    const { steps, refusals } = restoreImages(draft, changing, withShippedImage);
    if (refusals[0]) throw refusals[0];
    if (stayReason)
      draft.warnings.push(
        `${stayReason}, so ${stack} stays as it is; to go further back, give a number`,
      );
    if (!isGood(target)) draft.warnings.push(`release ${target.number} has never succeeded`);
    const changed = changing.map(([service]) => service);
    const fields = compact({ restores: target.number, commit: target.commit });
    const stored = { ...request, ignoreImages: stayReason !== undefined };
    return beginShip(view, 'stack.rollback', stored, { draft, steps, changed, fields });
  },
);

/**
 * Returns why a rollback without a number changes nothing, or undefined if it goes back. Scripts run `ship || rollback`, and jobs are run
 * again. Neither may undo a good release, or bring back the images that a rollback has just removed.
 */
function reasonToStay(view: View, stack: string, now: number): string | undefined {
  if (lastDeployWithoutEffect(view, stack, now)) return 'the last release has changed nothing';
  const current = currentOf(view, stack);
  if (current?.restores === undefined || hasDrifted(current.content, contentOf(view, stack)))
    return undefined;
  return `release ${current.number} is a rollback already`;
}

/** Returns the refusal of a rollback that would change no image. It names the newest good release that has another one. */
function nothingToRestore(view: View, { stack, number }: Release): Fault {
  const other = historyOf(view, stack).findLast(
    (one) => isGood(one) && withoutUnchanged(restoredFrom(view, one)).length > 0,
  );
  const advice = other ? `; the last one that has is release ${other.number}` : '';
  return daemonFault(
    'FailedPrecondition',
    `release ${number} has no other image that a key may restore${advice}`,
  );
}

/** Replaces the tasks of marked services by their update rules. It runs no job, not even a pre-update job. */
export const stackRestart: Command = command(
  'stack.restart',
  { ...shipOperations['stack.restart'].request, ...ownFields },
  (view, ctx, body) => {
    const { id: stack, names = [] } = body;
    const retryResponse = responseToRetry(view, body);
    if (retryResponse) return retryResponse;
    const request = authorized(view, ctx, 'stack.restart', body);
    const named = new Set(names.map((name) => markedServiceNamed(view, stack, name)));
    const selected = named.size > 0 ? [...named] : markedServicesOf(view, stack);
    const changed = selected.filter((service) => !isJob(service));
    if (changed.length === 0 || changed.length < named.size) throw invalid('a restart runs no job');
    if (!body.fetched) requireTurn(view, body, ctx.now, true);

    const draft = new Draft(view, ctx);
    recordPresent(draft, stack);
    for (const service of changed) draft.apply(restartOf(service, ctx.now));
    const steps = changed.map(({ spec }) => `Restarting service ${spec.Name}`);
    return beginShip(
      view,
      'stack.restart',
      { ...request, ignoreImages: true },
      { draft, steps, changed },
    );
  },
);

/** Returns the change that restarts a service. Its version has passed its gates already, so it skips them. */
function restartOf(service: Service, now: number): Change {
  const { spec } = service;
  if (isGated(service))
    throw daemonFault(
      'FailedPrecondition',
      `an update of ${spec.Name} has not passed its pre-update job, canaries or check, and a restart would roll it out`,
    );
  const TaskTemplate = { ...spec.TaskTemplate, ForceUpdate: spec.TaskTemplate.ForceUpdate + 1 };
  const { updateProgress: progress, ...fields } = updatedTo(service, { ...spec, TaskTemplate });
  const updateProgress = progress && { ...progress, hasPassed: true as const };
  return withFields(service, { ...fields, updateProgress }, now);
}
