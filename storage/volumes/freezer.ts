import { once } from 'node:events';
import type { StoredList } from '../../actors/agent/ports/agent.ts';
import { ifAbsent } from '../../engine/docker-errors.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import {
  inspectContainer,
  type InspectedContainer,
  unpauseContainer,
} from '../../engine/engine-containers.ts';
import { exitCodes, startWatchdog } from '../../engine/freeze-watchdog.ts';
import { Queue, within } from '../../lib/async.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { failureOf } from '../../lib/process.ts';
import { type Limit, withPrograms } from './programs.ts';
import { containersUsing, mountsOfStore } from './stores.ts';

/** How long a freeze waits for containers to become healthy, ms. */
const startLimitMs = 300_000;

/**
 * Freezes (`docker pause`) the containers that write to volumes. A node has one freeze at a time, so that none is slowed down by another.
 * A separate watchdog process pauses and unpauses them, so that they resume even if the daemon is killed.
 */
export class Freezer {
  readonly #engine: EngineClient;
  readonly #frozen: StoredList<{ readonly id: string }>;
  readonly #turns = new Queue();

  /** @param frozen the paused containers, persisted so that the list outlives the daemon */
  constructor(engine: EngineClient, frozen: StoredList<{ readonly id: string }>) {
    this.#engine = engine;
    this.#frozen = frozen;
  }

  /** Ends a freeze whose watchdog was killed. */
  async thaw(): Promise<void> {
    const frozen = this.#frozen.read();
    // Failures are ignored, because the engine refuses to unpause a container that is not paused.
    await Promise.allSettled(frozen.map(({ id }) => unpauseContainer(this.#engine, id)));
    if (frozen.length > 0) this.#frozen.write([]);
  }

  /**
   * Runs the work while the volumes' writers (the containers that mount them read-write) are paused. Rejects, in this order of precedence:
   * - with `why` if the watchdog has ended the freeze at the time limit;
   * - if the watchdog has ended in any other way than by being released;
   * - if the work has failed, or a writer could have written before the work had finished.
   */
  async during<T>(
    volumes: readonly string[],
    { ms: limitMs = 0, why }: Limit,
    scope: AbortSignal,
    work: (scope: AbortSignal) => Promise<T>,
  ): Promise<T> {
    await this.#untilStarted(volumes, scope);
    return this.#turns.run(async () => {
      const writers = await this.#writersOf(volumes);
      const ids = writers.flatMap(({ Id, State }) => (State === 'running' ? Id : []));
      this.#frozen.write(ids.map((id) => ({ id })));
      const watchdog = startWatchdog(this.#engine, limitMs, ids);
      const frozenWork = async (workScope: AbortSignal): Promise<T> => {
        // The watchdog writes to its stdout once all containers are paused.
        await within(workScope, Promise.race([once(watchdog.stdout, 'data'), watchdog.ended]));
        const since = Date.now();
        const result = await work(workScope);
        await this.#requireFrozenThroughout(volumes, ids, since);
        return result;
      };
      const [outcome] = await Promise.allSettled([
        withPrograms(scope, frozenWork, { ms: limitMs || undefined, why }),
      ]);
      // Closing its stdin tells the watchdog to unpause the containers. If a signal has killed it, they are unpaused from here.
      watchdog.stdin.end();
      const exit = await watchdog.ended;
      if (exit.signal === null) this.#frozen.write([]);
      else await this.thaw();
      if (exit.code === exitCodes.expired) throw why;
      if (exit.code !== exitCodes.released)
        throw new Error(`the freeze was interrupted: ${failureOf(exit)}`);
      if (outcome.status === 'rejected') throw outcome.reason;
      return outcome.value;
    }, scope);
  }

  /**
   * Waits until no writer's health check is `starting`. A pause would end its start period, and a slow start would then count as a failure.
   */
  async #untilStarted(volumes: readonly string[], scope: AbortSignal): Promise<void> {
    for (const end = systemClock.now() + startLimitMs; ; await pause(systemClock, 500, scope)) {
      scope.throwIfAborted();
      const writers = await this.#writersOf(volumes);
      const starting = writers.find(({ Status }) => Status.includes('health: starting'));
      if (starting === undefined) return;
      if (systemClock.now() > end)
        throw new Error(`container ${starting.Names[0]?.slice(1)} is not healthy yet`);
    }
  }

  async #writersOf(volumes: readonly string[]): ReturnType<typeof containersUsing> {
    return (await containersUsing(this.#engine, ...volumes)).filter((container) =>
      volumes.some((name) => mountsOfStore(container, name).some(({ RW }) => RW)),
    );
  }

  /**
   * Rejects if a writer ran during the freeze. An update or a user may have started or unpaused a container, and the engine unpauses one to
   * stop it.
   */
  async #requireFrozenThroughout(
    volumes: readonly string[],
    frozen: readonly string[],
    since: number,
  ): Promise<void> {
    const writers = (await this.#writersOf(volumes)).map(({ Id }) => Id);
    for (const id of new Set([...frozen, ...writers])) {
      const { Name = `/${id}`, State } =
        (await inspectContainer(this.#engine, id).catch(ifAbsent)) ?? {};
      if (mayHaveWritten(State, since))
        throw new Error(`container ${Name.slice(1)} ran during the freeze`);
    }
  }
}

/** Reports whether a container may have written during a freeze that began at `since`. A removed container has no state. */
function mayHaveWritten(state: InspectedContainer['State'] | undefined, since: number): boolean {
  if (state === undefined) return true;
  if (state.Running && !state.Paused) return true;
  const startedOrExitedAt = Date.parse(state.Running ? state.StartedAt : state.FinishedAt);
  return startedOrExitedAt >= since;
}
