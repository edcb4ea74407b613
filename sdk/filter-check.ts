import { background } from '../lib/report.ts';
import type { EventFilter } from '../domain/interface/events/filter.ts';
import { type ClientLink, discardLog } from './link.ts';

/** Warns of the parts of a filter that are probably mistakes. They are no errors, because a service may be created later. */
export function warnOfFilter(link: ClientLink, filter: EventFilter, signal?: AbortSignal): void {
  for (const key of ['type', 'service', 'stack'])
    if (key in filter) link.warn(`the option "${key}" is ignored; did you mean "${key}s"?`);
  const check = async (noun: 'service' | 'stack', name: string, filters: object): Promise<void> => {
    const request = { filters, fields: ['Spec'] };
    const { result } = await link.requestWithRetry('service.list', request, signal, 0);
    const services = result as readonly { readonly Spec: { readonly Name: string } }[];
    // A stack exists if it has any service. A service needs an exact match, because Docker's name filter also matches prefixes.
    const exists =
      noun === 'stack' ? services.length > 0 : services.some(({ Spec }) => Spec.Name === name);
    if (!exists) link.warn(`the filter names the ${noun} ${name}, which does not exist yet`);
  };
  const checkAll = async (): Promise<void> => {
    for (const name of filter.services ?? []) await check('service', name, { name: [name] });
    for (const name of filter.stacks ?? [])
      await check('stack', name, { label: [`com.docker.stack.namespace=${name}`] });
  };
  // Errors are discarded, because a client may lack the permission to list services.
  background(checkAll(), discardLog, 'filter_not_checked');
}
