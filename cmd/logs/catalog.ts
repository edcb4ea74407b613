import type { Client } from '../../client/client.ts';
import { retry } from '../../client/wait.ts';
import {
  coversService,
  coversTask,
  type LogTarget,
  scopeOf,
  slotOf,
  targetsNamed,
} from './selection.ts';
import { stoppedAt } from '../../domain/monitoring/logs/stopped.ts';
import {
  type ApiNode,
  type ApiService,
  type ApiTask,
  filtered,
} from '../../domain/model/docker-api.ts';
import { didYouMean } from '../../domain/common/nearest.ts';
import { isTerminal, type TaskState } from '../../domain/common/task-state.ts';
import { ifNotFound, isNotFound } from '../../lib/http-error.ts';
import { runLabel } from '../../domain/spec/labels/run.ts';

/** A selected task that has been assigned to a node. */
export interface LogTask extends ApiTask {
  readonly ID: string;
  readonly NodeID: string;
  readonly service: string;
  readonly host: string;
}

export const hasEnded = ({ Status }: ApiTask): boolean => isTerminal(Status.State as TaskState);

/** Returns when the task's container stopped, in ms; infinite if it may still run. */
export const endOf = ({ Status: { State, Timestamp = '' } }: ApiTask): number =>
  stoppedAt({ state: State as TaskState, at: Date.parse(Timestamp), message: '' });

/** Reports whether the task has or had a container, and so may have a log. */
export const hasLog = ({ Status }: ApiTask): boolean =>
  Status.State === 'running' || (Status.ContainerStatus?.ContainerID ?? '') !== '';

/** Reports whether the service is anything but a `natswarm run` or a `runCommand`, whose output is only for its client. */
const keepsLogs = ({ Spec }: ApiService): boolean => Spec.Labels?.[runLabel] === undefined;

/** The maximum number of services in one request for tasks, because the URL's length is limited. */
const servicesPerRequest = 100;
/** How long a refresh is retried, ms. That covers an election, or a service that is removed between two requests. */
const retryMs = 10_000;

/**
 * The services and tasks that the arguments of `natswarm logs` select. `Catalog.of` resolves the arguments once, into `targets`: stacks,
 * services, replicas or single tasks. Each `refresh` then replaces the other fields with what those targets cover at that time.
 */
export class Catalog {
  readonly targets: readonly LogTarget[];
  services: readonly ApiService[] = [];
  /** The selected tasks by ID, oldest first. */
  tasks: ReadonlyMap<string, LogTask> = new Map();
  /** The IDs of the selected services' tasks that are not selected themselves. */
  otherTasks: ReadonlySet<string> = new Set();
  /** The names of the swarm's other services. */
  otherServices: ReadonlySet<string> = new Set();
  readonly #client: Client;

  /** Creates a catalog, which is empty until its first refresh. */
  constructor(client: Client, targets: readonly LogTarget[]) {
    this.#client = client;
    this.targets = targets;
  }

  /** Creates a catalog for the arguments. Rejects if an argument names no stack, service or task. */
  static async of(client: Client, words: readonly string[]): Promise<Catalog> {
    const services = await client.get<readonly ApiService[]>('/services');
    const targets: LogTarget[] = [];
    for (const word of words) targets.push(...(await targetsOf(client, word, services)));
    return new Catalog(client, targets);
  }

