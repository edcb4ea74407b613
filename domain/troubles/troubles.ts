import { errorText } from '../errors.ts';
import { isJob } from '../model/mode.ts';
import { domainsOf, errorsOf } from '../proxy/status.ts';
import { backupPlanOf } from '../spec/backup-labels.ts';
import type { View } from '../store/view.ts';
import { alertTroubles } from './alerts.ts';
import { clusterTroubles } from './cluster.ts';
import { consumerTroubles } from './consumers.ts';
import { diskTroubles } from './disks.ts';
import { jobTroubles } from './jobs.ts';
import { nodeTroubles } from './nodes.ts';
import { PlaceSearch } from './place-search.ts';
import { portTroubles } from './ports.ts';
import { recoveryTroubles } from './recovery.ts';
import { serviceTroubles } from './services.ts';
import { type Shortage, shortageTroubles } from './shortage.ts';
import { type KnownState, type Trouble, troubleKinds } from './trouble.ts';
import { backupTroubles, volumeTroubles } from './volumes.ts';

/**
 * Lists what is wrong, the most urgent first. Updates that roll or wait for their window, drained and paused nodes, services
 * without replicas and old failures are not. Costs a pass over all tasks.
 * @param now wall clock, ms
 */
export function troubles(state: KnownState, now: number): readonly Trouble[] {
  const { view } = state;
  const found = [...clusterTroubles(state, now)];
  if (view !== undefined)
    found.push(
      ...nodeTroubles(view, now),
      ...diskTroubles(view),
      ...ofServices(view, now),
      ...volumeTroubles(view),
      ...recoveryTroubles(view, now),
      ...domainTroubles(view, now),
      ...portTroubles(view),
      ...consumerTroubles(view),
      ...alertTroubles(view),
    );
  return found.sort(
    (a, b) =>
      troubleKinds.indexOf(a.kind) - troubleKinds.indexOf(b.kind) ||
      b.missing - a.missing ||
      (a.name < b.name ? -1 : 1),
  );
}

const domainTroubles = (view: View, now: number): readonly Trouble[] =>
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

function ofServices(view: View, now: number): readonly Trouble[] {
  const places = new PlaceSearch(view);
  const shortages: Shortage[] = [];
  const found: Trouble[] = [];
  for (const service of view.list('service'))
    try {
      if (backupPlanOf(service.spec.TaskTemplate))
        found.push(...backupTroubles(view, service, now));
      else if (isJob(service)) found.push(...jobTroubles(view, service, now));
      else {
        const own = serviceTroubles(view, service, places, now);
        found.push(...own.troubles);
        if (own.shortage !== undefined) shortages.push(own.shortage);
      }
    } catch (error) {
      // an unreadable record must not hide the other troubles
      const about = { name: service.id, what: 'cannot be read', ids: [service.id], missing: 0 };
      const why = `${errorText(error)}. Update the service, or remove it.`;
      found.push({ ...about, kind: 'service-short', why });
    }
  return [...found, ...shortageTroubles(shortages)];
}
