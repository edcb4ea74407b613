import { targetsUsing } from '../../monitoring/alert-targets/target.ts';
import { Fault } from '../../common/errors.ts';
import type { Dependency, DependencyKind } from '../../model/dependency.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { specsInUse } from '../../orchestration/planners/gates.ts';
import { recoveryUsing } from '../../volumes/recovery/repository.ts';
import { shellWord } from '../../common/shell.ts';
import { checkData, dependencySpecFrom, referencesOf } from '../../spec/dependency.ts';
import { invalid } from '../../spec/faults.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { backupSecretNote, withNote } from '../../volumes/discovery/consequences.ts';
import { type Command, command, field, specFields } from './command.ts';
import { checkSpecVersion, existing } from './faults.ts';

/** Builds the create command for secrets or configs, which together are called dependencies. */
export const createCommandFor = (kind: DependencyKind): Command =>
  command(`${kind}.create`, specFields, (view, ctx, body) => {
    const spec = dependencySpecFrom(kind, body.spec, body.apiVersion);
    checkData(kind, spec);
    const [same] = view.where(kind, 'name', spec.Name.toLowerCase());
    if (same !== undefined) throw new Fault('AlreadyExists', `${kind} ${spec.Name} already exists`);
    const object = { id: ctx.newId(), spec };
    const change: Change = { op: 'put', kind, object };
    return { changes: [change], result: { id: object.id } };
  });

/** Builds the update command for secrets or configs. Only labels can change: the spec may omit the data, but not alter it. */
export const updateCommandFor = (kind: DependencyKind): Command =>
  command(
    `${kind}.update`,
    { id: field.id, version: field.whole, ...specFields },
    (view, _ctx, body) => {
      const spec = dependencySpecFrom(kind, body.spec, body.apiVersion);
      const known = existing(kind, body.id, view.get(kind, body.id));
      if (spec.Name !== known.spec.Name || (spec.Data !== '' && spec.Data !== known.spec.Data))
        throw invalid('only updates to Labels are allowed');
      checkSpecVersion(known, body.version);
      const fields = { spec: { ...known.spec, Labels: spec.Labels } };
      const change: Change = { op: 'patch', kind, id: known.id, fields };
      return { changes: [change], result: {} };
    },
  );

/** Builds the remove command for secrets or configs. It refuses to remove what a service, disaster recovery or an alert target uses. */
export const removeCommandFor = (kind: DependencyKind): Command =>
  command(`${kind}.remove`, { id: field.id }, (view, _ctx, body) => {
    const found = existing(kind, body.id, view.get(kind, body.id));
    // An update of the content keeps older versions, which have `replacedBy`. Removing the newest version removes them all.
    const isNewest = found.replacedBy === undefined;
    const versions = isNewest ? versionsOf(view, kind, found) : [found];
    requireUnusedByServices(view, kind, found, versions);
    if (kind === 'secret' && isNewest) requireUnusedBySwarm(view, found);
    return { changes: versions.map(({ id }) => ({ op: 'delete', kind, id })), result: {} };
  });

/** Throws if a service uses one of these versions of the secret or config. */
function requireUnusedByServices(
  view: View,
  kind: DependencyKind,
  { spec }: Dependency,
  versions: readonly Dependency[],
): void {
  const ids = new Set(versions.map(({ id }) => id));
  const users = [...view.list('service')].filter((service) =>
    specsInUse(service)
      .flatMap(({ TaskTemplate }) => referencesOf(TaskTemplate.ContainerSpec))
      .some((one) => one.kind === kind && ids.has(one.id)),
  );
  if (users.length === 0) return;
  const names = users.map((service) => service.spec.Name).join(', ');
  const refusal = `${kind} '${spec.Name}' is in use by the following service${users.length > 1 ? 's' : ''}: ${names}`;
  throw invalid(withNote(refusal, kind === 'secret' ? backupSecretNote(users) : ''));
}

/** Throws if disaster recovery or an alert target uses the secret. Both refer to it by name. */
function requireUnusedBySwarm(view: View, { spec }: Dependency): void {
  if (recoveryUsing(view, spec.Name))
    throw invalid(
      `secret '${spec.Name}' is in use by recovery: first run "natswarm recovery disable"`,
    );
  const [target] = targetsUsing(view, spec.Name);
  if (target)
    throw invalid(
      `secret '${spec.Name}' is in use by an alert target: first run "natswarm alert rm ${shellWord(target.name)}"`,
    );
}

/** Returns all versions of a secret or config, including the newest one. */
export const versionsOf = (
  view: View,
  kind: DependencyKind,
  { spec }: Dependency,
): readonly Dependency[] => [...view.list(kind)].filter((other) => other.spec.Name === spec.Name);

/** Refuses a service if one of its secrets or configs does not exist with this name. */
export function checkDependencies(view: View, { TaskTemplate }: ServiceSpec): void {
  const missing = referencesOf(TaskTemplate.ContainerSpec).filter(
    ({ kind, id, name }) => view.get(kind, id)?.spec.Name !== name,
  );
  for (const kind of ['secret', 'config'] as const) {
    const names = missing.filter((one) => one.kind === kind).map(({ name }) => name);
    if (names.length > 0)
      throw invalid(`${kind}${names.length > 1 ? 's' : ''} not found: ${names.join(', ')}`);
  }
}
