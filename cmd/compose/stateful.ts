import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { basename, relative } from 'node:path';
import { limits } from '../../domain/limits.ts';
import type { ApiNode, ApiService, ApiTask } from '../../domain/model/docker-api.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { nodeMatches, parseConstraints } from '../../domain/schedule/constraint.ts';
import { isTemplate } from '../../domain/spec/template/template.ts';
import { isNodeLocal, volumeLabels } from '../../domain/spec/volume-labels.ts';
import { asNode } from '../migrate/hold.ts';
import { type Fields, filledOnly } from './kept-fields.ts';
import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';

/** The swarm, as far as the placement of data depends on it. */
export interface DeployTarget {
  readonly stack: string;
  readonly projectDir: string;
  /** The node that has the project's directory; undefined for a remote daemon. */
  readonly here: ApiNode | undefined;
  readonly hasDefaultPolicy: boolean;
  /** The stack's present services and tasks. */
  readonly services: readonly ApiService[];
  readonly tasks: readonly ApiTask[];
}

type ComposeMount = NonNullable<ComposeService['volumes']>[number];

const configBytesMax = 256 * 1_024;

export const withDeployLabels = (service: ComposeService, labels: Fields): ComposeService => ({
  ...service,
  deploy: {
    ...service.deploy,
    labels: { ...(filledOnly(labels) as Labels), ...service.deploy?.labels },
  },
});

export const deployedAs = (
  { services, stack }: DeployTarget,
  name: string,
): ApiService | undefined => services.find(({ Spec }) => Spec.Name === `${stack}_${name}`);

export const ownerIn = ({ network_mode: mode = '' }: ComposeService): string | undefined =>
  /^service:(.+)/.exec(mode)?.[1];

/** Adds the labels, constraints and configs with which services see the same data as on one machine. */
export function withDataPlaced(project: ComposeProject, target: DeployTarget): ComposeProject {
  const configs = { ...project.configs };
  const services = Object.entries(project.services ?? {}).map(([name, service]) => {
    const hasVolume = service.volumes?.some(({ type, source }) => type === 'volume' && source);
    const labelled = withDeployLabels(service, {
      [volumeLabels.policy]: hasVolume && !target.hasDefaultPolicy ? 'pinned' : undefined,
      [volumeLabels.peers]: peersIn(project, name).join() || undefined,
      [volumeLabels.anonymous]:
        service.deploy?.labels?.[volumeLabels.policy] === 'any' ? undefined : 'keep',
    });
    const deployed = deployedAs(target, name);
    return [
      name,
      withPin(withConfigs(labelled, deployed, target, configs), deployed, target),
    ] as const;
  });
  return { ...project, configs, services: Object.fromEntries(services) };
}

const isEverywhere = ({ deploy }: ComposeService): boolean =>
  deploy?.mode?.startsWith('global') === true || deploy?.labels?.[volumeLabels.policy] === 'any';

/** The services that volumes or network namespaces tie to this one, also indirectly. */
function peersIn(
  { services = {}, volumes = {} }: ComposeProject,
  first: string,
): readonly string[] {
  const tiesOf = (name: string): readonly string[] => {
    const service = services[name] ?? {};
    const local = (service.volumes ?? []).flatMap(({ type, source = '' }) => {
      const { name: full = '', driver, driver_opts: options } = volumes[source] ?? {};
      return type === 'volume' && source && !isTemplate(full) && isNodeLocal(driver, options)
        ? `volume ${source}`
        : [];
    });
    return isEverywhere(service) ? [] : [name, ownerIn(service) ?? name, ...local];
  };
  const group = new Set([first]);
  for (const name of group) {
    const ties = tiesOf(name);
    for (const other of Object.keys(services))
      if (tiesOf(other).some((tie) => ties.includes(tie))) group.add(other);
  }
  return [...group].slice(1, limits.volumePeersMax + 1).sort();
}

export const pathOfMount = ({ source = '' }: ComposeMount): string => source.replaceAll('$$', '$');

const isInProject = (mount: ComposeMount, { projectDir }: DeployTarget): boolean =>
  mount.type === 'bind' &&
  projectDir !== '/' &&
  `${pathOfMount(mount)}/`.startsWith(`${projectDir}/`);

/** Turns small read-only files into configs. Private files stay mounts, because the API shows configs; so do those of a deployed service. */
function withConfigs(
  service: ComposeService,
  deployed: ApiService | undefined,
  target: DeployTarget,
  configs: Record<string, object>,
): ComposeService {
  const uses = [...(service.configs ?? [])];
  const mounted = deployed?.Spec.TaskTemplate.ContainerSpec?.Mounts ?? [];
  const volumes = (service.volumes ?? []).filter((mount) => {
    const path = pathOfMount(mount);
    if (
      !mount.read_only ||
      !isInProject(mount, target) ||
      mounted.some(({ Source }) => Source === path)
    )
      return true;
    const file = statSync(path, { throwIfNoEntry: false });
    if (
      !file?.isFile() ||
      file.size === 0 ||
      file.size > configBytesMax ||
      (file.mode & 0o004) === 0
    )
      return true;
    const hash = createHash('sha256')
      .update(`${target.stack}/${relative(target.projectDir, path)}`)
      .digest('hex');
    const name = `${`${target.stack}_${basename(path)}`.replaceAll(/[^\w-]/g, '-').slice(0, 54)}-${hash.slice(0, 8)}`;
    configs[name] = { name, file: mount.source };
    uses.push({ source: name, target: mount.target ?? '', mode: (file.mode & 0o777).toString(8) });
    return false;
  });
  return uses.length === 0 ? service : { ...service, volumes, configs: uses };
}

/** Keeps a service with the project's directory, unless its file or its running tasks show that other nodes have that, too. */
function withPin(
  service: ComposeService,
  deployed: ApiService | undefined,
  target: DeployTarget,
): ComposeService {
  const { here, tasks } = target;
  const paths = (service.volumes ?? [])
    .filter((mount) => isInProject(mount, target))
    .map(pathOfMount);
  if (here === undefined || isEverywhere(service) || paths.length === 0) return service;
  const { constraints = [], ...spreading } = service.deploy?.placement ?? {};
  const runsElsewhere =
    deployed?.Spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Source = '' }) =>
      paths.includes(Source),
    ) &&
    tasks.some(
      ({ ServiceID, NodeID, Status }) =>
        ServiceID === deployed.ID && NodeID !== here.ID && Status.State === 'running',
    );
  const isSpread = Object.keys(spreading).length > 0 && (service.deploy?.replicas ?? 1) > 1;
  if (runsElsewhere || isSpread || !nodeMatches(parseConstraints(constraints), asNode(here)))
    return service;
  const placement = { ...spreading, constraints: [...constraints, `node.id==${here.ID}`] };
  return { ...service, deploy: { ...service.deploy, placement } };
}
