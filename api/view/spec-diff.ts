import diff from 'microdiff';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { printableLine } from '../../domain/printable.ts';

const endings = { CREATE: 'is new', CHANGE: 'changes', REMOVE: 'is removed' } as const;

export interface Showing {
  readonly valueLengthMax: number;
  /** The values of variables are hidden in any case. */
  readonly hides?: (place: string, values: readonly unknown[]) => boolean;
}

/** Each changed field with both values. */
export function changedFields(
  before: ServiceSpec,
  after: ServiceSpec,
  { valueLengthMax, hides }: Showing,
): readonly string[] {
  const shown = (value: unknown): string => {
    const text = JSON.stringify(value) ?? 'none';
    return text.length > valueLengthMax ? `${text.slice(0, valueLengthMax)}…` : text;
  };
  return diff(byName(before), byName(after)).map(({ path, ...change }) => {
    const place = path.join('.');
    const { oldValue, value } = change as { readonly oldValue?: unknown; readonly value?: unknown };
    // they may be secrets, which must not appear in the log of a pipeline
    const isHidden = path.includes('Env') || hides?.(place, [oldValue, value]);
    return printableLine(
      isHidden
        ? `${place} ${endings[change.type]}`
        : `${place}: ${shown(oldValue)} → ${shown(value)}`,
    );
  });
}

/** Variables by name: in a list, all would differ behind a new one. */
function byName(spec: ServiceSpec): object {
  const { ContainerSpec } = spec.TaskTemplate;
  const Env = Object.fromEntries((ContainerSpec.Env ?? []).map((line) => line.split(/=(.*)/s)));
  return {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...ContainerSpec, Env } },
  };
}
