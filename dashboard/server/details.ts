import { differingFields } from '../../api/clients/changed-fields.ts';
import type { TreeOfNode } from '../../api/routes/tree.ts';
import { imageName } from '../../api/watch/row-of.ts';
import { compareText } from '../../domain/common/ids.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { shortImageName } from '../../domain/spec/image.ts';
import { scaleLabels } from '../../domain/spec/labels/scale.ts';
import { isPublicLabel } from '../../domain/spec/labels/public.ts';
import type { DockerFile, DockerNetwork, DockerNode, DockerService, DockerTask } from './docker.ts';
import type {
  FileRow,
  LabelRow,
  NetworkDetails,
  NodeDetails,
  Rollback,
  ServiceDetails,
  PageTask,
} from '../model/protocol.ts';

/** Converts Docker API objects to the details that the browser receives, leaving out values that may be secret. */

/** Limit for the tasks of a response, including ended ones. */
export const tasksMax = 1_000;

/** Whether texts are shown that may contain secrets. */
export interface Texts {
  /** If it is false, errors and reasons are left out. */
  readonly hasLogs: boolean;
}

/** Returns the labels, sorted by name. Only public labels keep their values: others, such as a proxy's, may contain passwords. */
export const labelRows = (labels: Labels = {}): readonly LabelRow[] =>
  Object.keys(labels)
    .sort()
    .map((name) => (isPublicLabel(name) ? { name, value: labels[name] ?? '' } : { name }));

const amounts = ({ NanoCPUs = 0, MemoryBytes = 0 } = {}) => ({
  ...(NanoCPUs > 0 && { cpus: NanoCPUs / 1e9 }),
  ...(MemoryBytes > 0 && { memory: MemoryBytes }),
});

const nameOfVariable = (line: string): string => line.split('=', 1)[0] ?? '';

/** Returns the container spec. For a plugin it returns one whose image is the plugin's reference. */
const containerOf = ({
  ContainerSpec,
  PluginSpec,
}: Pick<DockerTask['Spec'], 'ContainerSpec' | 'PluginSpec'>) =>
  ContainerSpec ?? { Image: PluginSpec?.remote ?? '' };

/**
 * Returns the details of a service.
 * @param tasks The service's tasks. A list that is longer than `tasksMax` is truncated, and sets `hasMoreTasks`.
 */
export function serviceDetails(
  service: DockerService,
  tasks: readonly DockerTask[],
  texts: Texts,
): ServiceDetails {
  const { Spec, PreviousSpec, UpdateStatus } = service;
  const { Resources, Placement, Networks = [] } = Spec.TaskTemplate;
  const ContainerSpec = containerOf(Spec.TaskTemplate);
  const { Parallelism = 1, Delay = 0, FailureAction, Order } = Spec.UpdateConfig ?? {};
  const message = UpdateStatus?.Message ?? '';
  return {
    id: service.ID,
    name: Spec.Name,
    version: service.Version.Index,
    createdAt: Date.parse(service.CreatedAt),
    image: ContainerSpec.Image,
    reasons: texts.hasLogs ? (service.Reasons ?? []) : [],
    ...taskList(tasks, () => Spec.Name, texts),
    ...(message !== '' && texts.hasLogs && { updateMessage: message }),
    env: (ContainerSpec.Env ?? []).map(nameOfVariable),
    secrets: (ContainerSpec.Secrets ?? []).map(({ SecretName }) => SecretName),
    configs: (ContainerSpec.Configs ?? []).map(({ ConfigName }) => ConfigName),
    networks: Networks.map(({ Target }) => Target),
    mounts: (ContainerSpec.Mounts ?? []).flatMap(({ Target }) => Target ?? []),
    constraints: Placement?.Constraints ?? [],
    limits: amounts(Resources?.Limits),
    reserved: amounts(Resources?.Reservations),
    updates: {
      parallelism: Parallelism,
      delayMs: Delay / 1e6,
      onFailure: FailureAction ?? 'pause',
      order: Order ?? 'stop-first',
    },
    labels: labelRows(Spec.Labels),
    ...(PreviousSpec !== undefined && { rollback: rollbackOf(Spec, PreviousSpec) }),
  };
}

function rollbackOf(spec: DockerService['Spec'], previous: DockerService['Spec']): Rollback {
  const [from, to] = [spec, previous].map(
    ({ TaskTemplate }) => containerOf(TaskTemplate).Image,
  ) as [string, string];
  const replicas = previous.Mode.Replicated?.Replicas;
  // a rollback keeps the size that autoscaling has reached
  const isAutoscaled = scaleLabels.some((name) => previous.Labels?.[name] !== undefined);
  const isResized = replicas !== spec.Mode.Replicated?.Replicas && !isAutoscaled;
  // The image and the replica count are reported with their values, so their fields are not listed again.
  const reportedSeparately = ['Image', 'LocalImages', ...(replicas === undefined ? [] : ['Mode'])];
  return {
    ...(shortImageName(from) !== shortImageName(to) && { image: to }),
    ...(isResized && replicas !== undefined && { replicas }),
    fields: [...differingFields(spec, previous)].filter(
      (name) => !reportedSeparately.includes(name),
    ),
  };
}

