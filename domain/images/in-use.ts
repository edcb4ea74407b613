import type { ServiceSpec } from '../model/spec.ts';
import { shortImageName } from '../spec/image.ts';
import type { View } from '../store/view.ts';
import { aliasOf } from './offer.ts';

/** The images that services run, or would run after a rollback, by the names that engines show. */
export function imagesInUse(view: Pick<View, 'list'>): ReadonlySet<string> {
  const used = new Set<string>();
  const note = (template: ServiceSpec['TaskTemplate'] | undefined): void => {
    const image = template?.ContainerSpec?.Image;
    if (typeof image !== 'string') return;
    used.add(shortImageName(image));
    for (const { key } of template?.ContainerSpec.LocalImages ?? [])
      used.add(shortImageName(aliasOf(image, key)));
  };
  for (const { spec, previousSpec } of view.list('service')) {
    note(spec.TaskTemplate);
    note(previousSpec?.TaskTemplate);
  }
  for (const { spec } of view.list('task')) note(spec);
  return used;
}
