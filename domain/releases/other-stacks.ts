import { isRecord } from '../common/same-data.ts';
import { stackOf } from '../spec/labels/stack.ts';
import type { View } from '../store/view.ts';

/** The fields of a stack's status that hold explanations. They may name the service that has a domain, a port or a volume. */
const textFields: ReadonlySet<string> = new Set(['Text', 'Waiting', 'Warnings', 'Errors']);

/** Returns a stack's status without the names of other stacks' services, because its reader may view only this stack. */
export function withoutOtherStacks<Status>(view: View, stack: string, status: Status): Status {
  const hide = (word: string): string => {
    const owner = stackOf(view.serviceByName(word)?.spec.Labels);
    return owner === undefined || owner === stack ? word : '[another service]';
  };
  const visit = (value: unknown, isText: boolean): unknown => {
    if (typeof value === 'string') return isText ? value.replaceAll(/[\w-]+/g, hide) : value;
    if (Array.isArray(value)) return value.map((one) => visit(one, isText));
    if (!isRecord(value)) return value;
    const entries = Object.entries(value).map(([name, one]) => [
      name,
      visit(one, textFields.has(name)),
    ]);
    return Object.fromEntries(entries);
  };
  return visit(status, false) as Status;
}
