import { didYouMean } from '../domain/nearest.ts';
import { shellWord } from '../domain/shell.ts';
import type { Before } from './left-behind.ts';
import type { StackApi } from './stack-api.ts';
import type { ComposeProject } from './stack-file.ts';

/**
 * Throws if a service would mount an external volume that no node has, because the engine would create it empty.
 * A volume that the stack mounts already is not checked, so its loss does not block the deploys of other changes.
 */
export async function refuseAbsentVolumes(
  api: Pick<StackApi, 'survey'>,
  { services = {}, volumes = {} }: ComposeProject,
  before: Pick<Before, 'services' | 'tracked'>,
): Promise<void> {
  const mounted = before.services
    .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
    .flatMap(({ Source }) => Source ?? []);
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
