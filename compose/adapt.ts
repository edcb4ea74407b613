import { isAbsolute } from 'node:path';
import type { ApiInfo } from '../api/view/info.ts';
import { controllersLevel, copiesLevel, directoriesLevel } from '../domain/format/levels.ts';
import { limits } from '../domain/limits.ts';
import type { LocalVolume } from '../domain/operations/local-volume.ts';
import type { ApiNode, ApiObject, ApiService, ApiTask } from '../domain/model/docker-api.ts';
import { hasEngineLabels } from '../domain/spec/engine-labels.ts';
import { volumePolicyIn } from '../domain/spec/volume-labels.ts';
import { counted } from '../domain/words.ts';
import { directoriesIn } from '../domain/volumes/directories.ts';
import { unlessTooOld } from '../client/ask-daemon.ts';
import { withDefaultAddresses } from './bridge-options.ts';
import { clientMounts } from './client-mounts.ts';
import type { ReadProject } from './compose.ts';
import { requireStorable, withExecutableConfigs } from './content-files.ts';
import { refuseDependencyCycle } from './dependency-cycle.ts';
import { withDeployedFiles } from './deployed-files.ts';
import { untrackedWarnings, withDirectoriesListed } from './directories.ts';
import { refuseEmptyDirectories } from './empty-directories.ts';
import { refuseAbsentVolumes } from './external-volumes.ts';
import { refuseTemplateDependencies } from './job-templates.ts';
import { mapped } from './kept-fields.ts';
import { withFieldsLabelled } from './labelled-fields.ts';
import { type Before, leftBehindWarnings } from './left-behind.ts';
import { knownDirectories, resolvedPath, withKnownSources } from './linked-sources.ts';
import {
  withEntrypointCleared,
  withOwnName,
  withStartPeriod,
  withTmpfsOptions,
} from './new-defaults.ts';
import { correctedModeWarnings, withDeployedDevices } from './old-compose.ts';
import { exitedServices } from '../domain/stacks/progress.ts';
import { type Portable, withPortableMounts } from './portable-mounts.ts';
import type { StackApi } from './stack-api.ts';
import type { ComposeProject } from './stack-file.ts';
import { deployedAs, isEverywhere, withDataPlaced } from './stateful.ts';
import { withSwarmNames } from './swarm-names.ts';
import { risksIn } from './unsafe.ts';
import { withVolumesFrom } from './volumes-from.ts';
import { isMemberSpec } from '../domain/spec/quorum-label.ts';

/** Undefined while a manager is too old for local volumes, and for the labels that came with them. */
export const trackedVolumes = (api: StackApi): Promise<readonly LocalVolume[] | undefined> =>
  api.call('volume.list', {}).catch(unlessTooOld);

/** The level of the oldest node that is ready. */
const commonLevel = async (api: StackApi): Promise<number> =>
  (await api.get<{ readonly CommonLevel: number }>('/natswarm/level').catch(unlessTooOld))
    ?.CommonLevel ?? 0;

export interface Adapting {
  readonly nodes: readonly ApiNode[];
  readonly isLocal: boolean;
  /** Directories that only the client has. */
  readonly clientDirs: readonly string[];
  /** Undefined while a manager is too old for them. */
  readonly tracked: readonly LocalVolume[] | undefined;
  readonly allowUnsafe: boolean;
  /** Whether a directory on this machine has no data. */
  readonly holdsNothing: (path: string) => Promise<boolean>;
  readonly warn: (line: string) => void;
}

