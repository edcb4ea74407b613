import { anyError, retry } from '../../client/wait.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { ApiService, ApiObject } from '../../domain/model/docker-api.ts';
import { sameData } from '../../domain/common/same-data.ts';
import { suspended } from '../../domain/releases/suspended.ts';
import type { StackApi } from '../stack-api.ts';
import { rotations } from './contents.ts';

// The client-side rollback of `--rollback-on-failure`, for a stack that is too large to be deployed as a release (see apply.ts).

const nonServiceKinds = ['secrets', 'configs', 'networks'] as const;
const idOf = ({ ID, Id }: ApiObject): string => ID ?? Id ?? '';
const nameOf = ({ Name, Spec }: ApiObject): string => Spec?.Name ?? Name ?? '';

/** A snapshot of the stack before the deploy. */
export interface StackSnapshot {
  readonly services: readonly ApiService[];
  /** IDs of its secrets, configs and networks, by `noun/name`. */
  readonly others: ReadonlyMap<string, string>;
}

export async function snapshotStack(api: StackApi): Promise<StackSnapshot> {
  const services = await api.list<ApiService>('services');
  const lists = await Promise.all(
    nonServiceKinds.map(async (noun) =>
      (await api.list<ApiObject>(noun)).map(
        (one) => [`${noun}/${nameOf(one)}`, idOf(one)] as const,
      ),
    ),
  );
  return { services, others: new Map(lists.flat()) };
}

const update = (
  api: StackApi,
  { ID, Version }: ApiService,
  spec: object,
  query = '',
): Promise<void> =>
  api.sendRequest('POST', `/services/${ID}/update?version=${Version.Index}${query}`, spec);

/**
 * Stops a service and frees its ports, instead of removing it. A removal could not be undone, because the API does not reveal the
 * service's registry credentials or pinned images. Jobs are left alone, because an update would run them.
 */
export async function suspend(api: StackApi, service: ApiService): Promise<void> {
  const { Spec: spec } = service;
  if (spec.Mode.ReplicatedJob ?? spec.Mode.GlobalJob) return;
  await update(api, service, suspended(spec));
}

/** Reports whether two specs are equal. An autoscaled service's replica count is ignored, because it changes without an update. */
const isSameSpec = (spec: ApiService['Spec'], other: ApiService['Spec'] | undefined): boolean => {
  const autoscales = Object.keys(spec.Labels ?? {}).some((name) =>
    name.startsWith('natswarm.scale.'),
  );
  return sameData(spec, autoscales ? { ...other, Mode: spec.Mode } : other);
};

/** Restores the stack's services, secrets and configs, and removes what is new. Resolves with the steps that failed. */
export async function rollBack(
  api: StackApi,
  before: StackSnapshot,
  printLine: (line: string) => void,
): Promise<readonly string[]> {
  const failures: string[] = [];
  // A failed step is recorded, and the rollback continues.
  const step = (name: string, result: string, work: Promise<unknown>): Promise<unknown> =>
    work.then(
      () => printLine(`${name}: ${result}`),
      (error: unknown) => failures.push(`${name}: ${errorText(error)}`),
    );

  const oldSpecs = new Map(before.services.map((service) => [service.ID, service.Spec]));
  const services = await api.list<ApiService>('services');
  for (const { ID, Spec } of inRollbackOrder(services, oldSpecs)) {
    const oldSpec = oldSpecs.get(ID);
    if (oldSpec === undefined)
      await step(Spec.Name, 'removed', api.sendRequest('DELETE', `/services/${ID}`));
    else if (!isSameSpec(oldSpec, Spec))
      await step(Spec.Name, 'restored', restore(api, ID, oldSpec));
  }

  for (const noun of nonServiceKinds)
    for (const object of await api.list<ApiObject>(noun)) {
      const Name = nameOf(object);
      const oldId = before.others.get(`${noun}/${Name}`);
      if (oldId === idOf(object)) continue;
      if (oldId === undefined) {
        await step(Name, 'removed', remove(api, `/${noun}/${idOf(object)}`));
      } else if (noun === 'networks') {
        failures.push(`${Name}: the network was recreated`);
      } else {
        // A secret or config with another ID has new content. This request makes the old version current again, and updates no service.
        const request = { spec: { Name }, noRoll: true, restore: oldId, deploy: true };
        await step(Name, 'restored', api.call(rotations[noun], request));
      }
    }
  return failures;
}

/**
 * Sorts services so that a rollback frees ports before it needs them. New services come first, and then those that publish ports now.
 * The remaining services come last, because their old specs may need those ports back.
 */
function inRollbackOrder(
  services: readonly ApiService[],
  oldSpecs: ReadonlyMap<string, ApiService['Spec']>,
): readonly ApiService[] {
  const rank = ({ ID, Spec }: ApiService): number => {
    if (!oldSpecs.has(ID)) return 0;
    return Spec.EndpointSpec?.Ports?.length ? 1 : 2;
  };
  return services.toSorted((a, b) => rank(a) - rank(b));
}

/**
 * Restores a service's spec. If that spec is the service's `PreviousSpec`, it uses the swarm's rollback instead of a plain update.
 * A rollback also restores registry credentials and image pins, and does not wait for update gates or update windows.
 */
async function restore(api: StackApi, id: string, spec: ApiService['Spec']): Promise<void> {
  const present = await api.get<ApiService>(`/services/${id}`);
  if (isSameSpec(spec, present.Spec)) return;
  const query = isSameSpec(spec, present.PreviousSpec) ? '&rollback=previous' : '';
  await update(api, present, spec, query);
}

/** Deletes an object, retrying for 30 s, because a network stays in use until the last task of the removed services has exited. */
const remove = (api: StackApi, path: string): Promise<void> =>
  retry(() => api.sendRequest('DELETE', path), { limitMs: 30_000, isRetryable: anyError });
