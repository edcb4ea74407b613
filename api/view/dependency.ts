import type { Dependency, DependencyKind, DependencySpec } from '../../domain/model/dependency.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { metaOf, sorted } from './meta.ts';
import { fieldsOrNone, textOf } from './readable.ts';

/** Returns Docker's Secret or Config object (swarm-compat §2.5). A secret's data is never included. */
export function dependencyView(kind: DependencyKind, dependency: Dependency) {
  const { Name, Labels, Data, Driver, Templating } = fieldsOrNone(dependency.spec);
  return {
    ...metaOf(dependency),
    Spec: {
      Name: textOf(Name),
      Labels: sorted(fieldsOrNone(Labels) as Labels),
      ...(kind === 'config' && { Data: textOf(Data) }),
      ...(Driver !== undefined && { Driver: driverView(Driver) }),
      ...(Templating !== undefined && { Templating: { Name: 'golang' } }),
    },
  };
}

function driverView(driver: unknown) {
  const { Name, Options } = fieldsOrNone(driver as NonNullable<DependencySpec['Driver']>);
  return {
    Name: textOf(Name),
    ...(Options !== undefined && { Options: sorted(fieldsOrNone(Options) as Labels) }),
  };
}
