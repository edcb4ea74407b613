/**
 * The lease of a `natswarm run`. The leader counts missed deadlines instead of measuring the client's silence, because no client can renew
 * while the swarm has no leader. However long such a time is, it costs one deadline.
 */
import { limits } from '../../common/limits.ts';
import type { Service } from '../../model/objects.ts';
import type { Attendance } from '../../model/service-copy.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';

/** Returns the lease of a client that was heard just now. */
export const freshAttendance = (now: number, isHeld: boolean): Attendance => ({
  dueAt: now + limits.runDeadlineMs,
  missed: 0,
  isHeld,
});

/** Reports whether a renewal is worth a record in the state log. Clients that wait for the container renew several times per second. */
export const needsRenewal = ({ dueAt, missed }: Attendance, now: number): boolean =>
  missed > 0 || dueAt - now <= limits.runDeadlineMs / 2;

/** Reports whether the service is a copy whose client has missed its last deadline. */
export const isUnattended = ({ attendance }: Service, now: number): boolean =>
  attendance !== undefined &&
  attendance.dueAt <= now &&
  attendance.missed + 1 >= limits.runDeadlinesMissedMax;

/** Counts a missed deadline of a copy's client, and requests a plan for the next deadline. */
export function followAttendance(builder: ServicePlanBuilder): void {
  const { service, now } = builder;
  const { attendance } = service;
  if (attendance === undefined) return;
  const isMissed = attendance.dueAt <= now;
  const dueAt = isMissed ? now + limits.runDeadlineMs : attendance.dueAt;
  if (isMissed)
    builder.patchService({ attendance: { ...attendance, dueAt, missed: attendance.missed + 1 } });
  builder.wake(dueAt);
}
