// Chooses the credential with which an image is pulled. A credential belongs to one registry and is never used for another.

import type { Task } from '../../model/objects.ts';
import type { ServiceSpec, TaskSpec } from '../../model/spec.ts';
import { plainFields } from '../../common/same-data.ts';
import { isImageReference, registryHostOf } from '../../spec/image.ts';
import type { View } from '../../store/view.ts';

/** Returns the swarm-wide login (`natswarm registry login`) for the image's registry, if there is one. */
export const loginFor = (view: View, image: string): string | undefined =>
  view.count('registry') > 0 && isImageReference(image)
    ? view.get('registry', registryHostOf(image))?.auth
    : undefined;

/** Returns the spec with this registry credential, if there is one. Credentials are part of the spec, so that nodes can pull images. */
export function withAuth(spec: ServiceSpec, registryAuth: string | undefined): ServiceSpec {
  if (!registryAuth) return spec;
  const ContainerSpec = {
    ...spec.TaskTemplate.ContainerSpec,
    PullOptions: { RegistryAuth: registryAuth },
  };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

const authOf = ({ ContainerSpec }: TaskSpec): string | undefined =>
  ContainerSpec.PullOptions?.RegistryAuth;

/** Returns the credential of the first of these specs whose image is in the same registry as the template's. */
export function storedAuth(
  template: TaskSpec,
  newestFirst: readonly (ServiceSpec | undefined)[],
): string | undefined {
  const templates = newestFirst.flatMap((spec) =>
    typeof spec?.TaskTemplate?.ContainerSpec?.Image === 'string' ? spec.TaskTemplate : [],
  );
  if (!templates.some(authOf)) return undefined;
  const registry = registryHostOf(template.ContainerSpec.Image);
  const found = templates.find((one) => registryHostOf(one.ContainerSpec.Image) === registry);
  return found && authOf(found);
}

/** Returns whether a credential is empty, or is what `--with-registry-auth` sends from a client that is not logged in. */
export function isAnonymous(auth: string): boolean {
  if (auth === '') return true;
  try {
    const fields = plainFields(JSON.parse(atob(auth.replaceAll('-', '+').replaceAll('_', '/'))));
    return Object.entries(fields ?? {}).every(
      ([name, value]) => name === 'serveraddress' || !value,
    );
  } catch {
    return false;
  }
}

/** Returns the credential from newer specs that replaces an older spec's own, if there is one. */
function newerAuth(
  older: TaskSpec,
  newestFirst: readonly (ServiceSpec | undefined)[],
): string | undefined {
  const auth = storedAuth(older, newestFirst);
  return auth === undefined || auth === authOf(older) || isAnonymous(auth) ? undefined : auth;
}

/** Returns an older spec with a newer spec's credential for the same registry, because its own may have expired. */
export const withNewerAuth = (older: ServiceSpec, newer: ServiceSpec): ServiceSpec =>
  withAuth(older, newerAuth(older.TaskTemplate, [newer]));

/** Returns the credentials that a task's node needs besides the one in the task's spec. */
export function credentialsFor(view: View, task: Task): Pick<Task, 'registryAuth' | 'serviceAuth'> {
  const service = view.service(task.serviceId);
  const registryAuth = loginFor(view, task.spec.ContainerSpec.Image);
  const serviceAuth = newerAuth(task.spec, [service?.spec, service?.previousSpec]);
  return { ...(registryAuth && { registryAuth }), ...(serviceAuth && { serviceAuth }) };
}

/** Returns the credentials to try, in order. The swarm's login comes first; the service's own may be for another account on that registry. */
export function credentialsIn({
  registryAuth,
  serviceAuth,
  spec,
}: Pick<Task, 'registryAuth' | 'serviceAuth' | 'spec'>): readonly (string | undefined)[] {
  return [...(registryAuth ? [registryAuth] : []), serviceAuth ?? authOf(spec)];
}
