import type { Service } from '../../model/objects.ts';
import { jobBefore } from '../../spec/labels/gate.ts';
import { startsAfter } from '../../spec/labels/read.ts';
import type { Applied } from '../../store/changes.ts';
import { resolveServiceName } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';

/** Returns the IDs of the services that an unfinished release lists, or that must run before another service starts or is updated. */
export function awaitedServiceIds(view: View): ReadonlySet<string> {
  const ids = new Set<string>();
  for (const { work, content } of view.list('release'))
    if (work !== undefined) for (const { id } of content.services) ids.add(id);
  for (const service of view.list('service'))
    for (const { id } of prerequisitesOf(view, service)) ids.add(id);
  return ids;
}

function prerequisitesOf(view: View, { spec: { Labels } }: Service): readonly Service[] {
  const names = [...startsAfter(Labels), jobBefore(Labels) ?? []].flat();
  return names.flatMap((name) => resolveServiceName(view, Labels, name) ?? []);
}

/** Reports whether a change may add a service to `awaitedServiceIds`. */
export function mayAwaitMore({ kind, before, after }: Applied): boolean {
  if (kind === 'release') return after?.work !== undefined && before?.work === undefined;
  return kind === 'service' && after !== undefined && before?.spec !== after.spec;
}
