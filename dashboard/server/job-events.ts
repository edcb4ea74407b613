import type { PastPage } from '../../api/watch/past.ts';
import type { EventData } from '../../domain/interface/events/schemas.ts';
import { jobSuffix } from '../../domain/spec/job-template.ts';

/**
 * Drops the events of dispatched jobs, which would displace all others from the history. Events have no field for the template and
 * outlive their job, so this relies on the job's name and mode. That is good enough for display, but not for permissions.
 */
export const withoutDispatchedJobs = (events: PastPage['events']): PastPage['events'] =>
  events.filter(({ data }) => {
    const { service, name = '', mode, slot, desiredState } = data as EventData;
    // A job's task that has been stopped is recognized by its slot: those of replicated services begin with 1.
    const mayBeJob = mode?.ReplicatedJob !== undefined || desiredState === 'complete' || slot === 0;
    return !(mayBeJob && jobSuffix.test(service?.name ?? name));
  });