/** Adapts a project to this swarm. Throws if it cannot be deployed safely; services that are deployed already get a warning instead. */
export async function adaptProject(
  api: StackApi,
  { project: read, projectDir }: ReadProject,
  options: Adapting,
): Promise<Pick<Portable, 'project' | 'volumes'>> {
  const { nodes, isLocal, tracked, allowUnsafe, holdsNothing, warn } = options;
  const { stack } = api;
  refuseTemplateDependencies(read.services ?? {});
  refuseDependencyCycle(read.services ?? {});
  const given = withSwarmNames(read, stack);
  requireStorable(given);
  const names = Object.keys(given.services ?? {});
  for (const name of names) requireShortName(stack, name);
  const [info, swarm, services, tasks, level] = await Promise.all([
    api.get<ApiInfo>('/info'),
    api.get<ApiObject>('/swarm'),
    api.list<ApiService>('services'),
    api.list<ApiTask>('tasks'),
    commonLevel(api),
  ]);
  const here = nodes.find(({ ID }) => isLocal && ID === info.Swarm.NodeID);
  const hasDefaultPolicy = volumePolicyIn(swarm.Spec?.Labels ?? {}) !== undefined;
  const target = { stack, projectDir, here, nodes, hasDefaultPolicy, services, tasks, warn };
  if (!tracked) warn('Services are not pinned to their volumes until all managers are upgraded.');
  // a stack waits for all nodes to be upgraded before it uses new labels. It then keeps them: an old node that returns must not open a port
  const isUsed = (test: (spec: ApiService['Spec']) => boolean): boolean =>
    services.some(({ Spec }) => test(Spec));
  const mayLabel =
    level >= copiesLevel ||
    isUsed((spec) => hasEngineLabels(spec.TaskTemplate.ContainerSpec?.Labels ?? {}));
  const mayList =
    level >= directoriesLevel || isUsed((spec) => directoriesIn(spec.Labels ?? {}).length > 0);
  const labelling = { ...target, hasEngineLabels: mayLabel };
  const plain = withVolumesFrom(withDefaultAddresses(given), labelling);
  const isRemote = options.clientDirs.length > 0 && !allowUnsafe && tracked !== undefined;
  const portable = withPortableMounts(plain, {
    ...target,
    isRemote,
    volumes: new Set(tracked?.map(({ ID }) => ID)),
  });
  const placed = tracked
    ? withFieldsLabelled(withDataPlaced(portable.project, target), labelling)
    : plain;
  const known = knownDirectories(tracked ?? [], stack, here?.ID);
  const completed = mapped(placed.services ?? {}, (service, name) => {
    const deployed = deployedAs(target, name);
    for (const line of correctedModeWarnings(name, service, deployed)) warn(line);
    const equipped = withOwnName(withDeployedDevices(name, service, deployed, warn), deployed);
    const started = withEntrypointCleared(withStartPeriod(equipped, deployed), deployed);
    const mounted = withTmpfsOptions(started, deployed, level >= controllersLevel);
    return withExecutableConfigs(withKnownSources(mounted, deployed, known), deployed, given);
  });
  const project = {
    ...placed,
    services: mayList ? withDirectoriesListed(completed, projectDir) : completed,
  };
  if (!allowUnsafe) refuseMounts(clientMounts(project, options.clientDirs, portable.obstacles));
  const added = names.filter((name) => !deployedAs(target, name));
  if (!allowUnsafe) refuseFields(added.flatMap((name) => risksIn(project, name)));
  const resolve = (path: string): string =>
    here && isAbsolute(path) ? resolvedPath(path, known) : path;
  const before = { ...target, tracked: tracked ?? [], resolve, holdsNothing };
  if (!allowUnsafe) await refuseEmptyDirectories(api, project, portable.volumes, before);
  await refuseAbsentVolumes(api, project, before);
  for (const line of warningsOf(project, before, mayList)) warn(line);
  return { project: await withDeployedFiles(project, api, target), volumes: portable.volumes };
}

/** @param mayList whether the swarm can track directories */
function warningsOf(project: ComposeProject, before: Before, mayList: boolean): readonly string[] {
  const services = Object.entries(project.services ?? {});
  return [
    ...services.flatMap(([name]) => risksIn(project, name)).map((line) => `Warning: ${line}`),
    ...services.flatMap(([name, service]) =>
      mayList && !isEverywhere(service) ? untrackedWarnings(name, service) : [],
    ),
    ...leftBehindWarnings(project, before),
  ];
}

function refuseFields(refused: readonly string[]): void {
  if (refused.length > 0)
    throw new Error(
      `these fields cannot be deployed:\n  ${refused.join('\n  ')}\nRemove them, or deploy without them with --allow-unsafe.`,
    );
}

function refuseMounts(missing: readonly string[]): void {
  if (missing.length > 0)
    throw new Error(
      `remote nodes cannot bind-mount paths from this machine:\n  ${missing.join('\n  ')}\nIf the same paths exist on the nodes, deploy with --allow-unsafe.`,
    );
}

function requireShortName(stack: string, service: string): void {
  const over = `${stack}_${service}`.length - limits.nameLengthMax;
  if (over > 0)
    throw new Error(
      `the name ${stack}_${service} is ${counted(over, 'character')} over the limit of ${limits.nameLengthMax}: choose a shorter stack name ("natswarm deploy NAME"), or rename the service`,
    );
}

/** Warnings about a deployed stack's exited services, its volumes, and members that share a node. */
export async function stackWarnings(api: StackApi): Promise<ReadonlySet<string>> {
  const [services, tasks, volumes = []] = await Promise.all([
    api.list<ApiService>('services'),
    api.list<ApiTask>('tasks'),
    trackedVolumes(api),
  ]);
  const exited = exitedServices(services, tasks);
  const own = new Set(services.map(({ Spec }) => Spec.Name));
  const members = await Promise.all(
    services
      .filter(({ Spec }) => isMemberSpec(Spec))
      .map(({ ID }) => api.call('service.status', { id: ID })),
  );
  return new Set([
    ...members.flatMap(({ Quorum }) => Quorum?.Warning ?? []),
    ...exited.map(({ name, what, remedy }) => `${name} ${what}. ${remedy}`),
    ...volumes.flatMap(({ Copies, Warnings }) =>
      Copies.some(({ Users }) => Users.some((name) => own.has(name))) ? Warnings : [],
    ),
  ]);
}
