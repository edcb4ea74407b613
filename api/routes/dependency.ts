import type { Dependency, DependencyKind } from '../../domain/model/dependency.ts';
import type { View } from '../../domain/store/view.ts';
import { type ObjectActions, ok, okObjects } from '../call.ts';
import type { Filters } from '../http/filters.ts';
import { pick, required } from '../resolve.ts';
import { dependencyView } from '../view/dependency.ts';

/** Returns the actions for secrets or configs, which the code calls dependencies of a task. */
const dependencyActions = (kind: DependencyKind): ObjectActions => ({
  async list({ swarm }, request) {
    const { filters } = request;
    const view = await swarm.read();
    filters.allow('id', 'label', 'name', ...(kind === 'secret' ? ['names'] : []));
    const found = newest(view, kind).filter((dependency) => matches(filters, dependency));
    return okObjects(found, request, (dependency) => dependencyView(kind, dependency));
  },
  async show({ swarm }, word) {
    return ok(dependencyView(kind, get(await swarm.read(), kind, word)));
  },
  async create({ swarm }, caller, given) {
    const made = await swarm.command(`${kind}.create`, { ...given, ...caller });
    return { status: 201, body: { ID: (made as { readonly id: string }).id } };
  },
  async update({ swarm }, caller, given) {
    const { id } = get(await swarm.read(), kind, given.id);
    await swarm.command(`${kind}.update`, { ...given, id, ...caller });
    return ok();
  },
  async remove({ swarm }, caller, word) {
    const { id } = get(await swarm.read(), kind, word);
    await swarm.command(`${kind}.remove`, { id, ...caller });
    return { status: 204 };
  },
});
export const secretActions = dependencyActions('secret');
export const configActions = dependencyActions('config');

const get = (view: View, kind: DependencyKind, word: string): Dependency =>
  required(
    kind,
    word,
    view.get(kind, word) ?? pick(kind, word, newest(view, kind), ({ spec }) => spec.Name === word),
  );

/** Returns the newest version of each secret or config. Versions that a rotation replaced are found only by their full ID. */
const newest = (view: View, kind: DependencyKind): readonly Dependency[] =>
  [...view.list(kind)].filter(({ replacedBy }) => replacedBy === undefined);

/** Reports whether an object matches the filters: any of the name and ID filters, and all label filters. */
function matches(filters: Filters, { id, spec }: Dependency): boolean {
  const keys = ['id', 'name', 'names'].filter((key) => filters.get(key).length > 0);
  const isNamed =
    keys.length === 0 ||
    (keys.includes('id') && filters.prefix('id', id)) ||
    (keys.includes('name') && filters.prefix('name', spec.Name)) ||
    (keys.includes('names') && filters.exact('names', spec.Name));
  return isNamed && filters.labels('label', spec.Labels);
}
