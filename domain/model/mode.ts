import type { JobEnd } from './job-end.ts';
import type { Service } from './objects.ts';
import type { ServiceSpec } from './spec.ts';

interface Moded {
  readonly spec: Pick<ServiceSpec, 'Mode'>;
}

/** The service has one task on each node, not a number of replicas. */
export const isGlobal = ({ spec: { Mode } }: Moded): boolean =>
  Mode.Global !== undefined || Mode.GlobalJob !== undefined;

/** The service's tasks run until they are complete. */
export const isJob = ({ spec: { Mode } }: Moded): boolean =>
  Mode.ReplicatedJob !== undefined || Mode.GlobalJob !== undefined;

/** The present run of a job: the service's version with which it began, or 0 before the first run. */
export const jobRunOf = ({
  specVersion,
  runVersion = specVersion,
}: {
  readonly specVersion: number;
  readonly runVersion?: number;
}): number => runVersion;

/** The recorded end of a job's present run. */
export const jobEndOf = (job: Service): JobEnd | undefined =>
  job.jobEnd?.run === jobRunOf(job) ? job.jobEnd : undefined;

/** The same, as the API shows it. */
export function jobResultView(job: Service) {
  const end = jobEndOf(job);
  const exit = end?.exitCode !== undefined && { ExitCode: end.exitCode };
  const cancelled = end?.isCancelled && { Cancelled: true };
  return {
    ...(end && { Result: { Outcome: end.outcome, Cause: end.cause, ...exit, ...cancelled } }),
  };
}

/** Returns the most replicas that the service is known to have had. Earlier releases did not record scale downs. */
export const peakReplicasOf = (service: Service | undefined): number =>
  Math.max(
    service?.peakReplicas ?? 0,
    ...[service?.spec, service?.previousSpec].map((spec) => spec?.Mode.Replicated?.Replicas ?? 0),
  );

/** Returns the field that remembers the peak, if the service is about to have fewer replicas. */
export function peakFields(service: Service, replicas = 0): Pick<Service, 'peakReplicas'> {
  const peakReplicas = peakReplicasOf(service);
  return replicas < peakReplicas ? { peakReplicas } : {};
}
