import { join } from 'node:path';
import type { Labels } from '../../domain/model/spec.ts';
import { isRecord } from '../../domain/common/same-data.ts';
import {
  type Fields,
  withoutEmptyFields,
  supportedFields,
  mapped,
  type Note,
} from './supported-fields.ts';
import {
  noteContainerNames,
  noteDockerSocket,
  noteReservation,
  noteRoutedNames,
  noteSecretModes,
} from '../check/pitfalls.ts';
import { type ComposeServices, networkOfMode, stackService } from './service.ts';

interface Named {
  readonly name?: string;
  readonly external?: boolean;
}
interface WithDriver extends Named {
  readonly driver?: string;
  readonly driver_opts?: Labels;
  readonly labels?: Labels;
}

interface ComposeContent extends Named {
  readonly file?: string;
  readonly content?: string;
  readonly environment?: string;
}

/** A project as `docker compose config` prints it. `$` is written as `$$`, as stack files have it. */
export interface ComposeProject {
  readonly name: string;
  readonly services?: ComposeServices;
  readonly networks?: Readonly<Record<string, WithDriver | null>>;
  readonly volumes?: Readonly<Record<string, WithDriver | null>>;
  readonly secrets?: Readonly<Record<string, ComposeContent>>;
  readonly configs?: Readonly<Record<string, ComposeContent>>;
}

export interface StackFile {
  readonly stack: Fields;
  /** The contents of secrets and configs that are inline or come from variables, by the file path that the stack refers to. */
  readonly files: ReadonlyMap<string, string>;
  /** The fields that are left out, grouped by what happens instead. */
  readonly notes: readonly string[];
  /** The differences from Compose that need no action, grouped by explanation. */
  readonly remarks: readonly string[];
}

export interface StackPlace {
  /** The folder of the compose file, if there are nodes that lack it. */
  readonly projectDir?: string | undefined;
  /** The folder for contents of secrets and configs. */
  readonly filesDir: string;
  /** Variables that secrets and configs name. */
  readonly values: Readonly<Record<string, string>>;
}

/** Returns the names of the variables whose values become secrets and configs. */
export const variablesOf = ({ secrets, configs }: ComposeProject): readonly string[] => [
  ...new Set(
    [secrets, configs].flatMap((all) =>
      Object.values(all ?? {}).flatMap(({ environment }) => environment ?? []),
    ),
  ),
];

/** Translates a compose project to a file for `docker stack deploy`. Throws for one that cannot be deployed. */
export function stackFile(project: ComposeProject, place: StackPlace): StackFile {
  const [notes, remarks] = [new Map<string, Noted[]>(), new Map<string, Noted[]>()];
  // Returns the callback that collects one object's ignored or changed fields. `instead` is the explanation that groups them.
  const noteOf =
    (object: string): Note =>
    (field, instead, kind) => {
      (kind === 'remark' ? remarks : notes)
        .getOrInsertComputed(instead, () => [])
        .push({ object, field });
    };
  const {
    services = {},
    networks,
    secrets,
    configs,
    volumes,
    ...rest
  } = withoutDefaultNames(project);
  const names = Object.keys(services);
  if (names.length === 0)
    throw new Error('no services to deploy; define one, or enable a profile with --profile');
  const files = new Map<string, string>();
  const contents = (kind: 'secret' | 'config', all: ComposeProject['secrets'] = {}): Fields =>
    mapped(all, (one, name) => {
      const supported = supportedFields(one, `${kind}s.*`, noteOf(`${kind} ${name}`)) as Fields;
      const text = one.content ?? place.values[one.environment ?? ''];
      if (text === undefined) return supported;
      const file = join(place.filesDir, `${kind}-${name}`);
      files.set(file, text.replaceAll('$$', '$'));
      return { ...supported, file };
    });
  const stack = withoutEmptyFields({
    ...(supportedFields(rest, '', noteOf('')) as Fields),
    services: mapped(services, (service, name) => {
      noteDockerSocket(service, noteOf(name));
      noteRoutedNames(service, services, noteOf(name));
      noteContainerNames(service, services, noteOf(name));
      noteReservation(service, noteOf(name));
      noteSecretModes(service, noteOf(name));
      return stackService(name, services, place.projectDir, noteOf(name));
    }),
    volumes: supportedFields(volumes, 'volumes', noteOf('volume')),
    networks: {
      ...mapped(networks ?? {}, (one, name) => stackNetwork(one, noteOf(`network ${name}`))),
      ...networksOfModes(services, networks),
    },
    secrets: contents('secret', secrets),
    configs: contents('config', configs),
  });
  return { stack, files, notes: linesOf(notes), remarks: linesOf(remarks) };
}

