import { engineLabels } from '../../domain/spec/labels/engine.ts';
import { volumeLabels } from '../../domain/spec/labels/volume.ts';
import { mapped } from './supported-fields.ts';
import type { ComposeService, ComposeServices } from './service.ts';
import type { ComposeProject } from './stack-file.ts';

/*
 * `volumes_from` has two parts. Named volumes and bind mounts are copied into the service, so that they are pinned and tracked
 * like its own. Anonymous volumes have no name yet, so labels leave them to the scheduler (domain/orchestration/scheduler/volumes-from.ts).
 */

interface Source {
  readonly name: string;
  readonly isReadOnly: boolean;
}

export interface Sharing {
  readonly stack: string;
  readonly warn: (line: string) => void;
}

/** Parses `db`, `db:ro` or `container:db:ro`. Returns undefined for a container outside the project. */
function sourceIn(entry: string, services: ComposeServices): Source | undefined {
  const [, isContainer, reference = '', mode = ''] =
    /^(container:)?([^:]*)(?::|$)(.*)$/.exec(entry) ?? [];
  const name = isContainer
    ? Object.keys(services).find((one) => services[one]?.container_name === reference)
    : reference;
  return name === undefined ? undefined : { name, isReadOnly: mode.split(',').includes('ro') };
}

/**
 * Returns the services whose volumes a service mounts through `volumes_from`, directly or indirectly. As in Docker, a later source
 * overrides an earlier source. Throws for a cycle or an undefined service. `path` is the chain of services that the recursion has visited.
 */
export function sourcesOf(
  name: string,
  services: ComposeServices,
  path: readonly string[] = [],
): readonly Source[] {
  if (path.includes(name))
    throw new Error(`volumes_from has a cycle: ${[...path, name].join(' -> ')}`);
  const all = (services[name]?.volumes_from ?? []).flatMap((entry) => {
    const source = sourceIn(entry, services);
    if (source === undefined) return [];
    if (!Object.hasOwn(services, source.name))
      throw new Error(
        `service ${name} has volumes_from ${source.name}, which is undefined or requires a --profile`,
      );
    return [...sourcesOf(source.name, services, [...path, name]), source].map((one) => ({
      name: one.name,
      isReadOnly: one.isReadOnly || source.isReadOnly,
    }));
  });
  return all.filter((one, i) => !all.slice(i + 1).some((later) => later.name === one.name));
}

/** Reports whether a service's anonymous volumes are removed with its tasks. That is the default under the volume policy `any`. */
const discardsAnonymous = ({ deploy: { labels = {} } = {} }: ComposeService = {}): boolean =>
  labels[volumeLabels.anonymous] === undefined
    ? labels[volumeLabels.policy] === 'any'
    : labels[volumeLabels.anonymous] !== 'keep';

/** Returns a service's own mounts, and the named volumes and bind mounts that it inherits. At the same target, its own mount wins. */
function mountsOf(name: string, services: ComposeServices): NonNullable<ComposeService['volumes']> {
  const { volumes: own = [], tmpfs = [] } = services[name] ?? {};
  // oxlint-disable-next-line regex/linear-time -- the CLI reads a path from its own user's Compose file
  const pathOf = (target = ''): string => target.replace(/\/*(?::.*)?$/, '');
  const inherited = sourcesOf(name, services).flatMap((source) =>
    (services[source.name]?.volumes ?? []).map((mount) => ({
      ...mount,
      ...(source.isReadOnly &&
        !mount.read_only && { read_only: true, 'x-written-elsewhere': true }),
    })),
  );
  const byPath = new Map(inherited.map((mount) => [pathOf(mount.target), mount]));
  for (const target of [...own.map((mount) => mount.target), ...tmpfs])
    byPath.delete(pathOf(target));
  return [
    ...own,
    ...[...byPath.values()].filter(({ type, source }) => type !== 'volume' || source),
  ];
}

/**
 * Applies `volumes_from` to all services. Each service gets copies of its sources' mounts, and the label `volumesFrom`, which lists the
 * sources whose anonymous volumes it shares. Those sources get the label `sharesVolumes`.
 */
export function withVolumesFrom(project: ComposeProject, sharing: Sharing): ComposeProject {
  const { services = {} } = project;
  const { stack, warn } = sharing;
  const canShare = ({ name }: Source): boolean => !discardsAnonymous(services[name]);
  const shared = Object.keys(services)
    .flatMap((name) => sourcesOf(name, services))
    .filter(canShare);
  const mounting = mapped(services, (service, name) => {
    const sources = sourcesOf(name, services);
    for (const entry of service.volumes_from ?? [])
      if (sourceIn(entry, services) === undefined)
        warn(
          `Warning: ${name}: volumes_from ${entry}: ignored, because the container is not in the project; mount its volumes by name`,
        );
    for (const source of sources.filter((one) => !canShare(one)))
      warn(
        `Warning: ${name}: volumes_from ${source.name}: anonymous volumes are not shared without ${volumeLabels.anonymous}=keep`,
      );
    const sourceEntries = sources
      .filter(canShare)
      .map((one) => `${stack}_${one.name}${one.isReadOnly ? ':ro' : ''}`);
    const labels = {
      ...(sourceEntries.length > 0 && { [engineLabels.volumesFrom]: sourceEntries.join() }),
      ...(shared.some((one) => one.name === name) && { [engineLabels.sharesVolumes]: 'true' }),
      ...service.labels,
    };
    return { ...service, labels, volumes: mountsOf(name, services) };
  });
  return { ...project, services: mounting };
}
