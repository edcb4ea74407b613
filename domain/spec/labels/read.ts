import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { stackOf } from './stack.ts';

/** Returns the trimmed value of a label. It ignores properties of the object's prototype. */
export const labelOf = (labels: Labels, name: string): string | undefined =>
  Object.hasOwn(labels, name) ? labels[name]?.trim() : undefined;

/** Returns the trimmed value of a label in lower case, for labels with a fixed set of values. */
export const wordOf = (labels: Labels, name: string): string | undefined =>
  labelOf(labels, name)?.toLowerCase();

/** Returns the items of a label whose value is a list. */
export const itemsOf = (labels: Labels, name: string, separator = /[\s,]+/): readonly string[] =>
  labelOf(labels, name)?.split(separator).filter(Boolean) ?? [];

export function checkBooleanLabel(labels: Labels, name: string): void {
  if (!['true', 'false'].includes(labelOf(labels, name) ?? 'true'))
    throw invalid(`label ${name} must be true or false`);
}

/** The placement strategy of a service, from a label, because Docker's spec has no field for it. */
export const placementLabel = 'natswarm.placement';
/** `pack` prefers nodes with many tasks, so that others stay empty; `use` those whose real load is low. */
const strategies = ['spread', 'pack', 'use'] as const;

/** Returns a service's placement strategy. An unknown one, which an earlier version may have accepted, counts as `spread`. */
export const placementOf = (labels: Labels): (typeof strategies)[number] => {
  const strategy = wordOf(labels, placementLabel);
  return strategies.find((one) => one === strategy) ?? 'spread';
};

export function checkPlacementLabel(labels: Labels): void {
  if (placementOf(labels) !== (wordOf(labels, placementLabel) ?? 'spread'))
    throw invalid(`label ${placementLabel} must be one of ${strategies.join(', ')}`);
}

/** The priority of a service's tasks, from a label, because Docker's spec has no field for it. */
export const priorityLabel = 'natswarm.priority';
const priorityPattern = /^[+-]?\d{1,3}$/;

/** Returns a service's priority, which is 0 by default. Tasks of a higher priority may preempt those of a lower one. */
export const priorityOf = (labels: Labels): number => {
  const value = labelOf(labels, priorityLabel) ?? '';
  return priorityPattern.test(value) ? Number(value) : 0;
};

export function checkPriorityLabel(labels: Labels): void {
  const value = labelOf(labels, priorityLabel);
  if (value !== undefined && !priorityPattern.test(value))
    throw invalid(`label ${priorityLabel} must be a whole number from -999 to 999`);
}

/** The services that must run before a task starts, from a label, because Docker's spec has no field for it. */
export const startLabel = 'natswarm.start-after';
export const startsAfterMax = 64;

export const startsAfter = (labels: Labels): readonly string[] => itemsOf(labels, startLabel);

export function checkStartLabel({ Name, Labels: labels }: ServiceSpec): void {
  const names = startsAfter(labels);
  if (names.length > startsAfterMax)
    throw invalid(`label ${startLabel} names more than ${startsAfterMax} services`);
  if (names.some((name) => Name === name || Name === `${stackOf(labels)}_${name}`))
    throw invalid(`label ${startLabel}: service ${Name} cannot wait for itself`);
}

/** A node label. The dashboard groups nodes by its value. */
export const zoneLabel = 'natswarm.zone';
