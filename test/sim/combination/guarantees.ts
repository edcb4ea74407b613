import { strict as assert } from 'node:assert';
import type { Service, Task } from '../../../domain/model/objects.ts';
import type { TaskSpec } from '../../../domain/model/spec.ts';
import { replicasOf } from '../../../domain/orchestration/planners/sleep.ts';
import { envSecretsOf } from '../../../domain/spec/env-secrets.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { isTerminal, isWanted } from '../../../domain/common/task-state.ts';
import { tookHealthy } from '../check/rolling.ts';
import { placeOf } from '../check/slots.ts';
import { canaryWaitMs, imageOf, replicasMax, type Scenario, windowPeriodMs } from './scenario.ts';

const secretOf = (spec: TaskSpec): string => spec.ContainerSpec.Secrets?.[0]?.SecretID ?? '';
export const releaseOf = (spec: TaskSpec): string =>
  `${spec.ContainerSpec.Image}+${secretOf(spec)}`;

/** The documented guarantees, checked after every transaction against a model that does not read the updater's own records. */
export class Guarantees {
  readonly #scenario: Scenario;
  /** Releases whose pre-update job has completed, and those that have met all conditions. */
  readonly #migrated = new Set<string>();
  readonly #proven = new Set<string>();
  /** Whether autoscaling has set the size since the last change by a user. */
  #isAutoscaled = false;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
    this.#proven.add(releaseOf(scenario.world.service('web').spec.TaskTemplate));
  }

  check(applied: readonly Applied[]): void {
    const { world } = this.#scenario;
    const service = world.service('web');
    const live = world.tasks('web').filter((task) => !isTerminal(task.status.state));
    for (const { kind, id, before, after } of applied) {
      if (kind === 'service' && id === 'web' && before && after)
        this.#checkChange(before, after, live);
      if (kind !== 'task' || after === undefined) continue;
      if (
        after.serviceId === 'migrate' &&
        after.status.state === 'complete' &&
        before?.status.state !== 'complete'
      )
        this.#migrated.add(releaseOf(service.spec.TaskTemplate));
      if (after.serviceId === 'web' && before === undefined)
        this.#checkNew(service, after, applied);
    }
    this.#checkGates(live);
    for (const { spec } of this.#scenario.features.isRouted ? live : [])
      assert.equal(envSecretsOf(spec.ContainerSpec, {}).get('KEY')?.id, secretOf(spec));
    assert(replicasOf(service) <= replicasMax, 'scaled beyond the maximum');
  }

  #checkGates(live: readonly Task[]): void {
    const { world, features, checkedImages } = this.#scenario;
    const { canaries, hasCheck, hasJob } = features;
    for (const release of new Set(live.map(({ spec }) => releaseOf(spec)))) {
      if (this.#proven.has(release)) continue;
      assert(
        !hasJob || this.#migrated.has(release),
        `${release} runs before its job has completed`,
      );
      const tasks = live.filter(({ spec }) => releaseOf(spec) === release);
      const hasRun = tasks.some(
        ({ runningAt = Infinity }) => runningAt + canaryWaitMs <= world.now,
      );
      const isChecked = tasks.some((task) => checkedImages.has(imageOf(task)));
      if ((canaries === 0 || hasRun) && (!hasCheck || isChecked)) {
        this.#proven.add(release);
        continue;
      }
      const slots = new Set(tasks.filter(({ desired }) => isWanted(desired)).map(placeOf));
      assert(
        slots.size <= Math.max(1, canaries),
        `${release} is in ${slots.size} slots before its gates have passed`,
      );
    }
  }

  #checkNew({ updateStatus, moving }: Service, task: Task, applied: readonly Applied[]): void {
    const { world, features } = this.#scenario;
    assert(world.store.get('secret', secretOf(task.spec)), 'a new task lacks its secret');
    const isClosed = features.hasWindow && world.now % windowPeriodMs >= windowPeriodMs / 2;
    const wasPreempted = world.store.task(task.replaces ?? '')?.displaced === true;
    if (
      isClosed &&
      updateStatus?.state === 'updating' &&
      moving === undefined &&
      task.byUpdate &&
      !wasPreempted
    )
      assert(!tookHealthy(task, world.store, applied, new Set()), 'updated outside the window');
  }

  #checkChange(before: Service, after: Service, live: readonly Task[]): void {
    const { store } = this.#scenario.world;
    const { state = '' } = after.updateStatus ?? {};
    const isNewVersion = after.specVersion !== before.specVersion && after.spec !== before.spec;
    if (isNewVersion && state.startsWith('rollback') && this.#isAutoscaled)
      assert.equal(replicasOf(after), replicasOf(before), 'a rollback has undone autoscaling');
    if (after.spec !== before.spec)
      this.#isAutoscaled = after.scaled !== undefined && !isNewVersion;
    if (!state.endsWith('completed') || before.updateStatus === after.updateStatus) return;
    const release = releaseOf(after.spec.TaskTemplate);
    for (const { spec, desired, slot, nodeId } of live)
      if (isWanted(desired) && (slot > 0 || store.node(nodeId)?.spec.Availability !== 'pause'))
        assert.equal(releaseOf(spec), release, `${state} with a task of another release`);
  }
}
