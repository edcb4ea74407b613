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

/**
 * Returns the service's tasks that the deploy created, newest first. If some of them have exited, only the exited tasks are returned,
 * because the other tasks are healthy or were created by a rollback.
 */
function tasksOfDeploy(
  { ID, UpdateStatus, JobStatus }: Service,
  all: readonly ApiTask[],
): readonly ApiTask[] {
  const since = Date.parse(UpdateStatus?.StartedAt ?? JobStatus?.LastExecution ?? '') || 0;
  const own = all
    .filter(({ ServiceID, CreatedAt }) => ServiceID === ID && Date.parse(CreatedAt) >= since)
    .sort((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
  const ended = own.filter(({ Status }) =>
    ['failed', 'rejected', 'complete'].includes(Status.State),
  );
  return ended.length > 0 ? ended : own;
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

/**
 * Returns the report of a failed deploy. Its parts, in order:
 * - A headline that names the services that caused the failure (`causes`). These are the failing services that are not "blocked". A blocked
 *   service only waits for another failing service. If all failing services are blocked, they all count as causes.
 * - One line with the problem of each failing service, blocked or not.
 * - For the first three causes: the last log lines, the output of a failed health check, and advice if a task was unhealthy.
 * - Advice about `depends_on`, if a blocked service waits for a dependency that is still starting.
 * - The commands that show details of the first cause.
 * @param outcome The end of the headline, such as "cannot be reached".
 * @param services The failing services, each with the text of its problem.
 */
export async function failureReport(
  api: Pick<StackApi, 'host' | 'stack' | 'list' | 'logs'>,
  outcome: string,
  services: readonly NamedProgress[],
): Promise<string> {
  // Errors are ignored here, because the report is needed most when the swarm does not respond.
  const [deployedServices, tasks] = await Promise.all([
    api.list<Service>('services').catch(() => []),
    api.list<ApiTask>('tasks').catch(() => []),
  ]);
  // An entry of `services` may also name a node, a site or the swarm itself. This returns undefined for such an entry.
  const serviceOf = (name: string) => deployedServices.find(({ Spec }) => Spec.Name === name);
  // Accepts a full service name, or a name without the stack's prefix.
  const isFailing = (name: string | undefined): boolean =>
    services.some(([one]) => one === name || one === `${api.stack}_${name}`);
  // Reports whether `peer` is a failing member of the same replicated database (a "quorum") that the deploy has already given new tasks.
  const hasTriedFirst = (peer: Service, { Spec }: Service): boolean =>
    isFailing(peer.Spec.Name) &&
    quorumOf(peer.Spec) === quorumOf(Spec) &&
    tasksOfDeploy(peer, tasks).length > 0;
  // A service is blocked in two cases:
  // - It is a database member without new tasks, and another member that was updated first is failing.
  // - It needs a failing service (`namesNeededBy`), and all of its own new tasks are still unassigned or pending.
  const isBlocked = ([name]: NamedProgress): boolean => {
    const service = serviceOf(name);
    if (service && isMemberSpec(service.Spec) && tasksOfDeploy(service, tasks).length === 0)
      return deployedServices.some((peer) => hasTriedFirst(peer, service));
    if (service === undefined || !namesNeededBy(service.Spec).some(isFailing)) return false;
    return tasksOfDeploy(service, tasks).every(
      ({ NodeID, Status }) => !NodeID || Status.State === 'pending',
    );
  };
  const causes = services.every(isBlocked) ? services : services.filter((one) => !isBlocked(one));
  const names = causes.map(([name]) => name);
  const details = names.slice(0, shownMax.services).map(async (name) => {
    const service = serviceOf(name);
    if (service === undefined) return [];
    const own = tasksOfDeploy(service, tasks);
    const ids = own.flatMap(({ ID, NodeID }) => (NodeID && ID) || []);
    const [lines, health] = await Promise.all([
      api.logs(ids.slice(0, shownMax.tasks), excerptLines.read),
      healthLines(api, name, own),
    ]);
    const excerpt = excerptOf(lines.map(cleaned)).map(indented);
    return [
      ...(excerpt.length === 0 ? [] : [`Last log lines of ${name}:`, ...excerpt]),
      ...health,
      ...(own.some(({ Status }) => Status.Reason === 'unhealthy') ? [healthAdvice(name)] : []),
    ];
  });
  const isStarting = (name: string): boolean =>
    tasks.some(
      ({ ServiceID, Status }) => ServiceID === serviceOf(name)?.ID && Status.State === 'starting',
    );
  // Finds a blocked service whose dependency is still starting. If the dependency needs that service to become healthy, both wait forever.
  const [waiting] =
    services.find(
      (one) =>
        isBlocked(one) &&
        startsAfter(serviceOf(one[0])?.Spec.Labels ?? {}).some((other) =>
          isStarting(`${api.stack}_${other}`),
        ),
    ) ?? [];
  const [first = 'SERVICE'] = names;
  return [
    `${names.join(', ')} ${outcome}:`,
    ...services.map(([name, { text }]) => `  ${namedLine(name, text)}`),
    ...(await Promise.all(details)).flat(),
    ...(waiting ? [orderAdvice(waiting)] : []),
    `Run "docker service logs ${shellWord(first)}" or "docker service ps --no-trunc ${shellWord(first)}" for details.`,
  ].join('\n');
}
