import type { ApiService } from '../domain/model/docker-api.ts';
import { jobBefore } from '../domain/spec/release-labels.ts';
import type { Fields } from './kept-fields.ts';
import type { ComposeServices } from './service.ts';
import type { StackApi } from './stack-api.ts';

const servicesOf = (stack: Fields) => Object.entries(stack['services'] as ComposeServices);

/**
 * The stack in the parts that are deployed one after the other: first the jobs that run before updates. Docker's client writes services
 * in any order, and a service that is written long before its job would be updated after a run of the job's old version.
 */
export function partsOf(stack: Fields): readonly Fields[] {
  const services = servicesOf(stack);
  const jobs = new Set(services.map(([, { deploy }]) => jobBefore(deploy?.labels ?? {})));
  return [true, false]
    .map((isJob) => services.filter(([name]) => jobs.has(name) === isJob))
    .filter((part) => part.length > 0)
    .map((part) => ({ ...stack, services: Object.fromEntries(part) }));
}

/** The services that the stack no longer has. Docker's `--prune` would remove those of the other part, too. */
export async function prunedServices(api: StackApi, stack: Fields): Promise<readonly ApiService[]> {
  const kept = new Set(servicesOf(stack).map(([name]) => `${api.stack}_${name}`));
  return (await api.list<ApiService>('services')).filter(({ Spec }) => !kept.has(Spec.Name));
}
