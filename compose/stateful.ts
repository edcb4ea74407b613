import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { basename } from 'node:path';
import { limits } from '../domain/limits.ts';
import type { ApiService } from '../domain/model/docker-api.ts';
import type { Labels } from '../domain/model/spec.ts';
import { isTemplate } from '../domain/spec/template/template.ts';
import { isNodeLocal, volumeLabels } from '../domain/spec/volume-labels.ts';
import { type Fields, filledOnly, mapped } from './kept-fields.ts';
import { type PinTarget, withPin } from './pin.ts';
import { pathOfMount, pathWithin } from './project-path.ts';
import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';
import { sourcesOf } from './volumes-from.ts';

/** The swarm, as far as the placement of data depends on it. */
export interface DeployTarget extends PinTarget {
  readonly stack: string;
  readonly hasDefaultPolicy: boolean;
}

const configBytesMax = 256 * 1_024;

export const withDeployLabels = (service: ComposeService, labels: Fields): ComposeService => ({
  ...service,
  deploy: {
    ...service.deploy,
    labels: { ...(filledOnly(labels) as Labels), ...service.deploy?.labels },
  },
});

export const deployedAs = (
  { services, stack }: Pick<DeployTarget, 'services' | 'stack'>,
  name: string,
): ApiService | undefined => services.find(({ Spec }) => Spec.Name === `${stack}_${name}`);

export const ownerIn = ({ network_mode: mode = '' }: ComposeService): string | undefined =>
  /^service:(.+)/.exec(mode)?.[1];

/** Adds the labels, constraints and configs with which services see the same data as on one machine. */
export function withDataPlaced(project: ComposeProject, target: DeployTarget): ComposeProject {
  const configs = { ...project.configs };
  const hostPaths = Object.values(project.services ?? {})
    .flatMap(({ volumes = [] }) => volumes)
    .filter((mount) => mount.type === 'bind' && pathWithin(target.projectDir, mount) === undefined)
    .map(pathOfMount);
  const services = mapped(project.services ?? {}, (service, name) => {
    const hasVolume = service.volumes?.some(({ type, source }) => type === 'volume' && source);
    const labelled = withDeployLabels(service, {
      [volumeLabels.policy]: hasVolume && !target.hasDefaultPolicy ? 'pinned' : undefined,
      [volumeLabels.peers]: peersIn(project, name).join() || undefined,
      [volumeLabels.anonymous]:
        service.deploy?.labels?.[volumeLabels.policy] === 'any' ? undefined : 'keep',
    });
    const deployed = deployedAs(target, name);
    const configured = withConfigs(labelled, deployed, target, configs);
    const request = { name, service: configured, deployed, hostPaths };
    return isEverywhere(service) ? configured : withPin(request, target);
  });
  return { ...project, configs, services };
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
    const sources = sourcesOf(name, services).map((source) => source.name);
    return isEverywhere(service) ? [] : [name, ownerIn(service) ?? name, ...sources, ...local];
  };
  const group = new Set([first]);
  for (const name of group) {
    const ties = tiesOf(name);
    for (const other of Object.keys(services))
      if (tiesOf(other).some((tie) => ties.includes(tie))) group.add(other);
  }
  return [...group].slice(1, limits.volumePeersMax + 1).sort();
}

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
    const inProject = pathWithin(target.projectDir, mount);
    if (!mount.read_only || mount['x-written-elsewhere'] || inProject === undefined) return true;
    const isDeployed = mounted.some(
      ({ Source = '', Target }) =>
        Source === path || (Target === mount.target && Source.endsWith(`/${inProject}`)),
    );
    if (isDeployed) return true;
    const file = statSync(path, { throwIfNoEntry: false });
    if (
      !file?.isFile() ||
      file.size === 0 ||
      file.size > configBytesMax ||
      (file.mode & 0o004) === 0
    )
      return true;
    const hash = createHash('sha256').update(`${target.stack}/${inProject}`).digest('hex');
    const name = `${`${target.stack}_${basename(path)}`.replaceAll(/[^\w-]/g, '-').slice(0, 54)}-${hash.slice(0, 8)}`;
    configs[name] = { name, file: mount.source };
    uses.push({ source: name, target: mount.target ?? '', mode: (file.mode & 0o777).toString(8) });
    return false;
  });
  return uses.length === 0 ? service : { ...service, volumes, configs: uses };
}
