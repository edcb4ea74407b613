/**
 * Decides which services a key may change, and which images they get. A service is "marked" if it has the label `natswarm.ship`.
 *
 * 1. Only marked services of the stack change, and only their images.
 * 2. A registry's image must be of the repository from which an administrator has last deployed the service.
 * 3. An image without a service's name goes to all marked services of its repository, but only if they have one image, or had one in the
 *    last good release. Otherwise the repository has several programs under different tags.
 * 4. A service does not get new code while its pre-update job, such as a migration, has to keep the old code.
 * 5. A service keeps its image while other changes have failed at its gates, because a new image would bring them along.
 */
import { daemonFault, type Fault } from '../../../common/errors.ts';
import { listed } from '../../../common/words.ts';
import type { Service } from '../../../model/objects.ts';
import type { Release } from '../../../model/release.ts';
import type { ServiceSpec } from '../../../model/spec.ts';
import { imageOfService } from '../../../orchestration/images/in-use.ts';
import { holdsBackMoreThanImage } from '../../../orchestration/planners/gates.ts';
import { isPaused } from '../../../orchestration/planners/update-state.ts';
import { servicesOf } from '../../../releases/content.ts';
import { historyOf, isGood } from '../../../releases/history.ts';
import { namesakeIn } from '../../../releases/promotion.ts';
import {
  hasSameRepository,
  type ShippedImage,
  shipRepositoryOf,
} from '../../../releases/shipped.ts';
import { invalid } from '../../../spec/faults.ts';
import { isImageReference, repositoryOf } from '../../../spec/image.ts';
import { jobBefore } from '../../../spec/labels/gate.ts';
import { shipLabel } from '../../../spec/labels/ship.ts';
import type { View } from '../../../store/view.ts';
import { isShippable } from '../../clients/host-access.ts';

/** A service, and the spec from which it takes its new image. */
export type ShipTarget = readonly [service: Service, source: ServiceSpec];

const denied = (text: string): Fault => daemonFault('PermissionDenied', text);

/** Returns the stack's marked services. Throws if it has none. */
export function markedServicesOf(view: View, stack: string): readonly Service[] {
  const marked = servicesOf(view, stack).filter(({ spec }) => isShippable(spec));
  if (marked.length > 0) return marked;
  throw denied(`stack ${stack} has no service with the label ${shipLabel}`);
}

/** Finds a marked service by its name, with or without the stack's prefix. The refusal does not reveal whether another one exists. */
export function markedServiceNamed(view: View, stack: string, name: string): Service {
  const marked = markedServicesOf(view, stack);
  const named = (wanted: string): Service | undefined =>
    marked.find(({ spec }) => spec.Name === wanted);
  const found = named(name) ?? named(`${stack}_${name}`);
  if (found) return found;
  throw denied(`only these services of ${stack} have the label ${shipLabel}: ${namesOf(marked)}`);
}

const namesOf = (services: readonly Service[]): string =>
  listed(services.map(({ spec }) => spec.Name));

/** Returns the services that get these images, each with its image. Throws if a rule forbids that. */
export function recipientsOf(
  view: View,
  stack: string,
  images: readonly ShippedImage[],
): readonly (readonly [service: Service, image: string])[] {
  const recipients = images.flatMap((one) =>
    servicesFor(view, stack, one).map((service) => [service, one.image] as const),
  );
  if (new Set(recipients.map(([{ id }]) => id)).size < recipients.length)
    throw invalid('two images are for the same service; name each as SERVICE=IMAGE');
  return recipients;
}

function servicesFor(view: View, stack: string, shipped: ShippedImage): readonly Service[] {
  const { image, service: name } = shipped;
  if (!isImageReference(image)) throw invalid('an image is not a valid reference');
  const candidates =
    name === undefined ? markedServicesOf(view, stack) : [markedServiceNamed(view, stack, name)];
  const repository = repositoryOf(image);
  const services = candidates.filter(({ spec }) => shipRepositoryOf(spec) === repository);
  if (services.length === 0) {
    const allowed = new Set(candidates.map(({ spec }) => shipRepositoryOf(spec)));
    throw denied(`${namesOf(candidates)} can get images only from ${listed([...allowed])}`);
  }
  if (!areOneProgram(view, stack, services))
    throw invalid(
      `${namesOf(services)} run different images of ${repository}; name each as SERVICE=IMAGE`,
    );
  return services;
}

/** Applies rule 3. The last good release counts too, because a failed update may have rolled back a service but not its job. */
function areOneProgram(view: View, stack: string, services: readonly Service[]): boolean {
  const good = historyOf(view, stack).findLast(isGood)?.content.services ?? [];
  const asInGood = services.map((service) => good.find(({ id }) => id === service.id) ?? service);
  return [services, asInGood].some((all) => new Set(all.map(imageOfService)).size === 1);
}

/** Returns the marked services that have a namesake in another stack's release. Throws if there is none. */
export function promotedFrom(view: View, stack: string, source: Release): readonly ShipTarget[] {
  const marked = markedServicesOf(view, stack);
  const targets = marked.flatMap((service): ShipTarget[] => {
    const namesake = namesakeIn(source, stack, service.spec.Name);
    return namesake ? [[service, namesake]] : [];
  });
  if (targets.length > 0) return targets;
  throw daemonFault(
    'FailedPrecondition',
    `release ${source.number} of ${source.stack} has no namesake of ${namesOf(marked)}`,
  );
}

/** Returns the services whose images a key's rollback restores: those that were marked in the release too, with the same repository. */
export const restoredFrom = (view: View, { stack, content }: Release): readonly ShipTarget[] =>
  markedServicesOf(view, stack).flatMap((service): ShipTarget[] => {
    const old = content.services.find(({ spec }) => spec.Name === service.spec.Name)?.spec;
    const wasMarked = old !== undefined && isShippable(old);
    return wasMarked && hasSameRepository(old, service.spec) ? [[service, old]] : [];
  });

/** Throws if the service is paused at its gates with more than a new image (rule 5). */
export function requireNoHeldChanges(service: Service): void {
  if (isPaused(service) && holdsBackMoreThanImage(service))
    throw daemonFault(
      'FailedPrecondition',
      `an update of ${service.spec.Name} has failed its pre-update job, canaries or check, and changes more than the image. An administrator must deploy it again, or roll it back`,
    );
}

/** Throws if the service has an unmarked pre-update job with the same code (rule 4). Two builds count as that, whatever their names. */
export function requireMarkedJob(view: View, stack: string, { spec }: Service): void {
  const name = jobBefore(spec.Labels);
  const job = name && (view.serviceByName(`${stack}_${name}`) ?? view.serviceByName(name))?.spec;
  if (!job || isShippable(job)) return;
  const areBuilds = [spec, job].every((one) => one.TaskTemplate.ContainerSpec.LocalImages);
  if (areBuilds || hasSameRepository(job, spec))
    throw denied(
      `the pre-update job of ${spec.Name} would keep its old image; an administrator must give ${name} the label ${shipLabel} too`,
    );
}
