// Under Compose, all services run on one machine and always find their data. In a swarm they may run on any node, so this module adds
// the labels, constraints and configs that keep each service with its data. `withDataPlaced` is the entry point.
import { statSync } from 'node:fs';
import { limits } from '../../domain/common/limits.ts';
import type { ApiService } from '../../domain/model/docker-api.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { isTemplate } from '../../domain/spec/template/template.ts';
import { isNodeLocal, volumeLabels } from '../../domain/spec/labels/volume.ts';
import { type Fields, withoutEmptyFields, mapped } from './supported-fields.ts';
import { type PinTarget, withPin } from './pin.ts';
import {
  type Contents,
  fileBytesMax,
  isBound,
  isPublic,
  type ProjectFile,
  withFiles,
} from '../read/project-files.ts';
import { type ComposeMount, pathOfMount, pathWithin } from '../read/project-path.ts';
import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';
import { sourcesOf } from './volumes-from.ts';

/** The facts about the swarm that the placement of data depends on. */
export interface DeployTarget extends PinTarget {
  readonly stack: string;
  /** Whether the swarm has a default volume policy, which a deploy must not override. */
  readonly hasDefaultPolicy: boolean;
}

/** Adds service labels. Undefined values are skipped, and a label that the service already has wins. */
export const withDeployLabels = (service: ComposeService, labels: Fields): ComposeService => ({
  ...service,
  deploy: {
    ...service.deploy,
    labels: { ...(withoutEmptyFields(labels) as Labels), ...service.deploy?.labels },
  },
});

/** Returns the deployed swarm service for a Compose service's name, if there is one. */
export const deployedAs = (
  { services, stack }: Pick<DeployTarget, 'services' | 'stack'>,
  name: string,
): ApiService | undefined => services.find(({ Spec }) => Spec.Name === `${stack}_${name}`);

/** Returns the service whose network namespace this one shares through `network_mode: service:NAME`, if any. */
export const ownerIn = ({ network_mode: mode = '' }: ComposeService): string | undefined =>
  /^service:(.+)/.exec(mode)?.[1];

/** Adds the labels, constraints and configs with which services see the same data as on one machine. */
export function withDataPlaced(project: ComposeProject, target: DeployTarget): ComposeProject {
  const contents = { configs: { ...project.configs }, secrets: {} };
  const hostPaths = hostPathsOf(project, target.projectDir);
  const services = mapped(project.services ?? {}, (service, name) => {
    const hasVolume = service.volumes?.some(({ type, source }) => type === 'volume' && source);
    // As under Compose, tasks stay on the node that has their volumes (`pinned`), and anonymous volumes outlive a task (`keep`).
    // Peers, the services that share its volumes or network namespace, are placed on the same node (see `peersIn`).
    // The policy `any` lets a task run on any node, without its data.
    const labelled = withDeployLabels(service, {
      [volumeLabels.policy]: hasVolume && !target.hasDefaultPolicy ? 'pinned' : undefined,
      [volumeLabels.peers]: peersIn(project, name).join() || undefined,
      [volumeLabels.anonymous]:
        service.deploy?.labels?.[volumeLabels.policy] === 'any' ? undefined : 'keep',
    });
    const deployed = deployedAs(target, name);
    const configured = withConfigs(labelled, deployed, target, contents);
    const request = { name, service: configured, deployed, hostPaths };
    return runsOnAnyNode(service) ? configured : withPin(request, target);
  });
  return { ...project, configs: contents.configs, services };
}

/** Returns the sources of the project's bind mounts that are outside its directory. */
export const hostPathsOf = (
  { services = {} }: ComposeProject,
  projectDir: string,
): readonly string[] =>
  Object.values(services)
    .flatMap(({ volumes = [] }) => volumes)
    .filter((mount) => mount.type === 'bind' && pathWithin(projectDir, mount) === undefined)
    .map(pathOfMount);

/** Reports whether a service is tied to no node, because it is global or has the volume policy `any`. */
export const runsOnAnyNode = ({ deploy }: ComposeService): boolean =>
  deploy?.mode?.startsWith('global') === true || deploy?.labels?.[volumeLabels.policy] === 'any';

/** Returns the services that shared volumes or network namespaces tie to this one, directly or indirectly. */
function peersIn(
  { services = {}, volumes = {} }: ComposeProject,
  first: string,
): readonly string[] {
  // Two services are tied if their lists overlap: a service's name, its network owner, its `volumes_from` and its node-local volumes.
  const tiesOf = (name: string): readonly string[] => {
    const service = services[name] ?? {};
    const local = (service.volumes ?? []).flatMap(({ type, source = '' }) => {
      const { name: full = '', driver, driver_opts: options } = volumes[source] ?? {};
      return type === 'volume' && source && !isTemplate(full) && isNodeLocal(driver, options)
        ? `volume ${source}`
        : [];
    });
    const sources = sourcesOf(name, services).map((source) => source.name);
    return runsOnAnyNode(service) ? [] : [name, ownerIn(service) ?? name, ...sources, ...local];
  };
  const group = new Set([first]);
  // The loop also visits the names that it adds, which finds the indirect ties.
  for (const name of group) {
    const ties = tiesOf(name);
    for (const other of Object.keys(services))
      if (tiesOf(other).some((tie) => ties.includes(tie))) group.add(other);
  }
  // The first entry is the service itself.
  return [...group].slice(1, limits.volumePeersMax + 1).sort();
}

/** Turns bind mounts of small read-only project files into configs, and adds their definitions to `contents`. */
function withConfigs(
  service: ComposeService,
  deployed: ApiService | undefined,
  target: DeployTarget,
  contents: Contents,
): ComposeService {
  const files: ProjectFile[] = [];
  const volumes: ComposeMount[] = [];
  for (const mount of service.volumes ?? []) {
    const file = configFileOf(mount, deployed, target.projectDir);
    if (file === undefined) volumes.push(mount);
    else files.push(file);
  }
  return files.length === 0 ? service : withFiles({ ...service, volumes }, files, target, contents);
}

/** Returns the file to send as a config in place of this mount, or undefined if the mount stays as it is. */
function configFileOf(
  mount: ComposeMount,
  deployed: ApiService | undefined,
  projectDir: string,
): ProjectFile | undefined {
  const path = pathOfMount(mount);
  const isOnlyRead = mount.read_only && !mount['x-written-elsewhere'];
  if (!isOnlyRead) return undefined;
  const isInProject = pathWithin(projectDir, mount) !== undefined;
  if (!isInProject) return undefined;
  // The deployed service already has this bind mount, and a change would replace its tasks.
  if (isBound(deployed, mount, projectDir)) return undefined;

  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats?.isFile()) return undefined;
  const fitsInConfig = stats.size > 0 && stats.size <= fileBytesMax;
  if (!fitsInConfig) return undefined;
  // The API shows the content of configs, so only a world-readable file may become one.
  return isPublic(stats) ? { path, target: mount.target ?? '', stats } : undefined;
}
