import type { ServiceReason } from '../domain/model/convergence.ts';
import { isRecord } from '../domain/same-data.ts';
import { SwarmError } from './errors.ts';
import { ifFound } from './follow-object.ts';
import { type Outcome, objectActor } from './object-actor.ts';
import { isSettled, isStopped, readService, type ServiceView } from './service-view.ts';
import type { AnySwarm } from './swarm.ts';

export type ServiceEvent =
  | { readonly type: 'scale'; readonly replicas: number }
  /** Applies a JSON merge patch to the Docker service spec. */
  | { readonly type: 'patch'; readonly patch: object }
  | { readonly type: 'rollback' }
  | { readonly type: 'remove' };

interface Input {
  readonly swarm: AnySwarm;
  readonly name: string;
}
type State = 'converging' | 'converged' | 'stopped';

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

function outcomeOf({ reason, update }: ServiceView, command: ServiceEvent | undefined): Outcome {
  // a change has failed as soon as its rollback begins
  const isUndone = update?.startsWith('rollback') && command?.type !== 'rollback';
  if (isUndone && reason !== 'paused') return 'rolled-back';
  return (reason && outcomes[reason]) ?? 'pending';
}

async function patch({ swarm, name }: Input, changes: object): Promise<void> {
  const { Ignored } = await swarm.call('service.patch', { id: name, patch: changes });
  if (Ignored === undefined) return;
  const text = `the patch has unknown fields: ${Ignored.join(', ')}. Its other fields were applied`;
  throw new SwarmError('InvalidArgument', text);
}

/** The values in `spec` at the paths of the patch, whose names may be in any case. */
function valuesAt(changes: unknown, spec: unknown): unknown {
  if (!isRecord(changes) || !isRecord(spec)) return spec;
  return Object.entries(changes).map(([path, part]) =>
    Object.entries(spec)
      .filter(([key]) => key.toLowerCase() === path.toLowerCase())
      .map(([, value]) => valuesAt(part, value)),
  );
}

const changesOf = (event: ServiceEvent): object =>
  event.type === 'patch' ? event.patch : { [event.type === 'scale' ? 'Mode' : 'TaskTemplate']: 1 };

async function fieldsOf(
  { swarm, name }: Input,
  events: readonly ServiceEvent[],
  signal: AbortSignal,
): Promise<unknown> {
  const answer = await ifFound(swarm.askUntil('service.get', { id: name }, signal));
  const spec = (answer?.result as { readonly Spec: object } | undefined)?.Spec;
  return events.map((event) => valuesAt(changesOf(event), spec));
}

function send(input: Input, event: ServiceEvent): Promise<void> {
  const service = input.swarm.service(input.name);
  switch (event.type) {
    case 'scale':
      return service.scale(event.replicas);
    case 'patch':
      return patch(input, event.patch);
    case 'rollback':
      return service.rollback();
    case 'remove':
      return service.remove();
  }
}

/**
 * An xstate actor that tracks a service: `invoke: { src: serviceActor, input: { swarm, name: 'web' } }`. It starts in `unknown`, moves
 * between `converging`, `converged` and `stopped` (update paused), and reaches the final state `gone` when the service is removed. A
 * service also converges after a rejected command or a rollback: `context.outcome` and `succeeded` tell whether a change has succeeded.
 */
export const serviceActor = objectActor<Input, ServiceView, State, ServiceEvent>({
  id: 'service',
  states: ['converging', 'converged', 'stopped'],
  commands: { scale: 'converging', patch: 'converging', rollback: 'converging', remove: undefined },
  read: ({ swarm, name }, signal) => readService(swarm, name, signal),
  send,
  fieldsOf,
  stateOf: (view) => (isStopped(view) ? 'stopped' : isSettled(view) ? 'converged' : 'converging'),
  outcomeOf,
});
