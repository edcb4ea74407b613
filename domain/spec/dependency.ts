/** Decodes and validates "dependencies", meaning secrets and configs, and services' references to them (swarm-compat §3.2, §4.11). */
import type { DependencyKind, DependencySpec } from '../model/dependency.ts';
import type { ConfigReference, ContainerSpec, FileTarget, SecretReference } from '../model/spec.ts';
import {
  always,
  base64Bytes,
  decode,
  omitEmpty,
  pointer,
  stringMap,
  struct,
  textType,
} from '../model/decode.ts';
import { badRequest, invalid, notSupportedYet } from './faults.ts';
import { quote } from './go-text.ts';

const driver = struct('swarm.Driver', { Name: always(textType()), Options: omitEmpty(stringMap) });
const specType = (name: string) =>
  struct(name, {
    Name: always(textType()),
    Labels: always(stringMap),
    Data: omitEmpty(base64Bytes),
    Driver: pointer(driver),
    Templating: pointer(driver, 37),
  });
export const secretType = specType('swarm.SecretSpec');
export const configType = specType('swarm.ConfigSpec');

/** Swarm's limits for the decoded data, bytes. */
export const bytesMax: Readonly<Record<DependencyKind, number>> = {
  secret: 512_000,
  config: 1_024_000,
};
const nameForm = /^[a-zA-Z0-9](?:[\w.-]{0,62}[a-zA-Z0-9])?$/;

/** Converts a request body to the stored spec, and throws Docker's errors. `checkData` checks the data's size separately. */
export function dependencySpecFrom(
  kind: DependencyKind,
  input: unknown,
  apiVersion: string,
): DependencySpec {
  const wire = decode(kind === 'secret' ? secretType : configType, input, apiVersion);
  const { Name, Labels, Data = '' } = wire;
  if (Name === '') throw invalid('name must be provided');
  if (!nameForm.test(Name))
    throw invalid(
      'invalid name, only 64 [a-zA-Z0-9-_.] characters allowed, and the start and end character must be [a-zA-Z0-9]',
    );
  // Docker ignores drivers of configs, and the data of secrets with a driver
  const Driver = kind === 'secret' ? wire.Driver : undefined;
  if (Driver?.Name === '') throw invalid('secret driver must have a name');
  const { Templating } = wire;
  if (Templating !== undefined && Templating.Name !== 'golang')
    throw invalid(`unknown template driver ${quote(Templating.Name)}: there is "golang" only`);
  return {
    Name,
    Labels,
    Data: Driver === undefined ? Data : '',
    ...(Driver && { Driver }),
    ...(Templating && { Templating: { Name: 'golang' } }),
  };
}

/** Throws if the base64-encoded data is empty or too large. A secret with a driver has no data to check. */
export function checkData(
  kind: DependencyKind,
  { Data, Driver }: Pick<DependencySpec, 'Data' | 'Driver'>,
): void {
  if (Driver !== undefined) return;
  const padding = Data.endsWith('==') ? 2 : Data.endsWith('=') ? 1 : 0;
  const bytes = (Data.length / 4) * 3 - padding;
  if (bytes < 1 || bytes >= bytesMax[kind])
    throw invalid(`${kind} data must be larger than 0 and less than ${bytesMax[kind]} bytes`);
}

/** A container's reference to a secret or a config, in one shape for both kinds. */
export interface Reference {
  readonly kind: DependencyKind;
  readonly id: string;
  readonly name: string;
  readonly file: FileTarget | undefined;
}

/** Returns a container's references to secrets, followed by its references to configs. */
export const referencesOf = ({
  Secrets = [],
  Configs = [],
}: Pick<ContainerSpec, 'Secrets' | 'Configs'>): readonly Reference[] => [
  ...Secrets.map(
    ({ SecretID, SecretName, File }: SecretReference): Reference => ({
      kind: 'secret',
      id: SecretID,
      name: SecretName,
      file: File ?? undefined,
    }),
  ),
  ...Configs.map(
    ({ ConfigID, ConfigName, File }: ConfigReference): Reference => ({
      kind: 'config',
      id: ConfigID,
      name: ConfigName,
      file: File,
    }),
  ),
];

/** Returns the absolute path at which the container sees the secret or config. */
export const pathOf = ({ kind, file }: Reference): string => {
  const name = file?.Name ?? '';
  if (name.startsWith('/')) return name;
  return kind === 'secret' ? `/run/secrets/${name}` : `/${name}`;
};

/** Throws Docker's error for an incomplete reference, or for two references of one kind with the same target. */
export function checkReferences(container: ContainerSpec): void {
  for (const { File, Runtime } of container.Configs ?? []) {
    if (Runtime !== undefined) throw notSupportedYet('configs as credential specs (Windows) are');
    if (File === undefined)
      throw badRequest('invalid Config: either File or Runtime should be set');
  }
  const taken = new Map<string, string>();
  for (const reference of referencesOf(container)) {
    const { kind, id, name, file } = reference;
    if (id === '' || name === '') throw invalid(`malformed ${kind} reference`);
    if (file === undefined) throw invalid(`malformed ${kind} reference, no target provided`);
    if (file.Name === '')
      throw invalid(`malformed file ${kind} reference, invalid target file name provided`);
    const key = `${kind} ${file.Name}`;
    const other = taken.get(key);
    if (other !== undefined)
      throw invalid(
        `${kind} references '${other}' and '${name}' have a conflicting target: '${file.Name}'`,
      );
    taken.set(key, name);
  }
}
