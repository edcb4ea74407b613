/** Labels for devices and privileges, which Docker's spec lacks. A node grants only what its daemon's `--allow` lists. */
import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { checkBooleanLabel, itemsOf, labelOf } from './read.ts';

const names = { devices: 'natswarm.devices', privileged: 'natswarm.privileged' } as const;
export const accessLabels = Object.values(names);
const privileged = 'privileged';
const devicesMax = 64;
/**
 * `PATH` or `PATH:PATH-IN-CONTAINER`, optionally followed by `:rwm`; below /dev, and without `..`. Each part of the path can match in only
 * one way, because the input is untrusted.
 */
const deviceForm = /^(\/dev(?:\/(?!\.+(?:[/:]|$))[\w.-]+)+)(?::(\/[^:]+))?(?::([rwm]{1,3}))?$/;

export interface Device {
  readonly path: string;
  readonly inContainer: string;
  /** Any of `r`, `w` and `m` (read, write, create). */
  readonly permissions: string;
}

export const devicesOf = (labels: Labels = {}): readonly Device[] =>
  itemsOf(labels, names.devices).flatMap((word) => {
    const [, path, inContainer = path, permissions = 'rwm'] = deviceForm.exec(word) ?? [];
    return path === undefined || inContainer === undefined
      ? []
      : { path, inContainer, permissions };
  });

export const isPrivileged = (labels: Labels = {}): boolean =>
  labelOf(labels, names.privileged) === 'true';

/** Returns the permissions that the container needs, written as in the daemon's `--allow`. */
export const accessNeeded = (labels: Labels = {}): readonly string[] => [
  ...devicesOf(labels).map(({ path }) => path),
  ...(isPrivileged(labels) ? [privileged] : []),
];

/** Returns the first needed permission that is not allowed, or undefined if all are. A directory allows everything in it. */
export const accessDenied = (
  needed: readonly string[],
  allowed: readonly string[] = [],
): string | undefined =>
  needed.find((one) => !allowed.some((other) => one === other || one.startsWith(`${other}/`)));

/** Reports whether this is a valid value of the daemon's `--allow`. */
export const isAccess = (word: string): boolean =>
  word === privileged || (deviceForm.test(word) && !word.includes(':'));

export function checkAccessLabels({ Labels: ofService, TaskTemplate }: ServiceSpec): void {
  for (const name of Object.values(names))
    if (labelOf(ofService, name) !== undefined)
      throw invalid(
        `label ${name} must be a container label: use --container-label, or in a stack file the service's "labels" instead of "deploy.labels"`,
      );
  const { Labels: labels = {} } = TaskTemplate.ContainerSpec;
  const words = itemsOf(labels, names.devices);
  if (words.length > devicesMax)
    throw invalid(`label ${names.devices} names more than ${devicesMax} devices`);
  const wrong = words.find((word) => !deviceForm.test(word));
  if (wrong !== undefined)
    throw invalid(
      `label ${names.devices}: invalid device "${wrong}": use /dev/PATH, /dev/PATH:PATH or /dev/PATH:PATH:rwm`,
    );
  checkBooleanLabel(labels, names.privileged);
}
