import { didYouMean } from '../../domain/common/nearest.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { mapped } from '../translate/supported-fields.ts';
import type { PreDeployState } from './left-behind.ts';
import type { StackApi } from '../stack-api.ts';
import type { ComposeProject } from '../translate/stack-file.ts';
import type { DeployTarget } from '../translate/stateful.ts';

/** Returns the volume names and paths that the deployed services mount. */
const mountedBy = (services: PreDeployState['services']): readonly string[] =>
  services
    .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
    .flatMap(({ Source }) => Source ?? []);

/**
 * Keeps a deployed stack on the volume `KEY` if it mounts that in place of the external volume `STACK_KEY`. natswarm up to 0.7.0 mounted
 * it by mistake, so it has the data.
 */
export function withDeployedExternals(
  project: ComposeProject,
  { services, warn }: Pick<DeployTarget, 'services' | 'warn'>,
): ComposeProject {
  const mounted = mountedBy(services);
  const declared = Object.values(project.volumes ?? {}).map((volume) => volume?.name);
  const volumes = mapped(project.volumes ?? {}, (volume, key) => {
    const name = `${project.name}_${key}`;
    const isMistaken = mounted.includes(key) && !mounted.includes(name) && !declared.includes(key);
    if (!volume?.external || volume.name !== name || !isMistaken) return volume;
    warn(
      `Warning: the stack keeps the volume ${key}, which has its data, in place of the external volume ${name}. Set "name: ${key}" to confirm that, or give the volume another key to switch.`,
    );
    return { ...volume, name: key };
  });
  return { ...project, volumes };
}

/**
 * Throws if a service would mount an external volume that no node has, because the engine would create it empty.
 * A volume that the stack mounts already is not checked, so its loss does not block the deploys of other changes.
 */
export async function refuseAbsentVolumes(
  api: Pick<StackApi, 'survey'>,
  { services = {}, volumes = {} }: ComposeProject,
  before: Pick<PreDeployState, 'services' | 'tracked'>,
): Promise<void> {
  const mounted = mountedBy(before.services);
  const external = Object.values(services)
    .flatMap((service) => service.volumes ?? [])
    .flatMap(({ type, source = '' }) => {
      const volume = type === 'volume' ? volumes[source] : undefined;
      return volume?.external ? (volume.name ?? source) : [];
    });
  const added = [...new Set(external)].filter((name) => !mounted.includes(name));
  const absent = (await api.survey(added)).filter(({ Absent }) => Absent).map(({ ID }) => ID);
  const [first] = absent;
  if (first === undefined) return;
  const known = before.tracked.map(({ ID }) => ID).filter((name) => !absent.includes(name));
  const lines = absent.map((name) => `  ${name}${didYouMean(name, known)}`);
  throw new Error(
    `nothing was deployed, because no node has these external volumes:\n${lines.join('\n')}\nCorrect the name, or run "docker volume create ${shellWord(absent.length > 1 ? 'VOLUME' : first)}" on the node that should have the data.`,
  );
}