const linesOf = (notes: ReadonlyMap<string, readonly Noted[]>): readonly string[] =>
  [...notes].map(([instead, all]) => `${namesOfNoted(all)}: ${instead}`);

interface Noted {
  readonly object: string;
  readonly field: string;
}

/** Lists fields grouped by the objects that have them, as in `web, db: cpu_shares; cache: cpuset`. */
function namesOfNoted(all: readonly Noted[]): string {
  const fields = [...Map.groupBy(all, ({ field }) => field)];
  const byObjects = Map.groupBy(fields, ([, noted]) =>
    [...new Set(noted.map(({ object }) => object))].join(', '),
  );
  return [...byObjects]
    .map(([objects, sharedFields]) =>
      [objects, sharedFields.map(([field]) => field).join(', ')].filter(Boolean).join(': '),
    )
    .join('; ');
}

/**
 * Removes the default names, `PROJECT_KEY`, that Compose gives networks, volumes, secrets and configs. The docker CLI then derives the
 * names from the stack's name. External objects keep their names.
 */
export function withoutDefaultNames(project: ComposeProject): ComposeProject {
  const withoutDefaultName = <T extends Named | null>(all: Readonly<Record<string, T>> = {}) =>
    mapped(all, (one, key) => {
      const { name, ...others } = one ?? {};
      return name === `${project.name}_${key}` && !one?.external ? (others as T) : one;
    });
  const { networks, volumes, secrets, configs } = project;
  return {
    ...project,
    networks: withoutDefaultName(networks),
    volumes: withoutDefaultName(volumes),
    secrets: withoutDefaultName(secrets),
    configs: withoutDefaultName(configs),
  };
}

/** Returns the project's networks as its stack file will declare them. */
export const stackNetworks = (project: ComposeProject): Fields =>
  mapped(withoutDefaultNames(project).networks ?? {}, (one) => stackNetwork(one, () => undefined));

/** The bridge options that are handled elsewhere: `host_binding_ipv4` becomes the ports' address, and unsafe.ts checks `enable_icc`. */
const handledBridgeOption = /^com\.docker\.network\.bridge\.(?:host_binding_ipv4|enable_icc)$/;

/** Translates a network to stack file format. A bridge becomes an overlay network, because it connects only one machine's containers. */
function stackNetwork(network: WithDriver | null, note: Note): unknown {
  const supported = supportedFields(network ?? {}, 'networks.*', note);
  const { driver = 'overlay', driver_opts: options = {}, external } = network ?? {};
  if (external === true || !isRecord(supported)) return supported;
  const unhandled = Object.keys(options).filter((option) => !handledBridgeOption.test(option));
  for (const option of driver === 'overlay' ? unhandled : [])
    if (option.startsWith('com.docker.network.bridge.'))
      note(`driver_opts ${option}`, 'ignored; overlay networks have no bridge options');
  if (driver !== 'bridge') return supported;
  note(
    'driver',
    'using an overlay network instead of a bridge to connect tasks across nodes',
    'remark',
  );
  for (const option of unhandled)
    note(`driver_opts ${option}`, 'ignored; an overlay network replaces the bridge');
  const { driver: _, driver_opts: _options, ...others } = supported;
  return others;
}

/** Returns the networks that stand in for `network_mode` `host` and `none`. Throws if a declared network has the same key. */
const networksOfModes = (services: ComposeServices, declared: Fields = {}): Fields =>
  Object.fromEntries(
    Object.entries(services).flatMap(([name, service]) => {
      const network = networkOfMode(name, service);
      if (network !== undefined && network[0] in declared)
        throw new Error(
          `the network_mode of service ${name} conflicts with network ${network[0]}: rename that network`,
        );
      return network === undefined ? [] : [network];
    }),
  );
