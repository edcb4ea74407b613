/**
 * A "ship" replaces the images of a stack's marked services, and nothing else. The stack's files then name older images than those that
 * run, so a service with a shipped image remembers in `DeployedImage` which image an administrator has last deployed. That gives two rules:
 *
 * 1. Further ships must use the repository of that image.
 * 2. A deploy must not silently return the service to that image, or to the image of another kept release.
 */
import { compact } from '../common/compact.ts';
import { daemonFault } from '../common/errors.ts';
import { sameData } from '../common/same-data.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { imageOfService } from '../orchestration/images/in-use.ts';
import { imageInFile, imageOf, withImage } from '../orchestration/images/preserved-digest.ts';
import { withImageOf } from '../orchestration/images/with-image.ts';
import { repositoryOf, shortImageName } from '../spec/image.ts';
import { shipMarkOf } from '../spec/labels/ship.ts';
import { stackOf } from '../spec/labels/stack.ts';
import type { View } from '../store/view.ts';
import { historyOf } from './history.ts';

type Image = NonNullable<ServiceSpec['DeployedImage']>;

/** An image that a client ships. Without a `service`, it is for the marked services of its repository. */
export interface ShippedImage {
  readonly image: string;
  readonly service?: string | undefined;
}

/** What a deploy does with shipped images. Without a choice, it replaces them only with images that the service has never had. */
export const shippedChoices = ['keep', 'replace'] as const;
export type ShippedChoice = (typeof shippedChoices)[number];

function imageIn({ TaskTemplate }: ServiceSpec): Image {
  const { Image, LocalImages } = TaskTemplate.ContainerSpec;
  return compact({ Image, LocalImages });
}

const deployedImageOf = (spec: ServiceSpec): Image => spec.DeployedImage ?? imageIn(spec);

/** Returns the only repository from which the service may get a shipped image (rule 1), such as `ghcr.io/acme/shop`. */
export const shipRepositoryOf = (spec: ServiceSpec): string =>
  repositoryOf(deployedImageOf(spec).Image);

export const hasSameRepository = (a: ServiceSpec, b: ServiceSpec): boolean =>
  shipRepositoryOf(a) === shipRepositoryOf(b);

/** Returns the spec with the image of `source`. That counts as shipped, unless it is the image of the last full deploy. */
export function withShippedImage(spec: ServiceSpec, source: ServiceSpec): ServiceSpec {
  const deployed = deployedImageOf(spec);
  const DeployedImage = sameData(deployed, imageIn(source)) ? undefined : deployed;
  return compact({ ...withImageOf(spec, source), DeployedImage });
}

/** Reports whether two specs have the same image, under the same name. */
export const hasSameImage = (a: ServiceSpec, b: ServiceSpec): boolean =>
  imageOfService({ spec: a }) === imageOfService({ spec: b });

/** Returns an updated spec that still counts as shipped if its image has not changed. Clients cannot send `DeployedImage` back. */
function withDeployedImageOf(present: ServiceSpec, spec: ServiceSpec): ServiceSpec {
  const { DeployedImage } = present;
  return DeployedImage && hasSameImage(spec, present) ? { ...spec, DeployedImage } : spec;
}

/** Returns the spec of a direct update. A hotfix from the same repository leaves the service shipped, because the files are still behind. */
export function specAfterUpdate(present: ServiceSpec, spec: ServiceSpec): ServiceSpec {
  const { DeployedImage } = present;
  const isHotfix = DeployedImage && hasSameRepository(spec, present);
  return isHotfix ? { ...spec, DeployedImage } : withDeployedImageOf(present, spec);
}

