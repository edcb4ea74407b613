import diff from 'microdiff';
import { withSortedPorts } from '../../domain/model/ports.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { printableLine } from '../../domain/printable.ts';

const endings = { CREATE: 'is new', CHANGE: 'changes', REMOVE: 'is removed' } as const;

export interface Showing {
  readonly valueLengthMax: number;
  /** By their IDs. */
  readonly networkNames?: ReadonlyMap<string, string>;
  /** The values of variables are hidden in any case. */
  readonly hides?: (place: string, values: readonly unknown[]) => boolean;
}

/** Each changed field with both values. */
export function changedFields(
  before: ServiceSpec,
  after: ServiceSpec,
  { valueLengthMax, hides, networkNames }: Showing,
): readonly string[] {
  const shown = (value: unknown): string => {
    const text = JSON.stringify(value, withoutIds) ?? 'none';
    return text.length > valueLengthMax ? `${text.slice(0, valueLengthMax)}…` : text;
  };
  return diff(byName(before, networkNames), byName(after, networkNames)).map(
    ({ path, ...change }) => {
      const place = path.join('.');
      const { oldValue, value } = change as {
        readonly oldValue?: unknown;
        readonly value?: unknown;
      };
      if (/^(?:Secret|Config)ID$/.test(String(path.at(-1))))
        return printableLine(`${path.slice(0, -1).join('.')}: another version`);
      // they may be secrets, which must not appear in the log of a pipeline
      const isHidden = path.includes('Env') || hides?.(place, [oldValue, value]);
      return printableLine(
        isHidden
          ? `${place} ${endings[change.type]}`
          : `${place}: ${shown(oldValue)} → ${shown(value)}`,
      );
    },
  );
}

const withoutIds = (key: string, value: unknown): unknown =>
  key === 'SecretID' || key === 'ConfigID' ? undefined : value;

/** One secret or config may be mounted twice. */
function keyed<T extends object>(
  list: readonly T[] | undefined,
  nameOf: (one: T) => string,
  omit: keyof T,
) {
  const named = new Map<string, object>();
  for (const one of list ?? []) {
    let name = nameOf(one);
    while (named.has(name)) name += '+';
    named.set(name, Object.fromEntries(Object.entries(one).filter(([key]) => key !== omit)));
  }
  return Object.fromEntries(named);
}

/** Variables, secrets, configs and networks by name: in a list, all would differ behind a new one, and IDs mean nothing to a reader. */
function byName(spec: ServiceSpec, networkNames: Showing['networkNames']): object {
  const { ContainerSpec: container, Networks } = spec.TaskTemplate;
  const ContainerSpec = {
    ...container,
    LocalImages: undefined,
    ImageID: container.LocalImages?.map(({ id }) => id.replace('sha256:', '').slice(0, 12)).join(),
    Env: Object.fromEntries((container.Env ?? []).map((line) => line.split(/=(.*)/s))),
    Secrets: keyed(container.Secrets, ({ SecretName }) => SecretName, 'SecretName'),
    Configs: keyed(container.Configs, ({ ConfigName }) => ConfigName, 'ConfigName'),
  };
  const attached = keyed(Networks, ({ Target }) => networkNames?.get(Target) ?? Target, 'Target');
  const TaskTemplate = { ...spec.TaskTemplate, ContainerSpec, Networks: attached };
  return { ...withSortedPorts(spec), TaskTemplate };
}
