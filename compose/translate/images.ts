import { contentName, type ImageName } from '../../domain/orchestration/images/stack-builds.ts';
import { shortImageName } from '../../domain/spec/image.ts';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { ifNotFound } from '../../lib/http-error.ts';
import { areEqualBuilds } from './equal-builds.ts';
import type { ComposeService } from './service.ts';
import type { StackApi } from '../stack-api.ts';
import type { ComposeProject } from './stack-file.ts';

type BuiltService = readonly [name: string, service: ComposeService & { readonly image: string }];

/** Returns the services that have a `build` section, each with its image name. As in Compose, the default is `PROJECT-SERVICE`. */
export const builtServices = ({
  name: project,
  services = {},
}: ComposeProject): readonly BuiltService[] =>
  Object.entries(services).flatMap(([name, service]) =>
    service.build === undefined
      ? []
      : [[name, { ...service, image: service.image ?? `${project}-${name}` }] as const],
  );

export interface Build {
  /** The services' names in the Compose file. */
  readonly services: readonly string[];
  readonly image: string;
  readonly id: string;
}

/** `LocalImages` lists the locally built or loaded images to which natswarm has pinned the service. */
type DeployedService = ApiService & { readonly LocalImages?: readonly { readonly ID: string }[] };

/**
 * Returns the project with each built image named after its content (`contentName`), so that tasks are replaced only if the image has
 * changed. A service without `build` that uses another service's image gets the same build, as in Docker Compose. Two cases keep a name:
 * - A service without its own build keeps the plain image name if it already runs this build under that name (`isPinnedTo`).
 * - A service keeps its deployed content name if the new build has equal content. That image is tagged again, except in a dry run.
 */
export async function withBuiltImages(
  project: ComposeProject,
  builds: readonly Build[],
  api: StackApi,
  isDryRun: boolean,
): Promise<ComposeProject> {
  const servicesWithImages = { ...project.services, ...Object.fromEntries(builtServices(project)) };
  const entries = Object.entries(servicesWithImages).map(async ([name, service]) => {
    // A service whose name is invalid in a swarm has been renamed, but builds know it by its name in the Compose file.
    const { image = '', 'x-original-name': original = name } = service;
    const ownBuild = builds.find((one) => one.services.includes(original));
    const build =
      ownBuild ?? builds.find((one) => shortImageName(one.image) === shortImageName(image));
    if (build === undefined) return [name, service] as const;
    const deployed = await api
      .get<DeployedService>(`/services/${api.stack}_${name}`)
      .catch(ifNotFound);
    if (ownBuild === undefined && (await isPinnedTo(api, deployed, build)))
      return [name, service] as const;
    const reusable = await reusableImageName(api, deployed, build);
    // Tag it again, because an earlier natswarm version may not have recorded it as a build.
    if (reusable && !isDryRun) await tagBuild(api, `${reusable.repo}:${reusable.tag}`, reusable, 0);
    const { repo, tag } = reusable ?? contentName(build.image, build.id);
    return [name, { ...service, image: `${repo}:${tag}` }] as const;
  });
  return { ...project, services: Object.fromEntries(await Promise.all(entries)) };
}

/**
 * Reports whether a service already runs this build under the plain image name, as natswarm before 0.5 deployed it. Switching such a
 * service to the content-based name would restart it needlessly.
 */
async function isPinnedTo(
  api: StackApi,
  deployed: DeployedService | undefined,
  { image, id }: Build,
): Promise<boolean> {
  if (deployed?.Spec.TaskTemplate.ContainerSpec?.Image !== shortImageName(image)) return false;
  const pins = deployed.LocalImages ?? [];
  return (await Promise.all(pins.map(({ ID }) => areEqualBuilds(api, ID, id)))).includes(true);
}

/** Resolves with the name of the service's present build, if that has another ID than the new one but the same content. */
async function reusableImageName(
  api: StackApi,
  deployed: DeployedService | undefined,
  { image, id }: Build,
): Promise<ImageName | undefined> {
  const present = deployed?.Spec.TaskTemplate.ContainerSpec?.Image ?? '';
  // A content-based tag ends with the first 12 digits of the image ID.
  const [presentId] = /[0-9a-f]{12}$/.exec(present) ?? [];
  if (presentId === undefined || id.startsWith(`sha256:${presentId}`)) return undefined;
  const name = contentName(image, presentId);
  const isOfThisImage = shortImageName(`${name.repo}:${name.tag}`) === shortImageName(present);
  return isOfThisImage && (await areEqualBuilds(api, present, id)) ? name : undefined;
}

/**
 * Tags an image, and has the node record it as a build of this deploy.
 * @param buildMs How long ago the build began. It is a duration, because the node's clock may differ.
 */
export async function tagBuild(
  api: StackApi,
  image: string,
  name: ImageName,
  buildMs: number,
): Promise<void> {
  const query = new URLSearchParams({
    ...name,
    'natswarm-prunable': '1',
    'natswarm-build-ms': String(Math.floor(buildMs)),
  });
  await api.sendRequest('POST', `/images/${image}/tag?${query.toString()}`);
}
