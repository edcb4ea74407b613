import { compareText } from '../common/ids.ts';
import { type Dependency, type DependencyKind, dependencyKinds } from '../model/dependency.ts';
import type { Service } from '../model/objects.ts';
import type { FileVersion, StackContent } from '../model/release.ts';
import { withSortedPorts } from '../model/ports.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { textDigest } from '../orchestration/network/table-digest.ts';
import { isGated, rollbackSpecOf } from '../orchestration/planners/gates.ts';
import { claimsOf, routeSecretOf } from '../proxy/routes.ts';
import { sameData } from '../common/same-data.ts';
import { compact } from '../common/compact.ts';
import { referencesOf } from '../spec/dependency.ts';
import { clusterNetworks } from '../spec/networks.ts';
import { scaleRuleOf } from '../spec/labels/scale.ts';
import { stackOf } from '../spec/labels/stack.ts';
import type { View } from '../store/view.ts';

/**
 * Takes and compares snapshots of a stack's content: its services, files (secrets and configs) and networks.
 * Drift is a difference between a release's content and the stack as it is.
 */

/**
 * Returns the stack's services, sorted by name.
 * One-off jobs are left out, because they belong to their callers: a release that removed one would make it run twice.
 */
export const servicesOf = (view: View, stack: string): readonly Service[] =>
  [...view.list('service')]
    .filter(({ spec, jobDigest }) => stackOf(spec.Labels) === stack && jobDigest === undefined)
    .sort((a, b) => compareText(a.spec.Name, b.spec.Name));

export const newestOf = (view: View, kind: DependencyKind, name: string): Dependency | undefined =>
  [...view.where(kind, 'name', name.toLowerCase())][0];

export const versionOf = (kind: DependencyKind, { id, spec }: Dependency): FileVersion => ({
  kind,
  name: spec.Name,
  id,
  ...(kind === 'config' && { digest: textDigest(spec.Data) }),
});

/** Returns the kind and ID of each secret and config that a service uses, including its routes' certificates and htpasswd files. */
function filesOf(view: View, spec: ServiceSpec): readonly (readonly [DependencyKind, string])[] {
  const ofRoutes = claimsOf(view, spec)
    .flatMap(({ secret, auth }) => [secret, auth])
    .flatMap((name) => (name && routeSecretOf(view, spec, name)?.id) || []);
  return [
    ...referencesOf(spec.TaskTemplate.ContainerSpec).map(({ kind, id }) => [kind, id] as const),
    ...ofRoutes.map((id) => ['secret', id] as const),
  ];
}

/**
 * Returns a snapshot of the stack as it is now.
 * @param excluded The IDs of services to leave out.
 */
export function contentOf(
  view: View,
  stack: string,
  excluded: readonly string[] = [],
): StackContent {
  const services = servicesOf(view, stack)
    .filter(({ id }) => !excluded.includes(id))
    .map(({ id, spec }) => ({ id, spec }));
  return snapshotOf(view, services);
}

/** Reports whether the snapshot has this service with another spec, apart from its replica count. */
export const isChangedIn = ({ services }: StackContent, { id, spec }: Service): boolean =>
  services.some(
    (one) => one.id === id && !sameData(comparable(one.spec, true), comparable(spec, true)),
  );

/**
 * Returns the snapshot that an automatic rollback restores if a release fails. A rollback has no gates, so a gated service that the
 * release changes returns to the last spec that has passed them, and not to its present one.
 */
export function contentToRestore(
  view: View,
  stack: string,
  isChanged: (service: Service) => boolean,
): StackContent {
  const services = servicesOf(view, stack).map((service) => {
    const passed = isGated(service) && isChanged(service) ? rollbackSpecOf(service) : undefined;
    return { id: service.id, spec: passed ?? service.spec };
  });
  return snapshotOf(view, services);
}

/** Returns a snapshot of these services, with the files and networks that they use. */
function snapshotOf(view: View, services: StackContent['services']): StackContent {
  const kinds = new Map(
    services.flatMap(({ spec }) => filesOf(view, spec)).map(([kind, id]) => [id, kind]),
  );
  const networkIds = new Set(services.flatMap(({ spec }) => clusterNetworks(spec.TaskTemplate)));
  return {
    services,
    files: [...kinds].flatMap(([id, kind]) => {
      const found = view.get(kind, id);
      return found ? versionOf(kind, found) : [];
    }),
    networks: [...networkIds].flatMap((id) => {
      const found = view.get('network', id);
      return found ? { id, spec: found.spec } : [];
    }),
  };
}

/** Adds the stack's secrets and configs that none of its services uses. */
export function withUnusedFiles(view: View, stack: string, content: StackContent): StackContent {
  const unused = dependencyKinds.flatMap((kind) =>
    [...view.list(kind)]
      .filter(({ spec, replacedBy }) => !replacedBy && stackOf(spec.Labels) === stack)
      .filter(({ id }) => !content.files.some((file) => file.id === id))
      .map((one) => versionOf(kind, one)),
  );
  return { ...content, files: [...content.files, ...unused] };
}

/** Returns a spec for comparisons: without credentials, forced updates and the number of replicas that autoscaling has set. */
export function comparable(spec: ServiceSpec, ignoresScale = false): ServiceSpec {
  const { TaskTemplate: template, Mode } = spec;
  const ContainerSpec = compact({ ...template.ContainerSpec, PullOptions: undefined });
  const isScaled = Mode.Replicated && (ignoresScale || scaleRuleOf(spec));
  return {
    ...withSortedPorts(spec),
    Mode: isScaled ? { Replicated: { Replicas: 1 } } : Mode,
    TaskTemplate: { ...template, ContainerSpec, ForceUpdate: 0 },
  };
}

/** Reports whether two snapshots have the same services and files, apart from the services' replica counts. */
export function isSameContent(a: StackContent, b: StackContent): boolean {
  const essence = ({ services, files }: StackContent): unknown => [
    services.map(({ spec }) => comparable(spec, true)),
    files.map(({ id }) => id),
  ];
  return sameData(essence(a), essence(b));
}

/** Returns the parts of a spec that make up its version. The scale and the values of secrets do not, because a rollback keeps them. */
function versionIn(spec: ServiceSpec): unknown {
  const { Secrets, ...container } = spec.TaskTemplate.ContainerSpec;
  const bare = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: container } };
  return [
    comparable(bare, true),
    (Secrets ?? []).map(({ SecretName, File }) => [SecretName, File]),
  ];
}

/** Returns the services that differ between two snapshots, or are in only one of them. */
export function driftedIn(
  from: StackContent,
  to: StackContent,
): readonly { readonly name: string; readonly hasOtherImage: boolean }[] {
  const names = new Set([...from.services, ...to.services].map(({ spec }) => spec.Name));
  return [...names].flatMap((name) => {
    const [a, b] = [from, to].map(
      (one) => one.services.find(({ spec }) => spec.Name === name)?.spec,
    );
    if (a && b && sameData(versionIn(a), versionIn(b))) return [];
    const images = [a, b].flatMap((spec) => spec?.TaskTemplate.ContainerSpec.Image ?? []);
    return { name, hasOtherImage: new Set(images).size > 1 };
  });
}

export const hasDrifted = (from: StackContent, to: StackContent): boolean =>
  driftedIn(from, to).length > 0;
