import { excerptLines, excerptOf } from '../../domain/monitoring/logs/excerpt.ts';
import type { ApiService, ApiTask } from '../../domain/model/docker-api.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { printableText, withoutEscapes } from '../../domain/common/printable.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { ownerNameOf } from '../../domain/spec/labels/compose.ts';
import { volumeSourcesIn } from '../../domain/spec/labels/engine.ts';
import { startsAfter } from '../../domain/spec/labels/read.ts';
import { jobBefore } from '../../domain/spec/labels/gate.ts';
import { isMemberSpec, quorumOf } from '../../domain/spec/labels/quorum.ts';
import type { ServiceProgress } from '../../domain/releases/progress.ts';
import { failedCheckOf } from './health-output.ts';
import type { StackApi } from '../stack-api.ts';

/** A service's name, with its state and progress text. The name may also be that of a node, a site (proxied hostname) or the swarm. */
export type NamedProgress = readonly [name: string, ServiceProgress];

/**
 * Returns `NAME: TEXT`, or only the text if that already starts with the name and a space. The text about a proxy route already names
 * its service, because one hostname can route to several services.
 */
export const namedLine = (name: string, text: string): string =>
  text.startsWith(`${name} `) ? text : `${name}: ${text}`;

/** The limits of the excerpts: how many services get them, how many tasks of each service are read, and the characters per line. */
const shownMax = { services: 3, tasks: 3, lineLength: 500 } as const;

type Service = ApiService & { readonly Spec: ServiceSpec };

/** The state of a stack after its deploy has failed. */
interface FailedStack {
  readonly name: string;
  /** The failing services, each with the text of its problem. */
  readonly failing: readonly NamedProgress[];
  /** All deployed services, failing or not. */
  readonly services: readonly Service[];
  readonly tasks: readonly ApiTask[];
}

/**
 * Returns the report of a failed deploy. A failing service is either "blocked", if it only waits for another failing service, or a "cause".
 * For example, if `db` crashes and `web` depends on it, `db` is the cause and `web` is blocked. The report has these parts:
 * 1. A headline that names the causes.
 * 2. One line with the problem of each failing service, blocked or not.
 * 3. The logs and health check output of the first causes.
 * 4. Advice about `depends_on`, if a blocked service waits for a dependency that is still starting.
 * 5. The commands that show more about the first cause.
 * @param outcome The end of the headline, such as "cannot be reached".
 * @param failing The failing services, each with the text of its problem.
 */
export async function failureReport(
  api: Pick<StackApi, 'host' | 'stack' | 'list' | 'logs'>,
  outcome: string,
  failing: readonly NamedProgress[],
  advice = dockerAdvice,
): Promise<string> {
  // Errors are ignored here, because the report is needed most when the swarm does not respond.
  const [services, tasks] = await Promise.all([
    api.list<Service>('services').catch(() => []),
    api.list<ApiTask>('tasks').catch(() => []),
  ]);
  const stack: FailedStack = { name: api.stack, failing, services, tasks };
  const failingNames = failing.map(([name]) => name);
  const unblocked = failingNames.filter((name) => !isBlocked(name, stack));
  // If all failing services are blocked, they all count as causes.
  const causes = unblocked.length > 0 ? unblocked : failingNames;
  const culprits = [...new Set(causes.map((name) => failedJobOf(name, stack) ?? name))];
  const details = culprits.slice(0, shownMax.services).map((name) => detailLines(api, name, stack));
  const waiting = failingNames.find(
    (name) => isBlocked(name, stack) && hasStartingDependency(name, stack),
  );
  const [first = 'SERVICE'] = culprits;
  return [
    `${causes.join(', ')} ${outcome}:`,
    ...failing.map(([name, { text }]) => `  ${namedLine(name, text)}`),
    ...(await Promise.all(details)).flat(),
    ...(waiting ? [orderAdvice(waiting)] : []),
    advice(first),
  ].join('\n');
}

const dockerAdvice = (service: string): string =>
  `Run "docker service logs ${shellWord(service)}" or "docker service ps --no-trunc ${shellWord(service)}" for details.`;

/** Returns the deployed service with this full name. Returns undefined for the name of a node, a site or the swarm. */
const serviceNamed = (name: string, { services }: FailedStack): Service | undefined =>
  services.find(({ Spec }) => Spec.Name === name);

/** Returns the name of the service's pre-update job if that has failed during the service's update, because its logs show the cause. */
function failedJobOf(name: string, stack: FailedStack): string | undefined {
  const { Spec, UpdateStatus } = serviceNamed(name, stack) ?? {};
  const jobName = jobBefore(Spec?.Labels ?? {});
  const job =
    jobName && (serviceNamed(`${stack.name}_${jobName}`, stack) ?? serviceNamed(jobName, stack));
  if (!job || UpdateStatus?.State === 'completed') return undefined;
  const [latest] = tasksOfDeploy(job, stack.tasks);
  return ['failed', 'rejected'].includes(latest?.Status.State ?? '') ? job.Spec.Name : undefined;
}

/** Reports whether a service is failing. The name may have the stack's prefix or not. */
const isFailing = (name: string | undefined, stack: FailedStack): boolean =>
  stack.failing.some(([fullName]) => fullName === name || fullName === `${stack.name}_${name}`);

