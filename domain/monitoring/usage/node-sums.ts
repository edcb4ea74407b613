import { limits } from '../../common/limits.ts';
import type { Task } from '../../model/objects.ts';
import { dispatchLabels } from '../../spec/job-template.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import { byMemory, sumOf, type Used } from './overview.ts';

export interface MeasuredTask {
  readonly task: Task;
  readonly used: Used;
}

/** What the tasks of one service use on one node. */
export interface ServiceSum {
  readonly name: string;
  /** The name of its stack, or '' for none. */
  readonly stack: string;
  readonly tasks: number;
  readonly used: Used;
}

/** The name of the sum of all services beyond the limit. No service can have this name. */
const othersName = '(other)';

/** Truncates a name. Any service can set the labels that name a template or a stack, to any text. */
const clipped = (text: string): string => text.slice(0, limits.serviceSeriesNameMax);

const nameOf = ({ task }: MeasuredTask): string =>
  clipped(task.serviceLabels[dispatchLabels.template] || task.serviceName);

/**
 * Sums the usage of a node's tasks by service. Dispatched jobs count under their template.
 * Beyond the limit, the services with the least memory share one sum.
 */
export function sumsByService(measured: readonly MeasuredTask[]): readonly ServiceSum[] {
  const sums = [...Map.groupBy(measured, nameOf)]
    .map(([name, own]) => ({
      name,
      stack: clipped(stackOf(own[0]?.task.serviceLabels ?? {}) ?? ''),
      tasks: own.length,
      used: sumOf(own.map(({ used }) => used)),
    }))
    .sort(byMemory);
  const others = sums.splice(limits.serviceSeriesMax);
  if (others.length === 0) return sums;
  const tasks = others.reduce((count, one) => count + one.tasks, 0);
  return [
    ...sums,
    { name: othersName, stack: '', tasks, used: sumOf(others.map(({ used }) => used)) },
  ];
}
