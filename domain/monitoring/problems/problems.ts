import { errorText } from '../../common/errors.ts';
import { compareText } from '../../common/ids.ts';
import { isJob } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import { shellWord } from '../../common/shell.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { isJobTemplate } from '../../spec/job-template.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { alertProblems } from './alerts.ts';
import { clusterProblems } from './cluster.ts';
import { consumerProblems } from './consumers.ts';
import { diskProblems } from './disks.ts';
import { dockerSocketNotices } from './docker-socket.ts';
import { domainProblems } from './domains.ts';
import { encryptionProblems } from './encryption.ts';
import { templateProblems } from './job-templates.ts';
import { jobProblems, retriedJobProblems } from './jobs.ts';
import { withMembers } from './members.ts';
import { networkProblems } from './networks.ts';
import { nodeProblems } from './nodes.ts';
import { proxyNotices, recoveryNotices, volumeNotices } from './notices.ts';
import { PlaceSearch } from './place-search.ts';
import { portProblems } from './ports.ts';
import { recoveryProblems } from './recovery.ts';
import { isUndone, releaseProblems } from './releases.ts';
import { replicaProblems } from './replicas.ts';
import { serviceProblems } from './services.ts';
import { type Shortage, shortageProblems } from './shortage.ts';
import { type Found, kindOf, type KnownState, type Problem, problemKinds } from './problem.ts';
import { backupProblems, volumeProblems } from './volumes.ts';

/**
 * Lists the cluster's problems, the most urgent first. Updates that are rolling or wait for their window, drained and paused nodes,
 * services without replicas and old failures are not problems. It costs a pass over all tasks.
 * @param now wall clock, ms
 */
export function problems(state: KnownState, now: number): readonly Problem[] {
  const { view, nextRun } = state;
  const found = [...clusterProblems(state, now)];
  if (view !== undefined) {
    found.push(
      ...nodeProblems(view, now),
      ...replicaProblems(view),
      ...encryptionProblems(view, now),
      ...networkProblems(view),
      ...diskProblems(view),
      ...allServiceProblems(view, now),
      ...releaseProblems(view, now),
      ...volumeProblems(view),
      ...recoveryProblems(view, now),
      ...domainProblems(view, now),
      ...portProblems(view),
      ...consumerProblems(view),
      ...alertProblems(view),
    );
    found.push(
      ...volumeNotices(view, found),
      ...(nextRun ? recoveryNotices(view, now, nextRun) : []),
      ...proxyNotices(view),
    );
  }
  return (view ? withMembers(view, found, now) : found)
    .map((one) => withDefaults(view, one))
    .sort(
      (a, b) =>
        problemKinds.indexOf(a.kind) - problemKinds.indexOf(b.kind) ||
        b.missing - a.missing ||
        // Volume notices keep their own order, in which the count of the omitted ones comes last.
        (a.kind === 'volume-notice' ? 0 : compareText(a.name, b.name)),
    );
}

/** Completes a found problem with the default severity, subjects and next command of its kind. */
export function withDefaults(view: View | undefined, found: Found): Problem {
  const { kind, name, ids = [] } = found;
  const { severity, noun = kind, next } = kindOf(kind);
  return {
    severity,
    subjects: (ids.length > 0 ? ids : [name]).map((id) => `${noun}/${id}`),
    next: next ?? inspectCommand(view, ids[0] ?? ''),
    ids,
    missing: 0,
    ...found,
  };
}

function inspectCommand(view: View | undefined, id: string): string {
  if (view?.node(id)) return `docker node inspect --pretty ${shellWord(hostOfNode(view, id))}`;
  const service = view?.service(id);
  return service
    ? `docker service ps --no-trunc ${shellWord(service.spec.Name)}`
    : 'natswarm doctor';
}

function allServiceProblems(view: View, now: number): readonly Found[] {
  const places = new PlaceSearch(view);
  const shortages: Shortage[] = [];
  const found: Found[] = [];
  for (const service of view.list('service'))
    try {
      found.push(...dockerSocketNotices(view, service));
      if (backupPlanOf(service.spec.TaskTemplate))
        found.push(...backupProblems(view, service, now));
      else if (isJobTemplate(service.spec))
        found.push(...templateProblems(view, service, places, now));
      else if (isJob(service)) found.push(...problemsOfJob(view, service, now));
      else {
        const own = serviceProblems(view, service, places, now);
        found.push(...own.problems);
        if (own.shortage !== undefined) shortages.push(own.shortage);
      }
    } catch (error) {
      // an unreadable record must not hide the other problems
      const common = { name: service.id, what: 'cannot be read', ids: [service.id] };
      const why = `${errorText(error)}. Update the service, or remove it.`;
      found.push({ ...common, kind: 'service-short', why });
    }
  return [...found, ...shortageProblems(shortages)];
}

function problemsOfJob(view: View, job: Service, now: number): readonly Found[] {
  // A one-off job raises no problem, because its caller gets the result.
  if (job.jobDigest !== undefined) return [];
  const retried = retriedJobProblems(view, job, now);
  // After a rollback of its stack, an unscheduled job does not run again, so its failure could never be resolved and is not reported.
  const isRolledBack = scheduleOf(job.spec) === undefined && isUndone(view, job, job.executedAt);
  // A run that keeps failing also delays the following runs, so their missed times are not reported as a second problem.
  const others = (isRolledBack ? [] : jobProblems(view, job, now)).filter(
    ({ kind }) => kind !== 'run-missed' || retried.length === 0,
  );
  return [...retried, ...others];
}
