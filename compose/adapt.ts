import type { ApiInfo } from '../api/view/info.ts';
import { copiesLevel } from '../domain/format/levels.ts';
import { limits } from '../domain/limits.ts';
import type { LocalVolume } from '../domain/model/api-volume.ts';
import type { ApiNode, ApiObject, ApiService, ApiTask } from '../domain/model/docker-api.ts';
import { hasEngineLabels } from '../domain/spec/engine-labels.ts';
import { volumePolicyIn } from '../domain/spec/volume-labels.ts';
import { counted } from '../domain/troubles/trouble.ts';
import { unlessTooOld } from '../client/ask-daemon.ts';
import { withDefaultAddresses } from './bridge-options.ts';
import { clientMounts } from './client-mounts.ts';
import type { ReadProject } from './compose.ts';
import { withFieldsLabelled } from './labelled-fields.ts';
import { exitedServices } from '../domain/stacks/progress.ts';
import type { StackApi } from './stack-api.ts';
import type { ComposeProject } from './stack-file.ts';
import { deployedAs, withDataPlaced } from './stateful.ts';
import { risksIn } from './unsafe.ts';
import { withVolumesFrom } from './volumes-from.ts';

/** Undefined while a manager is too old for local volumes, and for the labels that came with them. */
export const trackedVolumes = (api: StackApi): Promise<readonly LocalVolume[] | undefined> =>
  api.call('volume.list', {}).catch(unlessTooOld);

/**
 * Older nodes get no tasks with these labels, so a stack waits for all nodes to be upgraded before it uses them. It then keeps
 * them: an old node that returns must not open a port.
 */
async function mayUseEngineLabels(
  api: StackApi,
  services: readonly ApiService[],
): Promise<boolean> {
  if (services.some(({ Spec }) => hasEngineLabels(Spec.TaskTemplate.ContainerSpec?.Labels ?? {})))
    return true;
  const reply = await api
    .get<{ readonly CommonLevel: number }>('/natswarm/level')
    .catch(unlessTooOld);
  return (reply?.CommonLevel ?? 0) >= copiesLevel;
}

export interface Adapting {
  readonly nodes: readonly ApiNode[];
  readonly isLocal: boolean;
  /** Directories that only the client has. */
  readonly clientDirs: readonly string[];
  readonly isCurrent: boolean;
  readonly allowUnsafe: boolean;
  readonly warn: (line: string) => void;
}

/** Adapts a project to this swarm. Throws if it cannot be deployed safely; services that are deployed already get a warning instead. */
export async function adaptProject(
  api: StackApi,
  { project: given, projectDir }: ReadProject,
  options: Adapting,
): Promise<ComposeProject> {
  const { nodes, isLocal, isCurrent, allowUnsafe, warn } = options;
  const { stack } = api;
  const names = Object.keys(given.services ?? {});
  for (const name of names) requireShortName(stack, name);
  const [info, swarm, services, tasks] = await Promise.all([
    api.get<ApiInfo>('/info'),
    api.get<ApiObject>('/swarm'),
    api.list<ApiService>('services'),
    api.list<ApiTask>('tasks'),
  ]);
  const here = nodes.find(({ ID }) => isLocal && ID === info.Swarm.NodeID);
  const hasDefaultPolicy = volumePolicyIn(swarm.Spec?.Labels ?? {}) !== undefined;
  const target = { stack, projectDir, here, nodes, hasDefaultPolicy, services, tasks, warn };
  if (!isCurrent) warn('Services are not pinned to their volumes until all managers are upgraded.');
  const labelling = { ...target, hasEngineLabels: await mayUseEngineLabels(api, services) };
  const plain = withVolumesFrom(withDefaultAddresses(given), labelling);
  const project = isCurrent ? withFieldsLabelled(withDataPlaced(plain, target), labelling) : plain;
  const missing = allowUnsafe ? [] : clientMounts(project, options.clientDirs);
  if (missing.length > 0)
    throw new Error(
      `remote nodes cannot bind-mount paths from this machine:\n  ${missing.join('\n  ')}\nIf the same paths exist on the nodes, deploy with --allow-unsafe.`,
    );
  const refused = names
    .filter((name) => !allowUnsafe && !deployedAs(target, name))
    .flatMap((name) => risksIn(project, name));
  if (refused.length > 0)
    throw new Error(
      `these fields cannot be deployed:\n  ${refused.join('\n  ')}\nRemove them, or deploy without them with --allow-unsafe.`,
    );
  for (const line of names.flatMap((name) => risksIn(project, name))) warn(`Warning: ${line}`);
  return project;
}

function requireShortName(stack: string, service: string): void {
  const over = `${stack}_${service}`.length - limits.nameLengthMax;
  if (over > 0)
    throw new Error(
      `the name ${stack}_${service} is ${counted(over, 'character')} over the limit of ${limits.nameLengthMax}: choose a shorter stack name ("natswarm deploy NAME"), or rename the service`,
    );
}

/** Warnings about a deployed stack's exited services and its volumes. */
export async function stackWarnings(api: StackApi): Promise<ReadonlySet<string>> {
  const services = await api.list<ApiService>('services');
  const exited = exitedServices(services, await api.list<ApiTask>('tasks'));
  const own = new Set(services.map(({ Spec }) => Spec.Name));
  const volumes = (await trackedVolumes(api)) ?? [];
  return new Set([
    ...exited.map(({ name, what, remedy }) => `${name} ${what}. ${remedy}`),
    ...volumes.flatMap(({ Copies, Warnings }) =>
      Copies.some(({ Users }) => Users.some((name) => own.has(name))) ? Warnings : [],
    ),
  ]);
}