/** Returns at most `tasksMax` task rows, sorted by slot, with the newest task of each slot first. */
function taskList(
  tasks: readonly DockerTask[],
  nameOf: (serviceId: string) => string,
  texts: Texts,
): Pick<ServiceDetails, 'tasks' | 'hasMoreTasks'> {
  // The sort key is the slot, padded so that it sorts as text, or the node for a task of a global service.
  const placeOf = ({ Slot = 0, NodeID = '' }: DockerTask): string =>
    Slot > 0 ? String(Slot).padStart(9, '0') : NodeID;
  const sorted = tasks.toSorted(
    (a, b) =>
      compareText(placeOf(a), placeOf(b)) || Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt),
  );
  return {
    tasks: sorted.slice(0, tasksMax).map((task) => taskRow(task, nameOf(task.ServiceID), texts)),
    ...(tasks.length > tasksMax && { hasMoreTasks: true }),
  };
}

/** Converts a task for the browser. `service` is the name of its service. */
export function taskRow(task: DockerTask, service: string, { hasLogs }: Texts): PageTask {
  const { Slot = 0, NodeID = '', Status } = task;
  const exitCode = Status.ContainerStatus?.ExitCode ?? 0;
  return {
    id: task.ID,
    service: task.ServiceID,
    name: [service, Slot || NodeID].filter(Boolean).join('.'),
    slot: Slot,
    ...(NodeID !== '' && { node: NodeID }),
    image: imageName(containerOf(task.Spec).Image),
    state: Status.State,
    desired: task.DesiredState,
    since: Date.parse(Status.Timestamp),
    createdAt: Date.parse(task.CreatedAt),
    ...(exitCode !== 0 && { exitCode }),
    ...(hasLogs && Status.Err !== undefined && { error: printableLine(Status.Err) }),
  };
}

/**
 * Returns the details of a node.
 * @param tree the node's supervision tree, whose restarting actors are shown as failing. It is unavailable if the node is down.
 */
export function nodeDetails(
  node: DockerNode,
  tasks: readonly DockerTask[],
  nameOf: (serviceId: string) => string,
  tree: TreeOfNode | undefined,
  texts: Texts,
): NodeDetails {
  const { Platform, Engine, Hostname = '' } = node.Description ?? {};
  const hasResponded = tree !== undefined && tree.Error === undefined;
  return {
    id: node.ID,
    name: Hostname === '' ? node.ID : Hostname,
    version: node.Version.Index,
    message: node.Status.Message ?? '',
    reasons: node.Reasons ?? [],
    ...taskList(tasks, nameOf, texts),
    os: Platform?.OS ?? '',
    architecture: Platform?.Architecture ?? '',
    engine: Engine?.EngineVersion ?? '',
    labels: labelRows(node.Spec.Labels),
    ...(hasResponded && { failing: failingActors(tree) }),
  };
}

const failingActors = ({ Actors }: TreeOfNode): NonNullable<NodeDetails['failing']> =>
  Actors.filter(({ State }) => State === 'restarting').map(({ Address, LastError }) => ({
    address: Address,
    error: printableLine(LastError),
  }));

export const networkDetails = (network: DockerNetwork): NetworkDetails => ({
  id: network.Id,
  name: network.Name,
  driver: network.Driver,
  subnets: (network.IPAM?.Config ?? []).flatMap(({ Subnet }) => Subnet ?? []),
  isEncrypted: Object.hasOwn(network.Options ?? {}, 'encrypted'),
  isInternal: network.Internal,
});

/** Returns the secrets and configs, each with the services that use it. */
export function fileRows(
  secrets: readonly DockerFile[],
  configs: readonly DockerFile[],
  services: readonly DockerService[],
): readonly FileRow[] {
  const users = new Map<string, string[]>();
  for (const { ID, Spec } of services) {
    const { Secrets = [], Configs = [] } = containerOf(Spec.TaskTemplate);
    const ids = [...Secrets.map((one) => one.SecretID), ...Configs.map((one) => one.ConfigID)];
    for (const id of new Set(ids)) users.set(id, [...(users.get(id) ?? []), ID]);
  }
  const rowsOf = (kind: FileRow['kind'], files: readonly DockerFile[]): readonly FileRow[] =>
    files.map(({ ID, Spec, UpdatedAt }) => ({
      kind,
      id: ID,
      name: Spec.Name,
      changedAt: Date.parse(UpdatedAt),
      services: users.get(ID) ?? [],
    }));
  return [...rowsOf('secret', secrets), ...rowsOf('config', configs)].sort((a, b) =>
    compareText(a.name, b.name),
  );
}
