/** Compose allows names such as `wazuh.indexer`, which the services and networks of a swarm cannot have. */
import { itemsOf, startLabel } from '../../domain/spec/labels/read.ts';
import { jobBeforeLabel } from '../../domain/spec/labels/gate.ts';
import { volumeLabels } from '../../domain/spec/labels/volume.ts';
import { builtServices } from './images.ts';
import { withoutEmptyFields, mapped } from './supported-fields.ts';
import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';

/** Replaces the dots in a name by hyphens, and removes trailing hyphens and underscores. */
export const swarmName = (name: string): string =>
  name.replaceAll('.', '-').replace(/(?<![_-])[_-]+$/, '');

/** The labels that list services. */
const namingLabels: readonly string[] = [startLabel, jobBeforeLabel, volumeLabels.peers];

/** Renames the services and networks whose names are invalid in a swarm, and the references to those services. Throws on a collision. */
export function withSwarmNames(project: ComposeProject, stack: string): ComposeProject {
  const { services = {}, networks = {} } = project;
  const nameOf = (key: string): string => `${stack}_${swarmName(key)}`;
  // A network that is external or has an explicit `name` is not named after its key, so it is not renamed.
  const hasOwnName = (key: string): boolean => {
    const { external, name = `${project.name}_${key}` } = networks[key] ?? {};
    return external === true || name !== `${project.name}_${key}`;
  };
  requireDistinct('services', Object.keys(services), nameOf);
  requireDistinct(
    'networks',
    Object.keys(networks).filter((key) => !hasOwnName(key)),
    nameOf,
  );
  const built = new Map(builtServices(project));
  const renamed = new Map<string, ComposeService>();
  for (const [original, given] of Object.entries(services)) {
    const name = swarmName(original);
    // the name of a built image follows from the original name
    const service =
      name === original
        ? given
        : { ...(built.get(original) ?? given), 'x-original-name': original };
    renamed.set(name, withReferencesRenamed(service));
  }
  return {
    ...project,
    services: Object.fromEntries(renamed),
    networks: mapped(networks, (network, key) =>
      key === swarmName(key) || hasOwnName(key) ? network : { ...network, name: nameOf(key) },
    ),
  };
}

function requireDistinct(
  noun: string,
  keys: readonly string[],
  nameOf: (key: string) => string,
): void {
  for (const [name, twins] of Map.groupBy(keys, nameOf))
    if (twins.length > 1)
      throw new Error(
        `the ${noun} ${twins[0]} and ${twins[1]} would both be named ${name}: rename one of them`,
      );
}

function withReferencesRenamed(service: ComposeService): ComposeService {
  const { depends_on: needed, links, volumes_from: sources, deploy } = service;
  const inMode = (mode: string | undefined): string | undefined =>
    mode?.replace(/(?<=^service:).+/, swarmName);
  const inEntry = (entry: string): string => entry.replace(/^[^:]+/, swarmName);
  const labels = mapped(deploy?.labels ?? {}, (value, label) =>
    namingLabels.includes(label) && value.includes('.')
      ? itemsOf({ [label]: value }, label)
          .map(swarmName)
          .join()
      : value,
  );
  return {
    ...service,
    ...withoutEmptyFields({
      depends_on: Object.fromEntries(
        Object.entries(needed ?? {}).map(([name, how]) => [swarmName(name), how]),
      ),
      links: links?.map(inEntry),
      volumes_from: sources?.map(inEntry),
      network_mode: inMode(service.network_mode),
      ipc: inMode(service.ipc),
      pid: inMode(service.pid),
      deploy: deploy?.labels && { ...deploy, labels },
    }),
  };
}
