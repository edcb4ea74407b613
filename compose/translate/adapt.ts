import { isAbsolute } from 'node:path';
import type { ApiInfo } from '../../api/view/info.ts';
import { limits } from '../../domain/common/limits.ts';
import type {
  ApiNetwork,
  ApiNode,
  ApiObject,
  ApiService,
  ApiTask,
} from '../../domain/model/docker-api.ts';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { volumePolicyIn } from '../../domain/spec/labels/volume.ts';
import { counted } from '../../domain/common/words.ts';
import { withDefaultAddresses } from './bridge-options.ts';
import { clientMounts } from '../check/client-mounts.ts';
import type { ReadProject } from '../read/compose.ts';
import { requireStorable, withExecutableConfigs } from './content-files.ts';
import { refuseDependencyCycle } from '../check/dependency-cycle.ts';
import { untrackedWarnings, withDirectoriesListed } from './directories.ts';
import { type HoldsNothing, refuseEmptyDirectories } from '../check/empty-directories.ts';
import { withEngineAddresses } from './engine-addresses.ts';
import { refuseAbsentVolumes, withDeployedExternals } from '../check/external-volumes.ts';
import { refuseTemplateDependencies } from '../check/job-templates.ts';
import { mapped } from './supported-fields.ts';
import { withFieldsLabelled } from './labelled-fields.ts';
import { type PreDeployState, leftBehindWarnings } from '../check/left-behind.ts';
import {
  type KnownDirectory,
  knownDirectories,
  resolvedPath,
  withKnownSources,
} from '../read/linked-sources.ts';
import { type DeclaredNetworks, type NetworkDrift, networkDrifts } from '../check/network-drift.ts';
import {
  withEntrypointCleared,
  withOwnName,
  withStartPeriod,
  withTmpfsOptions,
} from './new-defaults.ts';
import { type Portable, withPortableMounts } from './portable-mounts.ts';
import type { DeployedStack } from '../check/replacements.ts';
import type { ComposeService } from './service.ts';
import type { StackApi } from '../stack-api.ts';
import { type ComposeProject, stackNetworks } from './stack-file.ts';
import { deployedAs, runsOnAnyNode, withDataPlaced } from './stateful.ts';
import { withSwarmNames } from './swarm-names.ts';
import { switchedVolumeWarnings } from '../check/switched-volumes.ts';
import { refuseRisks, risksIn } from '../check/unsafe.ts';
import {
  type DeviceChange,
  deviceChanges,
  deviceChangeText,
  withDeployedDevices,
} from '../check/volume-drift.ts';
import { withVolumesFrom } from './volumes-from.ts';

export interface AdaptOptions {
  readonly nodes: readonly ApiNode[];
  /** True if the daemon is reached through a Unix socket, and so runs on this machine. */
  readonly isLocal: boolean;
  /** Directories that only the client has. */
  readonly clientDirs: readonly string[];
  /** The swarm's records of local volumes and directories. */
  readonly tracked: readonly LocalVolume[];
  readonly allowUnsafe: boolean;
  /** Reports whether a directory on this machine has no data. */
  readonly holdsNothing: HoldsNothing;
  readonly warn: (line: string) => void;
}

export interface Adapted extends Pick<Portable, 'project' | 'volumes'> {
  readonly deployed: DeployedStack;
  /** The existing networks whose settings differ from the Compose file. */
  readonly drifts: readonly NetworkDrift[];
}

/**
 * Adapts a Compose project to this swarm: reads the deployed stack, rewrites the project step by step, checks the result, and prints
 * warnings. It changes nothing in the swarm. Throws if the project cannot be deployed safely; `allowUnsafe` skips some of those refusals.
 */
