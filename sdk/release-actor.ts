import { outcomes } from '../domain/model/release.ts';
import { ifFound, type Reading } from './follow-object.ts';
import { type Outcome, objectActor } from './object-actor.ts';
import { hasEnded, type ReleaseView } from './release.ts';
import type { AnySwarm } from './swarm.ts';

export interface ReleaseInput {
  readonly swarm: AnySwarm;
  readonly id: string;
}

async function read(
  { swarm, id }: ReleaseInput,
  signal: AbortSignal,
): Promise<Reading<ReleaseView>> {
  const { result, index } = await swarm.askUntil('release.get', { id }, signal);
  const view = result as ReleaseView;
  // its progress has no events
  return { view, index, topic: `id ${id}`, needsPolling: !hasEnded(view) };
}

function outcomeOf(view: ReleaseView): Outcome {
  if (!hasEnded(view)) return 'pending';
  if (view.Outcome === 'succeeded' || view.Outcome === 'recorded') return 'succeeded';
  return view.Outcome === 'rolled-back' ? 'rolled-back' : 'failed';
}

/** Tracks a release, such as one from `stack.deploy({ detach: true })`. Its state is the release's `Outcome`. */
export const releaseActor = objectActor<ReleaseInput, ReleaseView, ReleaseView['Outcome'], never>({
  id: 'release',
  states: outcomes,
  commands: {},
  read: (input, signal) => ifFound(read(input, signal)),
  stateOf: (view) => view.Outcome,
  outcomeOf,
});
