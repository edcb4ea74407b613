import type { ServiceReason } from '../domain/model/convergence.ts';
import type { ServiceSpec } from '../domain/model/spec.ts';
import { ignoredFields } from '../domain/spec/ignored-fields.ts';
import { serviceType } from '../domain/spec/service.ts';
import { type RequestedSpec, hasRequestedChanges, withPatch } from './requested-spec.ts';
import { isOutage, SwarmError } from './errors.ts';
import { ifFound } from './follow-object.ts';
import { type Outcome, objectActor } from './object-actor.ts';
import { isSettled, isStopped, readService, type ServiceView } from './service-view.ts';
import type { AnySwarm } from './swarm.ts';

/** The commands that `serviceActor` accepts. */
export type ServiceEvent =
  | { readonly type: 'scale'; readonly replicas: number }
  /** Applies a JSON merge patch to the Docker service spec. */
  | { readonly type: 'patch'; readonly patch: object }
  | { readonly type: 'rollback' }
  | { readonly type: 'remove' };

/** The input of `serviceActor`: a connection, and the name of the service to track. */
export interface ServiceInput {
  readonly swarm: AnySwarm;
  readonly name: string;
}
export type ServiceState = 'converging' | 'converged' | 'stopped';

/** The outcome for each status that ends a change. 'rolled-back' is the success of a `rollback` command; see `outcomeOf` for the rest. */
const outcomes: Partial<Record<ServiceReason, Outcome>> = {
  running: 'succeeded',
  exited: 'succeeded',
  completed: 'succeeded',
  scheduled: 'succeeded',
  'rolled-back': 'succeeded',
  paused: 'paused',
  'restart-loop': 'restart-loop',
  failed: 'failed',
  stopped: 'failed',
};

/**
 * Returns the outcome of the latest command, given the service's status. The first matching case applies:
 * - `rolled-back`: a rollback has begun although the command was not `rollback`, and the rollback is not paused;
 * - `lost`: tasks were lost with their nodes and are not replaced, and the service has not failed;
 * - the entry in `outcomes` for the status (`reason`), or `pending` if there is no entry.
 */
function outcomeOf(
  { reason, update, lost }: ServiceView,
  command: ServiceEvent | undefined,
): Outcome {
  // a change has failed as soon as its rollback begins
  const isUndone = update?.startsWith('rollback') && command?.type !== 'rollback';
  if (isUndone && reason !== 'paused') return 'rolled-back';
  if (lost && reason !== 'failed') return 'lost';
  return (reason && outcomes[reason]) ?? 'pending';
}

/** Applies a merge patch to the service. Throws if the patch has unknown fields, although the known fields have then been applied. */
async function patch({ swarm, name }: ServiceInput, changes: object): Promise<void> {
  const response = await swarm.call('service.patch', { id: name, patch: changes });
  // `Ignored` lists the patch's unknown fields. The response to a retried request lacks that list, so the default computes it here.
  const { Ignored = ignoredFields(serviceType, changes) } = response;
  if (Ignored.length === 0) return;
  const text = `the patch has unknown fields: ${Ignored.join(', ')}. Its other fields were applied`;
  throw new SwarmError('InvalidArgument', text);
}

async function specsOf(
  { swarm, name }: ServiceInput,
  signal: AbortSignal,
): Promise<{ readonly Spec: ServiceSpec; readonly PreviousSpec?: ServiceSpec }> {
  return (await swarm.askUntil('service.get', { id: name }, signal)).result as never;
}

/**
 * Executes a command, and returns what the commands so far have requested, for `isIntact` to check later.
 * A `RequestedSpec` is the spec that a rollback has restored, if any (`restored`), plus all later changes as one merge patch (`patch`).
 * @param requested the result of this function for the previous command, if any
 */
async function send(
  input: ServiceInput,
  event: ServiceEvent,
  requested: RequestedSpec | undefined,
  signal: AbortSignal,
): Promise<RequestedSpec> {
  const service = input.swarm.service(input.name);
  switch (event.type) {
    case 'scale':
      await service.scale(event.replicas);
      return withPatch(requested, { Mode: { Replicated: { Replicas: event.replicas } } });
    case 'patch':
      await patch(input, event.patch);
      return withPatch(requested, event.patch);
    case 'rollback': {
      const target = await specsOf(input, signal).then(
        ({ PreviousSpec }) => ({ restored: PreviousSpec }),
        (readError: unknown) => {
          if (isOutage(readError)) throw readError;
          // a client that may not read the spec can still roll it back
          return { readError };
        },
      );
      await service.rollback();
      return { ...target, patch: {} };
    }
    case 'remove':
      await service.remove();
      return { patch: {} };
  }
}

/** Reports whether the service's spec still has all requested changes. False means that someone else has overwritten a change. */
async function isIntact(
  input: ServiceInput,
  requested: RequestedSpec,
  signal: AbortSignal,
): Promise<boolean> {
  const idOf = async (id: string): Promise<string> => {
    const response = await ifFound(input.swarm.askUntil('network.get', { id }, signal));
    return (response?.result as { readonly Id: string } | undefined)?.Id ?? id;
  };
  return hasRequestedChanges((await specsOf(input, signal)).Spec, requested, idOf);
}

/**
 * An xstate actor that tracks a service: `invoke: { src: serviceActor, input: { swarm, name: 'web' } }`. It starts in `unknown`, moves
 * between `converging`, `converged` and `stopped` (update paused), and reaches the final state `gone` when the service is removed. A
 * service also converges after a rejected command or a rollback: `context.outcome` and `succeeded` tell whether a change has succeeded.
 */
export const serviceActor = objectActor<
  ServiceInput,
  ServiceView,
  ServiceState,
  ServiceEvent,
  RequestedSpec
>({
  id: 'service',
  states: ['converging', 'converged', 'stopped'],
  commands: { scale: 'converging', patch: 'converging', rollback: 'converging', remove: undefined },
  read: ({ swarm, name }, signal) => readService(swarm, name, signal),
  send,
  isIntact,
  stateOf: (view) => (isStopped(view) ? 'stopped' : isSettled(view) ? 'converged' : 'converging'),
  outcomeOf,
});