  /** Reads the services, nodes and tasks again, and replaces the catalog's fields. Retries for up to `limitMs`. */
  refresh(limitMs = retryMs): Promise<void> {
    return retry(() => this.#read(), { limitMs, isRetryable: isNotFound });
  }

  async #read(): Promise<void> {
    const [all, nodes] = await Promise.all([
      this.#client.get<readonly ApiService[]>('/services'),
      this.#client.get<readonly ApiNode[]>('/nodes'),
    ]);
    const { selected = [], others = [] } = Object.groupBy(all.filter(keepsLogs), (service) =>
      this.targets.some((one) => coversService(one, scopeOf(service))) ? 'selected' : 'others',
    );
    const hosts = new Map(nodes.map(({ ID, Description }) => [ID, Description?.Hostname]));
    const scopes = new Map(selected.map((service) => [service.ID, scopeOf(service)]));
    const otherTasks = new Set<string>();
    const tasks: LogTask[] = [];
    for (const task of await tasksOf(this.#client, [...scopes.keys()])) {
      const { ID = '', NodeID, ServiceID } = task;
      const scope = scopes.get(ServiceID);
      if (!NodeID || scope === undefined) continue;
      const identity = { ...scope, id: ID, slot: slotOf(task) };
      const isSelected = this.targets.some((target) => coversTask(target, identity));
      if (isSelected)
        tasks.push({
          ...task,
          ID,
          NodeID,
          service: scope.service,
          host: hosts.get(NodeID) || NodeID,
        });
      else otherTasks.add(ID);
    }
    tasks.sort((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
    this.services = selected;
    this.tasks = new Map(tasks.map((task) => [task.ID, task]));
    this.otherTasks = otherTasks;
    this.otherServices = new Set(others.map(({ Spec }) => Spec.Name));
  }

  tasksOf(serviceId: string): readonly LogTask[] {
    return this.tasks
      .values()
      .filter(({ ServiceID }) => ServiceID === serviceId)
      .toArray();
  }
}

async function tasksOf(client: Client, serviceIds: readonly string[]): Promise<ApiTask[]> {
  const lists: ApiTask[][] = [];
  for (let at = 0; at < serviceIds.length; at += servicesPerRequest) {
    const service = serviceIds.slice(at, at + servicesPerRequest);
    lists.push(await client.get(filtered('/tasks', { service })));
  }
  return lists.flat();
}

/** Resolves a command-line argument: first as a stack or service name, then as a task name if it has a dot, or else as an ID prefix. */
async function targetsOf(
  client: Client,
  word: string,
  services: readonly ApiService[],
): Promise<readonly LogTarget[]> {
  const named = targetsNamed(word, services);
  if (named.length > 0) return named;
  const target = word.includes('.')
    ? ((await taskNamed(client, word, services)) ?? (await taskOnHost(client, word, services)))
    : await targetByIdPrefix(client, word, services);
  if (target !== undefined) return [target];
  const names = services.map(scopeOf).flatMap(({ service, stack }) => [service, stack ?? service]);
  const hint =
    didYouMean(word.slice(0, 100), names) || '; run "docker service ls" to list services';
  throw new Error(`no such stack, service or task: ${JSON.stringify(word.slice(0, 100))}${hint}`);
}

/** Finds a service or task by the start of its ID. */
async function targetByIdPrefix(
  client: Client,
  word: string,
  services: readonly ApiService[],
): Promise<LogTarget | undefined> {
  if (!/^[0-9a-z]{1,25}$/.test(word)) return undefined;
  const service = await client.get<ApiService>(`/services/${word}`).catch(ifNotFound);
  if (service !== undefined) return { service: service.Spec.Name };
  const task = await client.get<ApiTask>(`/tasks/${word}`).catch(ifNotFound);
  const owner = services.find(({ ID }) => ID === task?.ServiceID);
  return owner && { service: owner.Spec.Name, task: task?.ID ?? '' };
}

/** Finds `SERVICE.SLOT`, or `SERVICE.SLOT.ID` with an ID prefix, which is how this command and `docker service logs` label lines. */
async function taskNamed(
  client: Client,
  word: string,
  services: readonly ApiService[],
): Promise<LogTarget | undefined> {
  const [, service = '', slot = '', id] = /^([^.]+)\.(\w+)(?:\.(\w+)(?:@.+)?)?$/.exec(word) ?? [];
  const owner = services.find(({ Spec }) => Spec.Name === service);
  // A global service's task has no slot number. Its name has the node's ID in that place, and its log label has 0.
  const isInSlot = (task: ApiTask): boolean => {
    const isGlobalLogLabel = id !== undefined && slot === '0' && !task.Slot;
    return slot === slotOf(task) || isGlobalLogLabel;
  };
  const tasks = await tasksOf(client, owner ? [owner.ID] : []);
  const found = tasks.filter((task) => isInSlot(task) && task.ID?.startsWith(id ?? ''));
  if (found.length === 0) return undefined;
  if (id === undefined) return { service, slot };
  if (found.length > 1) throw new Error(`task ${word} is ambiguous; use more of its ID`);
  return { service, task: found[0]?.ID ?? '' };
}

/** Finds `SERVICE.HOSTNAME`, which is how `natswarm top` and `natswarm events` name a task without a number. */
async function taskOnHost(
  client: Client,
  word: string,
  services: readonly ApiService[],
): Promise<LogTarget | undefined> {
  const [service] = word.split('.');
  const nodes = await client.get<readonly ApiNode[]>('/nodes');
  const node = nodes.find(({ Description }) => word === `${service}.${Description?.Hostname}`);
  return node && taskNamed(client, `${service}.${node.ID}`, services);
}