/** Returns a line for each service that keeps a shipped image, and a warning for a marked one that runs their outdated image. */
export function keptImageLines(
  services: readonly { readonly spec: ServiceSpec }[],
): readonly string[] {
  const specs = services.map(({ spec }) => spec);
  return specs.flatMap((spec) => {
    const [name, deployed] = [nameOf(imageIn(spec)), nameOf(deployedImageOf(spec))];
    if (spec.DeployedImage)
      return name === deployed
        ? []
        : `${spec.Name} keeps the shipped image ${name} in place of ${deployed}`;
    const sibling = specs.find(
      (one) =>
        one.DeployedImage && nameOf(one.DeployedImage) === name && nameOf(imageIn(one)) !== name,
    );
    if (!sibling || !shipMarkOf(spec.Labels)) return [];
    const shipped = nameOf(imageIn(sibling));
    return `Warning: ${spec.Name} runs ${name}, but ${sibling.Name} runs ${shipped}. Until they are equal, each ship must name its services, as in ${spec.Name}=${shipped}`;
  });
}

/** Returns the spec that a deploy gives a service, which may run a shipped image. Throws if that would be a downgrade (rule 2). */
export function specAfterDeploy(
  view: View,
  present: ServiceSpec,
  deployed: ServiceSpec,
  choice: ShippedChoice | undefined,
): ServiceSpec {
  if (present.DeployedImage === undefined) return deployed;
  if (choice === 'keep') return withShippedImage(deployed, present);
  const [wanted, running] = [imageIn(deployed), imageIn(present)];
  const isEarlier = (): boolean =>
    earlierImagesOf(view, present).some((one) => mayBeSameImage(one, wanted));
  if (choice === 'replace' || isSameContent(wanted, running) || !isEarlier())
    return hasSameRepository(deployed, present) ? withDeployedImageOf(present, deployed) : deployed;
  throw daemonFault(
    'FailedPrecondition',
    `the deploy would replace the shipped image ${nameOf(running)} with ${nameOf(wanted)}, which an earlier release has named. Run "natswarm deploy" with --keep-shipped, or with --replace-shipped`,
  );
}

/**
 * Returns a submitted spec with the image that its file names. With `--resolve-image changed` or `never`, the docker CLI sends the
 * service's present image instead if the file is unchanged, so the shipped image could never be replaced.
 */
export function withImageOfFile(spec: unknown, present: ServiceSpec | undefined): unknown {
  const named = imageInFile(spec);
  const deployed = present?.DeployedImage;
  if (!deployed || named === undefined || imageOf(spec).Image !== imageOf(present).Image)
    return spec;
  if (nameOf({ Image: named }) === nameOf(imageIn(present))) return spec;
  const isAsDeployed = nameOf({ Image: named }) === nameOf(deployed);
  return withImage(spec, { Image: isAsDeployed ? deployed.Image : named });
}

/** Returns the image of the last full deploy, and those that the service has in the stack's kept releases. */
const earlierImagesOf = (view: View, spec: ServiceSpec): readonly Image[] => [
  deployedImageOf(spec),
  ...historyOf(view, stackOf(spec.Labels) ?? '')
    .flatMap(({ content }) => content.services)
    .flatMap((one) => (one.spec.Name === spec.Name ? imageIn(one.spec) : [])),
];

/** Returns what identifies an image's content: its digest, or the keys of its local builds. An unresolved tag has neither. */
const contentKeysOf = ({ Image, LocalImages = [] }: Image): readonly string[] => [
  ...Image.split('@').slice(1),
  ...LocalImages.map(({ key }) => key),
];

const isSameContent = (a: Image, b: Image): boolean =>
  contentKeysOf(a).some((key) => contentKeysOf(b).includes(key));

/** Compares two images by their content, or by their tags if one of them is not resolved. */
function mayBeSameImage(a: Image, b: Image): boolean {
  const areResolved = contentKeysOf(a).length > 0 && contentKeysOf(b).length > 0;
  return areResolved ? isSameContent(a, b) : nameOf(a) === nameOf(b);
}

const nameOf = ({ Image }: Image): string => shortImageName(Image.split('@', 1)[0] ?? '');
