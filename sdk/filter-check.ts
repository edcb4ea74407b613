import { background } from '../lib/report.ts';
import type { EventFilter } from '../domain/interface/events/filter.ts';
import { type ClientLink, discardLog } from './link.ts';

/** Warns of the parts of a filter that are probably mistakes. They are no errors, because a service may be created later. */
export function warnOfFilter(link: ClientLink, filter: EventFilter, signal?: AbortSignal): void {
  for (const key of ['type', 'service', 'stack'])
    if (key in filter) link.warn(`the option "${key}" is ignored; did you mean "${key}s"?`);
  const check = async (noun: string, name: string, filters: object): Promise<void> => {
    const request = { filters, fields: ['Spec'] };
    const { result } = await link.requestWithRetry('service.list', request, signal, 0);
    const found = result as readonly { readonly Spec: { readonly Name: string } }[];
    if (!found.some(({ Spec }) => noun === 'stack' || Spec.Name === name))
      link.warn(`the filter names the ${noun} ${name}, which does not exist yet`);
  };
  const checkAll = async (): Promise<void> => {
    for (const name of filter.services ?? []) await check('service', name, { name: [name] });
    for (const name of filter.stacks ?? [])
      await check('stack', name, { label: [`com.docker.stack.namespace=${name}`] });
  };
  // a client that may not list services cannot find out
  background(checkAll(), discardLog, 'filter_not_checked');
}