export async function adaptProject(
  api: StackApi,
  { project: read, projectDir }: ReadProject,
  options: AdaptOptions,
): Promise<Adapted> {
  const { nodes, isLocal, tracked, allowUnsafe, holdsNothing, warn } = options;
  const { stack } = api;
  const renamedProject = validatedAndRenamed(read, stack);

  const [info, swarm, services, tasks, networks] = await Promise.all([
    api.get<ApiInfo>('/info'),
    api.get<ApiObject & { readonly TrafficEncrypted?: boolean }>('/swarm'),
    api.list<ApiService>('services'),
    api.list<ApiTask>('tasks'),
    api.list<ApiNetwork>('networks'),
  ]);
  const devices = await deviceChanges(api, renamedProject, services);
  const drifts = networkDrifts(stack, stackNetworks(renamedProject) as DeclaredNetworks, {
    networks,
    isTrafficEncrypted: swarm.TrafficEncrypted === true,
  });
  // The node that this command runs on, or undefined if the daemon is remote.
  const here = nodes.find(({ ID }) => isLocal && ID === info.Swarm.NodeID);
  const hasDefaultPolicy = volumePolicyIn(swarm.Spec?.Labels ?? {}) !== undefined;
  const target = { stack, projectDir, here, nodes, hasDefaultPolicy, services, tasks, warn };

  // Each `with…` step returns a changed project. First, ports get default addresses, and existing volumes keep their deployed devices.
  const withAddresses = await withEngineAddresses(api, renamedProject, services);
  const withDevices = withDeployedDevices(withAddresses, devices);
  const withSharedVolumes = withVolumesFrom(withDefaultAddresses(withDevices), target);
  // Bind mounts of project paths become volumes, configs and secrets where the nodes lack the project directory.
  const portable = withPortableMounts(withDeployedExternals(withSharedVolumes, target), {
    ...target,
    isRemote: options.clientDirs.length > 0,
    keepsNewBinds: allowUnsafe,
    volumes: new Set(tracked.map(({ ID }) => ID)),
  });
  // Constraints and labels keep services with their data, and labels stand in for the Compose fields that stack files lack.
  const placed = withFieldsLabelled(withDataPlaced(portable.project, target), target);
  const trackedDirs = knownDirectories(tracked, stack, here?.ID);
  const completed = mapped(placed.services ?? {}, (service, name) =>
    withComposeBehaviour(service, deployedAs(target, name), trackedDirs, renamedProject),
  );
  const project = { ...placed, services: withDirectoriesListed(completed, projectDir) };
  if (!allowUnsafe) refuseMounts(clientMounts(project, options.clientDirs, portable.obstacles));

  // The project is complete. The rest checks it against the swarm's present state.
  const resolve = (path: string): string =>
    here && isAbsolute(path) ? resolvedPath(path, trackedDirs) : path;
  const preDeployState = { ...target, tracked, resolve, holdsNothing };
  if (!allowUnsafe) await refuseEmptyDirectories(api, project, portable.volumes, preDeployState);
  await refuseAbsentVolumes(api, project, preDeployState);
  // This check comes last: its error suggests --allow-unsafe, which must not override a refusal that the user has not seen.
  reportRisks(project, devices, drifts, options);
  for (const line of warningsOf(project, preDeployState)) warn(line);
  return { project, volumes: portable.volumes, deployed: { services, tasks }, drifts };
}

/** Returns the project with names that are valid in a swarm. Throws for the errors that can be found without querying the swarm. */
function validatedAndRenamed(project: ComposeProject, stack: string): ComposeProject {
  refuseTemplateDependencies(project.services ?? {});
  refuseDependencyCycle(project.services ?? {});
  const renamed = withSwarmNames(project, stack);
  requireStorable(renamed);
  for (const name of Object.keys(renamed.services ?? {})) requireShortName(stack, name);
  return renamed;
}

/**
 * Makes a service behave as under Compose. Each step takes the deployed service into account, to keep its present settings.
 * @param trackedDirs The stack's tracked directories on this machine. A mount stays on such a path if both lead to the same directory.
 */
function withComposeBehaviour(
  given: ComposeService,
  deployed: ApiService | undefined,
  trackedDirs: readonly KnownDirectory[],
  project: ComposeProject,
): ComposeService {
  let service = withOwnName(given, deployed);
  service = withStartPeriod(service, deployed);
  service = withEntrypointCleared(service, deployed);
  service = withTmpfsOptions(service, deployed);
  service = withKnownSources(service, deployed, trackedDirs);
  return withExecutableConfigs(service, deployed, project);
}

/** Throws if a declared protection or volume device would not be in force, unless that is allowed. Otherwise it warns about the risks. */
function reportRisks(
  project: ComposeProject,
  devices: readonly DeviceChange[],
  drifts: readonly NetworkDrift[],
  { allowUnsafe, warn }: AdaptOptions,
): void {
  const { refused = [], warned = [] } = Object.groupBy(devices, ({ onlyWarns }) =>
    onlyWarns ? 'warned' : 'refused',
  );
  const risks = [...risksIn(project), ...refused.map(deviceChangeText)];
  const unprotected = drifts.flatMap(({ text, lacksProtection }) => (lacksProtection ? text : []));
  if (!allowUnsafe) refuseRisks([...risks, ...unprotected]);
  for (const line of [...risks, ...warned.map(deviceChangeText)]) warn(`Warning: ${line}`);
}

function warningsOf(project: ComposeProject, preDeployState: PreDeployState): readonly string[] {
  const services = Object.entries(project.services ?? {});
  return [
    ...services.flatMap(([name, service]) =>
      runsOnAnyNode(service) ? [] : untrackedWarnings(name, service),
    ),
    ...leftBehindWarnings(project, preDeployState),
    ...switchedVolumeWarnings(project, preDeployState),
  ];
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

/** Returns warnings about a deployed stack's exited services, its volumes, and database members that share a node. */
export async function stackWarnings(api: StackApi): Promise<ReadonlySet<string>> {
  const [{ Services }, volumes] = await Promise.all([
    api.call('service.health', { stack: api.stack }),
    api.call('volume.list', {}),
  ]);
  const serviceNames = new Set(Services.map(({ Name }) => Name));
  return new Set([
    ...Services.flatMap(({ Warnings }) => Warnings),
    ...volumes.flatMap(({ Copies, Warnings }) =>
      Copies.some(({ Users }) => Users.some((name) => serviceNames.has(name))) ? Warnings : [],
    ),
  ]);
}
