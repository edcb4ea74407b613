/** Finds the images that one stack takes from another, such as production from staging. */
import { daemonFault } from '../common/errors.ts';
import { compact } from '../common/compact.ts';
import type { Release } from '../model/release.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { imageOf, withImage } from '../orchestration/images/preserved-digest.ts';
import type { View } from '../store/view.ts';
import { historyOf, lastGoodOf } from './history.ts';

/**
 * Returns the release that supplies the images, or throws `FailedPrecondition`.
 * @param number the release that the client has seen. The default is the stack's last good release
 */
export function sourceReleaseOf(view: View, stack: string, number?: number): Release {
  const found =
    number === undefined
      ? lastGoodOf(view, stack)
      : historyOf(view, stack).find((one) => one.number === number);
  if (found) return found;
  const release = number === undefined ? 'good release' : `release ${number}`;
  throw daemonFault('FailedPrecondition', `stack ${stack} has no ${release} to take images from`);
}

/** Returns the name of a service's namesake in another stack: `staging_web` for `shop_web`. */
export const namesakeNameOf = (service: string, stack: string, source: string): string =>
  `${source}_${service.startsWith(`${stack}_`) ? service.slice(stack.length + 1) : service}`;

/** Returns the spec that the service's namesake has in the other stack's release, if it has one. */
export function namesakeIn(
  source: Release,
  stack: string,
  service: string,
): ServiceSpec | undefined {
  const name = namesakeNameOf(service, stack, source.stack);
  return source.content.services.find(({ spec }) => spec.Name === name)?.spec;
}

/** The services that a deploy gives the images of another stack's release. */
interface ImagesFrom {
  readonly stack: string;
  readonly release?: number | undefined;
  readonly services: readonly string[];
}

/** Returns the namesake's spec for each of these services, by the service's name. Throws if a service has no namesake. */
export function promotedSpecs(
  view: View,
  stack: string,
  from: ImagesFrom | undefined,
): ReadonlyMap<string, ServiceSpec> {
  if (from === undefined) return new Map();
  const source = sourceReleaseOf(view, from.stack, from.release);
  const entries = from.services.map((name) => {
    const spec = namesakeIn(source, stack, name);
    if (spec) return [name, spec] as const;
    throw daemonFault('FailedPrecondition', noNamesakeText(name, stack, from.stack, source.number));
  });
  return new Map(entries);
}

export const noNamesakeText = (
  service: string,
  stack: string,
  source: string,
  release: number,
): string =>
  `release ${release} of ${source} has no service ${namesakeNameOf(service, stack, source)}, so ${service} has no image; deploy ${source} first`;

/** Returns a submitted service with the image of `source`, including the builds that it is pinned to and the credential that pulls it. */
export function withExactImage(submitted: { readonly spec: unknown }, source: ServiceSpec) {
  const { LocalImages: images = [], PullOptions } = source.TaskTemplate.ContainerSpec;
  return {
    ...submitted,
    spec: withImage(submitted.spec, imageOf(source)),
    images,
    hasExactImages: true,
    ...compact({ registryAuth: PullOptions?.RegistryAuth }),
  };
}
