import { compact } from '../../domain/common/compact.ts';
import { daemonFault } from '../../domain/common/errors.ts';
import { isShippable } from '../../domain/interface/clients/host-access.ts';
import { recipientsOf } from '../../domain/interface/commands/releases/ship-targets.ts';
import type { RequestOf, ResponseOf } from '../../domain/interface/operations/mod.ts';
import type { Service } from '../../domain/model/objects.ts';
import {
  type Lookup,
  lookupCredentials,
  type LookupFailure,
} from '../../domain/orchestration/images/unresolved-tag.ts';
import { servicesOf } from '../../domain/releases/content.ts';
import {
  currentOf,
  lastGoodOf,
  numberedReleasesOf,
  originOf,
} from '../../domain/releases/history.ts';
import { observeService } from '../../domain/releases/observed-service.ts';
import { protectorsOf } from '../../domain/releases/protection.ts';
import { shipRepositoryOf } from '../../domain/releases/shipped.ts';
import { standingOf } from '../../domain/releases/standing.ts';
import { withoutOtherStacks } from '../../domain/releases/other-stacks.ts';
import type { View } from '../../domain/store/view.ts';
import type { Deps } from '../call.ts';
import { releaseView } from '../view/release.ts';
import { followedReleaseView } from '../view/release-progress.ts';
import { forward, type Handlers } from './handler.ts';
import { sharedLookups } from './release-images.ts';

type Status = ResponseOf<'stack.status'>;

/** The operations of the permissions `view:STACK` and `ship:STACK`. `stack.rollback` and `stack.restart` go straight to the leader. */
export const shipHandlers: Handlers = {
  async 'stack.status'({ swarm, wallNow }, { id: stack, release: releaseId }) {
    const [view, now] = [await swarm.read(), wallNow()];
    const release = releaseId === undefined ? undefined : view.get('release', releaseId);
    if (releaseId !== undefined && release?.stack !== stack)
      throw daemonFault('NotFound', `stack ${stack} has no release with that ID`);
    const current = currentOf(view, stack);
    const { project, commit } = originOf(current);
    const status: Status = compact({
      ID: stack,
      Project: project,
      Commit: commit,
      Protected: protectorsOf(view, stack).length > 0,
      Current: current?.number,
      LastGood: lastGoodOf(view, stack)?.number,
      Services: servicesOf(view, stack).map((service) => serviceView(view, service, now)),
      Releases: numberedReleasesOf(view, stack).map(releaseView).reverse(),
      Release: release && followedReleaseView(view, release, now),
    });
    return withoutOtherStacks(view, stack, status);
  },
  'stack.ship': async (deps, request, caller) =>
    forward('stack.ship')(deps, { ...request, ...(await lookUpImages(deps, request)) }, caller),
};

function serviceView(view: View, service: Service, now: number): Status['Services'][number] {
  const { spec } = service;
  const isRollback = true;
  const { state, text } = standingOf(view, observeService(view, service, now), isRollback, now);
  return {
    Name: spec.Name,
    Image: spec.TaskTemplate.ContainerSpec.Image,
    ...(isShippable(spec) && { ShipRepository: shipRepositoryOf(spec) }),
    State: state,
    Text: text,
  };
}

const lookupErrors: Readonly<Record<LookupFailure, string>> = {
  missing: 'the registry does not have it',
  refused:
    'the registry refuses the swarm’s login; an administrator must run "natswarm registry login"',
  unavailable: 'the registry does not respond',
};

/**
 * Resolves the images to digests, so that no local image of the same name can run in their place. The repositories are checked first,
 * because the lookups use the swarm's logins.
 */
async function lookUpImages(
  deps: Deps,
  { id, images = [] }: RequestOf<'stack.ship'>,
): Promise<object> {
  const view = await deps.swarm.read();
  const lookUp = sharedLookups(deps);
  const lookups = await Promise.all(
    recipientsOf(view, id, images).map(async ([{ spec }, image]) => {
      const lookup: Lookup = await lookUp(image, lookupCredentials(view, image, undefined, spec));
      return { Name: spec.Name, image, lookup };
    }),
  );
  const found = lookups.flatMap(({ image, lookup }) =>
    lookup.outcome === 'found' ? [[image, lookup.image] as const] : [],
  );
  // The leader records a missing image as a failed release, as it does for a deploy.
  const services = lookups.flatMap(({ Name, image, lookup: { outcome } }) =>
    outcome === 'found' ? [] : { spec: { Name }, imageError: `${image}: ${lookupErrors[outcome]}` },
  );
  return { resolved: Object.fromEntries(found), services };
}
