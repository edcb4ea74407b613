import { plainFields } from '../../common/same-data.ts';

/** The label in which `docker stack deploy` records the image as the stack file names it. */
const stackImageLabel = 'com.docker.stack.image';

const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> => plainFields(value) ?? {};

/** Reads the image-related parts of a service spec that may not be validated yet. `named` is the image as the stack file names it. */
function partsOf(spec: unknown) {
  const template = fieldsOf(fieldsOf(spec)['TaskTemplate']);
  return {
    template,
    container: fieldsOf(template['ContainerSpec']),
    placement: fieldsOf(template['Placement']),
    named: fieldsOf(fieldsOf(spec)['Labels'])[stackImageLabel],
    force: template['ForceUpdate'] ?? 0,
  };
}

/** The parts of a service's spec that a registry lookup sets. */
export interface SpecImage {
  readonly Image: string;
  readonly Platforms?: unknown;
}

export function imageOf(spec: unknown): SpecImage {
  const { container, placement } = partsOf(spec);
  const { Image } = container;
  return { Image: typeof Image === 'string' ? Image : '', Platforms: placement['Platforms'] };
}

export function withImage(spec: unknown, { Image, Platforms }: SpecImage): object {
  const { template, container, placement } = partsOf(spec);
  const TaskTemplate = {
    ...template,
    ContainerSpec: { ...container, Image },
    ...(Platforms !== undefined && { Placement: { ...placement, Platforms } }),
  };
  return { ...fieldsOf(spec), TaskTemplate };
}

/** Returns the image as the stack file names it, or undefined if the spec is not from a stack file. */
export function imageInFile(spec: unknown): string | undefined {
  const { named } = partsOf(spec);
  return typeof named === 'string' ? named : undefined;
}

/** Returns whether the stack file names the same image for both specs. */
export function isSameInFile(spec: unknown, before: unknown): boolean {
  const { named } = partsOf(spec);
  return named !== undefined && named === partsOf(before).named;
}

export const preservedDigestWarning = (tag: string): string =>
  `image ${tag} could not be resolved in its registry, so the service keeps its current digest`;

/**
 * When its registry lookup fails, `docker stack deploy` sends an unchanged image without digest and platforms, which would replace
 * running tasks by ones that cannot pull. Returns such a spec with both restored, and undefined for any other. A client that
 * removes the digest on purpose edits the present spec, so it sends the platforms or forces the update.
 */
export function withPreservedDigest(
  spec: unknown,
  before: unknown,
): { readonly spec: object; readonly warning: string } | undefined {
  const [sent, present] = [partsOf(spec), partsOf(before)];
  const isDeliberate = sent.placement['Platforms'] !== undefined || sent.force !== present.force;
  if (!isSameInFile(spec, before) || isDeliberate) return undefined;
  const tag = imageOf(spec).Image;
  const pinned = imageOf(before);
  if (!pinned.Image.startsWith(`${tag}@`)) return undefined;
  return { spec: withImage(spec, pinned), warning: preservedDigestWarning(tag) };
}
