import type { LocalImage, ServiceSpec } from '../../model/spec.ts';
import { plainFields } from '../../common/same-data.ts';

const platformsMax = 16;
const forms = {
  platform: /^[\w./-]{1,64}$/,
  key: /^[0-9a-f]{64}$/,
  id: /^sha256:[0-9a-f]{64}$/,
} as const;

/** Parses a list of local images from a request, and leaves out malformed entries. */
function imagesIn(given: unknown): readonly LocalImage[] {
  if (!Array.isArray(given)) return [];
  return given.slice(0, platformsMax).flatMap((one: unknown) => {
    const { platform, key, id } = plainFields(one) ?? {};
    const isValid =
      forms.platform.test(String(platform)) &&
      forms.key.test(String(key)) &&
      forms.id.test(String(id));
    return isValid ? [{ platform, key, id } as LocalImage] : [];
  });
}

/** Reports whether a spec may refer to another image than the previous spec: it has a new image name, or `--force` was used. */
export const mayReferToOtherImage = (
  before: ServiceSpec | undefined,
  image: unknown,
  force: unknown,
): boolean =>
  before === undefined ||
  image !== before.TaskTemplate.ContainerSpec.Image ||
  Number(force ?? 0) > before.TaskTemplate.ForceUpdate;

/**
 * Pins an image that no registry has to specific builds, in the spec's `LocalImages`.
 * So all nodes run the same image, even if somebody builds another one under that name.
 * @param given The builds that the command's sender has found under the image's name.
 */
export function withLocalImages(
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
  given: unknown,
): ServiceSpec {
  const { TaskTemplate } = spec;
  const { Image } = TaskTemplate.ContainerSpec;
  const hasSameImageName = before?.TaskTemplate.ContainerSpec.Image === Image;
  const known = (hasSameImageName && before.TaskTemplate.ContainerSpec.LocalImages) || [];
  const found = mayReferToOtherImage(before, Image, TaskTemplate.ForceUpdate)
    ? imagesIn(given)
    : known;
  // If no build is new, the stored list stays as it is, so that the spec does not change.
  const isKnown = found.every(({ key }) => known.some((image) => image.key === key));
  const LocalImages = isKnown ? known : found;
  if (LocalImages.length === 0) return spec;
  const ContainerSpec = { ...TaskTemplate.ContainerSpec, LocalImages };
  return { ...spec, TaskTemplate: { ...TaskTemplate, ContainerSpec } };
}
