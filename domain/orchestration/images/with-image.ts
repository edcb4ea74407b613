import type { ServiceSpec } from '../../model/spec.ts';
import { compact } from '../../common/compact.ts';

/** Returns `spec` with the image of `source`. That includes its builds, platforms, credentials and origin, which fit no other image. */
export function withImageOf(spec: ServiceSpec, source: ServiceSpec): ServiceSpec {
  const own = spec.TaskTemplate;
  const { Image, LocalImages, PullOptions } = source.TaskTemplate.ContainerSpec;
  const Platforms = source.TaskTemplate.Placement?.Platforms;
  const ContainerSpec = compact({ ...own.ContainerSpec, Image, LocalImages, PullOptions });
  const hasPlacement = own.Placement !== undefined || Platforms !== undefined;
  const Placement = hasPlacement ? compact({ ...own.Placement, Platforms }) : undefined;
  const TaskTemplate = compact({ ...own, ContainerSpec, Placement });
  return compact({ ...spec, TaskTemplate, DeployedImage: source.DeployedImage });
}
