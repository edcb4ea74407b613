import { errorText } from '../errors.ts';
import { isJob } from '../model/mode.ts';
import { domainsOf, errorsOf } from '../proxy/status.ts';
import { backupPlanOf } from '../spec/backup-labels.ts';
import type { View } from '../store/view.ts';
import { alertProblems } from './alerts.ts';
import { clusterProblems } from './cluster.ts';
import { consumerProblems } from './consumers.ts';
import { diskProblems } from './disks.ts';
import { jobProblems } from './jobs.ts';
import { nodeProblems } from './nodes.ts';
import { PlaceSearch } from './place-search.ts';
import { portProblems } from './ports.ts';
import { recoveryProblems } from './recovery.ts';
import { serviceProblems } from './services.ts';
import { type Shortage, shortageProblems } from './shortage.ts';
import { type KnownState, type Problem, problemKinds } from './problem.ts';
import { backupProblems, volumeProblems } from './volumes.ts';

/**
 * Lists what is wrong, the most urgent first. Updates that roll or wait for their window, drained and paused nodes, services
 * without replicas and old failures are not. Costs a pass over all tasks.
 * @param now wall clock, ms
 */
export function problems(state: KnownState, now: number): readonly Problem[] {
  const { view } = state;
  const found = [...clusterProblems(state, now)];
  if (view !== undefined)
    found.push(
      ...nodeProblems(view, now),
      ...diskProblems(view),
      ...ofServices(view, now),
      ...volumeProblems(view),
      ...recoveryProblems(view, now),
      ...domainProblems(view, now),
      ...portProblems(view),
      ...consumerProblems(view),
      ...alertProblems(view),
    );
  return found.sort(
    (a, b) =>
      problemKinds.indexOf(a.kind) - problemKinds.indexOf(b.kind) ||
      b.missing - a.missing ||
      (a.name < b.name ? -1 : 1),
  );
}

const domainProblems = (view: View, now: number): readonly Problem[] =>
  domainsOf(view, now).flatMap((domain) =>
    domain.Error
      ? {
          kind: 'domain-failing',
          name: domain.ID,
          what: 'has a problem',
          why: `Cause: ${errorsOf(domain).join('. Also: ')}.`,
          ids: [],
          serviceIds: (domain.Routes ?? []).flatMap(
            ({ Service }) => view.serviceByName(Service)?.id ?? [],
          ),
          missing: 0,
        }
      : [],
  );

function ofServices(view: View, now: number): readonly Problem[] {
  const places = new PlaceSearch(view);
  const shortages: Shortage[] = [];
  const found: Problem[] = [];
  for (const service of view.list('service'))
    try {
      if (backupPlanOf(service.spec.TaskTemplate))
        found.push(...backupProblems(view, service, now));
      else if (isJob(service)) found.push(...jobProblems(view, service, now));
      else {
        const own = serviceProblems(view, service, places, now);
        found.push(...own.problems);
        if (own.shortage !== undefined) shortages.push(own.shortage);
      }
    } catch (error) {
      // an unreadable record must not hide the other problems
      const about = { name: service.id, what: 'cannot be read', ids: [service.id], missing: 0 };
      const why = `${errorText(error)}. Update the service, or remove it.`;
      found.push({ ...about, kind: 'service-short', why });
    }
  return [...found, ...shortageProblems(shortages)];
}
