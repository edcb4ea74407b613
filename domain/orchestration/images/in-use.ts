import type { Task } from '../../model/objects.ts';
import type { ContainerSpec, ServiceSpec } from '../../model/spec.ts';
import { isImageReference, shortImageName } from '../../spec/image.ts';
import { retainedContents } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { aliasOf } from './offer.ts';

/** Returns a text that differs between two images, also between two local builds with one name. */
export const imageIdentity = ({
  Image,
  LocalImages = [],
}: Pick<ContainerSpec, 'Image' | 'LocalImages'>): string =>
  [Image, ...LocalImages.map(({ key }) => key)].join();

export const imageOfService = ({ spec }: { readonly spec: ServiceSpec }): string =>
  imageIdentity(spec.TaskTemplate.ContainerSpec);

/** Returns the container specs that services and tasks run, or would run after a rollback. */
function containersIn(
  view: Pick<View, 'list'>,
  tasks: Iterable<Task> = view.list('task'),
): readonly ContainerSpec[] {
  const templates = new Set([
    ...[...view.list('service')].flatMap(({ spec, previousSpec }) => [
      spec.TaskTemplate,
      previousSpec?.TaskTemplate,
    ]),
    ...retainedContents(view).flatMap(({ services }) =>
      services.map(({ spec }) => spec.TaskTemplate),
    ),
    ...Array.from(tasks, ({ spec }) => spec),
  ]);
  return [...templates].flatMap((one) =>
    typeof one?.ContainerSpec?.Image === 'string' ? one.ContainerSpec : [],
  );
}

/** Returns the images that services and tasks run, or would run after a rollback, by the names that engines show. */
export const imagesInUse = (view: Pick<View, 'list'>): ReadonlySet<string> =>
  new Set(
    containersIn(view)
      .flatMap(({ Image, LocalImages = [] }) => [
        Image,
        ...LocalImages.map(({ key }) => aliasOf(Image, key)),
      ])
      .map(shortImageName),
  );

type KeptImages = Record<'references' | 'keys', string[]>;

/** Returns the images that a prune must keep: their references, and the keys of pinned local builds, which may have lost their names. */
export function imagesToKeep(view: Pick<View, 'list'>, tasks?: Iterable<Task>): KeptImages {
  const containers = containersIn(view, tasks);
  return {
    references: [...new Set(containers.map(({ Image }) => Image))].filter(isImageReference),
    keys: [
      ...new Set(containers.flatMap(({ LocalImages = [] }) => LocalImages.map(({ key }) => key))),
    ],
  };
}

/** Like `imagesToKeep`, but ignores the tasks of removed services, which stay in the state for as long as their node is down. */
export const imagesOfPresentStacks = (view: View): KeptImages =>
  imagesToKeep(
    view,
    [...view.list('task')].filter(({ serviceId }) => view.service(serviceId)),
  );