/** Reports whether a failing service has not started only because it waits for another failing service. */
function isBlocked(name: string, stack: FailedStack): boolean {
  const service = serviceNamed(name, stack);
  if (service === undefined) return false;
  const newTasks = tasksOfDeploy(service, stack.tasks);

  // The members of a replicated database are updated one at a time, so a member without new tasks is still waiting for its turn.
  const awaitsItsTurn = isMemberSpec(service.Spec) && newTasks.length === 0;
  if (awaitsItsTurn) return hasFailingUpdatedMember(service, stack);

  const needsFailingService = namesNeededBy(service.Spec).some((one) => isFailing(one, stack));
  if (!needsFailingService) return false;
  return newTasks.every(({ NodeID, Status }) => !NodeID || Status.State === 'pending');
}

/** Reports whether the deploy has already given new tasks to a member of the same replicated database, and that member is failing. */
function hasFailingUpdatedMember(member: Service, stack: FailedStack): boolean {
  return stack.services.some(
    (peer) =>
      isFailing(peer.Spec.Name, stack) &&
      quorumOf(peer.Spec) === quorumOf(member.Spec) &&
      tasksOfDeploy(peer, stack.tasks).length > 0,
  );
}

/** Reports whether a dependency of the service is still starting. If it needs that service to become healthy, both wait forever. */
function hasStartingDependency(name: string, stack: FailedStack): boolean {
  const dependencies = startsAfter(serviceNamed(name, stack)?.Spec.Labels ?? {});
  return dependencies.some((dependency) => {
    const id = serviceNamed(`${stack.name}_${dependency}`, stack)?.ID;
    return stack.tasks.some(
      ({ ServiceID, Status }) => ServiceID === id && Status.State === 'starting',
    );
  });
}

/** Returns a service's last log lines, the output of its failed health check, and advice if one of its tasks was unhealthy. */
async function detailLines(
  api: Pick<StackApi, 'host' | 'logs'>,
  name: string,
  stack: FailedStack,
): Promise<readonly string[]> {
  const service = serviceNamed(name, stack);
  if (service === undefined) return [];
  const newTasks = tasksOfDeploy(service, stack.tasks);
  const assignedIds = newTasks.flatMap(({ ID, NodeID }) => (NodeID && ID) || []);
  const [logLines, health] = await Promise.all([
    api.logs(assignedIds.slice(0, shownMax.tasks), excerptLines.read),
    healthLines(api, name, newTasks),
  ]);
  const excerpt = excerptOf(logLines.map(cleaned)).map(indented);
  const wasUnhealthy = newTasks.some(({ Status }) => Status.Reason === 'unhealthy');
  return [
    ...(excerpt.length === 0 ? [] : [`Last log lines of ${name}:`, ...excerpt]),
    ...health,
    ...(wasUnhealthy ? [healthAdvice(name)] : []),
  ];
}

/**
 * Returns the service's tasks that the deploy created, newest first. If some of them have exited, only the exited tasks are returned,
 * because the other tasks are healthy or were created by a rollback.
 */
function tasksOfDeploy(
  { ID, UpdateStatus, JobStatus }: Service,
  all: readonly ApiTask[],
): readonly ApiTask[] {
  const since = Date.parse(UpdateStatus?.StartedAt ?? JobStatus?.LastExecution ?? '') || 0;
  const newTasks = all
    .filter(({ ServiceID, CreatedAt }) => ServiceID === ID && Date.parse(CreatedAt) >= since)
    .sort((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
  const exited = newTasks.filter(({ Status }) =>
    ['failed', 'rejected', 'complete'].includes(Status.State),
  );
  return exited.length > 0 ? exited : newTasks;
}

/** Returns the services that a service waits for: its dependencies, its pre-update job, its owner as a sidecar, and its `volumes_from`. */
const namesNeededBy = ({ Labels, TaskTemplate }: ServiceSpec): readonly (string | undefined)[] => [
  ...startsAfter(Labels),
  jobBefore(Labels),
  ownerNameOf(TaskTemplate),
  ...volumeSourcesIn(TaskTemplate.ContainerSpec?.Labels).map(({ name }) => name),
];

const healthAdvice = (name: string): string =>
  `Tasks of ${name} are replaced when they fail their health check. If it needs more time to start, set a longer healthcheck.start_period.`;

const orderAdvice = (waiting: string): string =>
  `${waiting} starts only when its dependencies are healthy. If one of them needs it to become healthy, remove that one from depends_on.`;

const cleaned = (line: string): string =>
  printableText(withoutEscapes(line).trimEnd().slice(0, shownMax.lineLength));

const indented = (line: string): string => `  ${line}`;

/** Quotes the failed health check of the newest task that was unhealthy, or has not become healthy yet. */
async function healthLines(
  { host }: Pick<StackApi, 'host'>,
  name: string,
  tasks: readonly ApiTask[],
): Promise<readonly string[]> {
  const checks = await Promise.all(
    tasks
      .filter(({ Status }) => Status.Reason === 'unhealthy' || Status.State === 'starting')
      .slice(0, shownMax.tasks)
      .map((task) => failedCheckOf(host, name, task)),
  );
  const check = checks.find((one) => one !== undefined);
  if (check === undefined) return [];
  // the engine reports -1 for a check that timed out or could not start
  const code = check.ExitCode < 0 ? '' : ` with exit code ${check.ExitCode}`;
  const title = `The health check of ${name} failed${code}`;
  const lines = check.Output.split(/[\r\n]+/)
    .map(cleaned)
    .filter(Boolean);
  if (lines.length === 0) return [`${title}, and printed nothing.`];
  return [`${title}:`, ...excerptOf(lines).map(indented)];
}
