import { convergenceOf, isUpdatePaused, taskCounts } from '../domain/model/convergence.ts';
import type { ApiService } from '../domain/model/docker-api.ts';
import { SwarmError } from './errors.ts';
import { type ChangeEvent, type EventOptions, gap } from './events.ts';
import type { BusAnswer } from './link.ts';

/** A service's status. */
export interface ServiceView {
  /** The number of running tasks or, for a job, completed tasks. */
  readonly running: number;
  readonly desired: number;
  /** The update state, such as `updating`, `paused` or `rollback_started`. Absent if there is no update. */
  readonly update?: string;
  /** Why the service has not converged, including changes that the leader has not started yet. */
  readonly reasons: readonly string[];
}

/** Changes within this time are read together, ms. */
export const settleMs = 100;

/** What it takes to follow an object. */
export interface SwarmReader {
  askUntil(operation: string, body: object, signal?: AbortSignal): Promise<BusAnswer>;
  events(options: EventOptions): AsyncGenerator<ChangeEvent, void>;
}

interface Look {
  readonly view: ServiceView;
  readonly name: string;
  /** The state was at least as new as this record. */
  readonly index: number;
}

/**
 * Undefined if the service does not exist.
 * @param id its name or ID
 */
export async function lookAt(
  swarm: SwarmReader,
  id: string,
  signal?: AbortSignal,
): Promise<Look | undefined> {
  try {
    const { result, index } = await swarm.askUntil('service.get', { id }, signal);
    const shown = result as ApiService;
    return { view: viewOf(shown), name: shown.Spec.Name, index };
  } catch (error) {
    if (error instanceof SwarmError && error.code === 'NotFound') return undefined;
    throw error;
  }
}

/** A gap may concern every service. */
export function isAbout(name: string, { data }: ChangeEvent): boolean {
  const { name: own, service: owner } = data as {
    readonly name?: string;
    readonly service?: { readonly name: string };
  };
  return (owner?.name ?? own ?? name) === name;
}

const viewOf = (service: ApiService): ServiceView => ({
  ...taskCounts(service),
  ...(service.UpdateStatus && { update: service.UpdateStatus.State }),
  reasons: service.Reasons ?? [],
});

/** Whether the service has converged: it matches its spec and no changes are pending. */
export const isSettled = ({ running, desired, update, reasons }: ServiceView): boolean =>
  ['converged', 'rolled back'].includes(
    convergenceOf(update, running === desired && reasons.length === 0),
  );
/** Whether the update is paused. */
export const isStopped = ({ update }: ServiceView): boolean => isUpdatePaused(update);

/** Yields the service's status now and after each change, until the service is removed or the signal aborts. */
export async function* followService(
  swarm: SwarmReader,
  id: string,
  signal?: AbortSignal,
): AsyncGenerator<ServiceView, void> {
  let look = await lookAt(swarm, id, signal);
  if (look === undefined) return;
  yield look.view;
  for await (const event of swarm.events({ after: look.index, ...(signal && { signal }) })) {
    const isNews = event.type === gap || event.index >= look.index;
    if (!isNews || !isAbout(look.name, event)) continue;
    await new Promise((resolve) => setTimeout(resolve, settleMs));
    look = await lookAt(swarm, id, signal);
    if (look === undefined) return;
    yield look.view;
  }
}
