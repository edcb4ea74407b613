import diff from 'microdiff';
import { withSortedPorts } from '../../domain/model/ports.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { isPublicLabel } from '../../domain/spec/labels/public.ts';

/** The words for a changed field whose values must not be shown, by the type of the change. */
const maskedChangeWords = { CREATE: 'is new', CHANGE: 'changes', REMOVE: 'is removed' } as const;

/** The fields whose text may be shown. Any other may hold a secret, because Compose interpolates variables into any text. */
const harmlessFields =
  /^(?:Mode|EndpointSpec|(?:Update|Rollback)Config)|^TaskTemplate\.(?:Placement|Resources|RestartPolicy|Networks\.[^.]+$|ContainerSpec\.(?:Image|Secrets|Configs|Mounts\.\d+\.(?:Type|Source|Target)$))/;

const isHarmless = (path: readonly (string | number)[]): boolean =>
  path[0] === 'Labels' ? isPublicLabel(String(path[1])) : harmlessFields.test(path.join('.'));

/** Reports whether a field's values may contain a secret, which must not appear in a CI log. */
const isMasked = (path: readonly (string | number)[], values: readonly unknown[]): boolean =>
  path.includes('Env') ||
  (!isHarmless(path) && values.some((one) => typeof one === 'string' || typeof one === 'object'));

interface DiffOptions {
  readonly valueLengthMax: number;
  /** The names of networks, by ID. */
  readonly networkNames?: ReadonlyMap<string, string>;
}

/** Describes each changed field, with both values unless they may contain a secret. Dry runs and the diffs of releases share it. */
export function changedFields(
  before: ServiceSpec,
  after: ServiceSpec,
  { valueLengthMax, networkNames }: DiffOptions,
): readonly string[] {
  const formatValue = (value: unknown): string => {
    const text = JSON.stringify(value, withoutIds) ?? 'none';
    return text.length > valueLengthMax ? `${text.slice(0, valueLengthMax)}…` : text;
  };
  return diff(byName(before, networkNames), byName(after, networkNames)).map(
    ({ path, ...change }) => {
      const fieldPath = path.join('.');
      const { oldValue, value } = change as {
        readonly oldValue?: unknown;
        readonly value?: unknown;
      };
      // Secrets and configs are immutable, so a new ID under the same name is a new version.
      if (/^(?:Secret|Config)ID$/.test(String(path.at(-1))))
        return printableLine(`${path.slice(0, -1).join('.')}: another version`);
      return printableLine(
        isMasked(path, [oldValue, value])
          ? `${fieldPath} ${maskedChangeWords[change.type]}`
          : `${fieldPath}: ${formatValue(oldValue)} → ${formatValue(value)}`,
      );
    },
  );
}

const withoutIds = (key: string, value: unknown): unknown =>
  key === 'SecretID' || key === 'ConfigID' ? undefined : value;

/** Turns a list into an object keyed by name. A repeated name gets a `+` appended, because a secret or config may be mounted twice. */
function keyed<T extends object>(
  list: readonly T[] | undefined,
  nameOf: (one: T) => string,
  omit: keyof T,
) {
  const entriesByName = new Map<string, object>();
  for (const one of list ?? []) {
    let name = nameOf(one);
    while (entriesByName.has(name)) name += '+';
    entriesByName.set(
      name,
      Object.fromEntries(Object.entries(one).filter(([key]) => key !== omit)),
    );
  }
  return Object.fromEntries(entriesByName);
}

/**
 * Returns the spec with variables, secrets, configs and networks keyed by name. In a list, an insertion would make all later entries
 * differ, and IDs mean nothing to a reader.
 */
function byName(spec: ServiceSpec, networkNames: DiffOptions['networkNames']): object {
  const { ContainerSpec: container, Networks } = spec.TaskTemplate;
  const ContainerSpec = {
    ...container,
    // The builds of a locally built image are compared as one field of short image IDs.
    LocalImages: undefined,
    ImageID: container.LocalImages?.map(({ id }) => id.replace('sha256:', '').slice(0, 12)).join(),
    Env: Object.fromEntries((container.Env ?? []).map((line) => line.split(/=(.*)/s))),
    Secrets: keyed(container.Secrets, ({ SecretName }) => SecretName, 'SecretName'),
    Configs: keyed(container.Configs, ({ ConfigName }) => ConfigName, 'ConfigName'),
  };
  const attached = keyed(Networks, ({ Target }) => networkNames?.get(Target) ?? Target, 'Target');
  const TaskTemplate = { ...spec.TaskTemplate, ContainerSpec, Networks: attached };
  return { ...withSortedPorts(spec), TaskTemplate, DeployedImage: undefined };
}
