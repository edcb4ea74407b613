import { expect, test } from '@jest/globals';
import { errorText, Fault } from '../../domain/errors.ts';
import { replicasOf } from '../../domain/orchestrate/sleep.ts';
import { range, sample } from '../support/tier.ts';
import { replicas, show } from '../unit/domain/orchestrate/world.ts';
import { Guarantees } from './combination/guarantees.ts';
import { imageOf, nodeIds, Scenario } from './combination/scenario.ts';
import { steps } from './combination/steps.ts';

const names = Object.keys(steps) as (keyof typeof steps)[];

function disturb(scenario: Scenario, history: string[]): void {
  const { random, world } = scenario;
  // a subset for each seed, so that no operation hides what another would show
  const chosen = ['release' as const, ...names.filter(() => random.chance(0.6))];
  for (const _ of range(0, 40)) {
    const name = random.pick(chosen);
    history.push(`${world.now / 1_000} ${name}`);
    try {
      steps[name](scenario);
    } catch (error) {
      if (!(error instanceof Fault && error.code === 'FailedPrecondition')) throw error;
    }
    if (random.chance(0.9)) scenario.run(random.pick([0, 3_000, 12_000, 30_000, 90_000]));
  }
}

/** Whatever has happened, a good release reaches every slot once the faults are over. */
function recover(scenario: Scenario): void {
  const { world, features } = scenario;
  steps.restoreNodes(scenario);
  world.update('urgent', replicas(0));
  world.update('migrate', { image: 'finishing:2' });
  world.request('web', { image: 'good:last', ...(!features.isGlobal && replicas(3)) });
  const state = () => world.service('web').updateStatus?.state;
  for (const round of range(0, 60)) if (round === 0 || state() === 'updating') scenario.run(60_000);
  expect(state() ?? 'completed').toBe('completed');
  world.run(3_600_000);
  const count = features.isGlobal ? nodeIds.length : replicasOf(world.service('web'));
  const running = world.tasks('web').filter(({ status }) => status.state === 'running');
  expect(running.map(imageOf)).toEqual(Array(count).fill('good:last'));
}

test.each(sample(range(1, 501), 25))('features and faults in combination, seed %i', (seed) => {
  const scenario = new Scenario(seed);
  const { world, features } = scenario;
  const guarantees = new Guarantees(scenario);
  world.onApplied = (applied) => guarantees.check(applied);
  const history: string[] = [];
  try {
    disturb(scenario, history);
    recover(scenario);
  } catch (error) {
    const { updateStatus, updateProgress, spec } = world.service('web');
    const state = JSON.stringify({
      now: world.now,
      ...features,
      ...spec.UpdateConfig,
      updateStatus,
      updateProgress,
    });
    const tasks = show(world.tasks('web').filter(({ desired }) => desired !== 'shutdown'));
    throw new Error([errorText(error), state, history.join(', '), tasks.join(', ')].join('\n'), {
      cause: error,
    });
  }
});
