import { strict as assert } from 'node:assert';
import { isDeepStrictEqual } from 'node:util';
import { lostTaskEvents } from '../../../api/clients/change-event.ts';
import { nodeOutdated } from '../../../domain/orchestration/sessions/outdated-node.ts';
import { floorLevel } from '../../../domain/store/format/levels.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { type Applied, patchNode } from '../../../domain/store/changes.ts';
import { isWanted } from '../../../domain/common/task-state.ts';
import { isUp } from './containers.ts';
import type { Scenario } from './scenario.ts';

/** Brief outages. A container of the node may stop during one only for what a user has asked for. */
export class Outages {
  readonly #scenario: Scenario;
  #victim: string | undefined;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
  }

  /** Resolves with a line for the history. */
  async interrupt(): Promise<string> {
    const scenario = this.#scenario;
    const { world, random, nodeIds } = scenario;
    await scenario.run(random.pick([0, 2_000, 6_000]));
    const id = random.pick(nodeIds);
    if (!isUp(world, id)) return 'no outage';
    const line = `${world.now / 1_000} outage of ${id}`;
    this.#victim = id;
    world.lose(id);
    if (random.chance(0.2)) world.changeLeader();
    await scenario.run(random.pick([0, 2_000, 7_000, 11_000]));
    const { absence } = world.store.node(id) ?? {};
    scenario.bringBack(id);
    // a leader of 0.2 that sees the node return leaves this field behind
    if (random.chance(0.3)) world.apply([patchNode(id, { absence })]);
    await scenario.run(0);
    this.#victim = undefined;
    return line;
  }

  /** A node runs a natswarm below the floor for longer than the stop grace, and is then upgraded. Resolves with a line for the history. */
  async outdate(): Promise<string> {
    const scenario = this.#scenario;
    const { world, random, nodeIds } = scenario;
    const id = random.pick(nodeIds);
    const { description, spec } = world.store.node(id) ?? {};
    if (!isUp(world, id) || !description || spec?.Availability === 'drain') return 'no old node';
    const line = `${world.now / 1_000} old natswarm on ${id}`;
    const old = { ...description, featureLevel: floorLevel - 1 };
    this.#victim = id;
    for (let hellos = 0; hellos < 10; hellos++) {
      world.apply(nodeOutdated(world.store, id, old, world.now));
      if (random.chance(0.1)) world.changeLeader();
      await scenario.run(50_000);
    }
    world.apply([patchNode(id, { description })]);
    scenario.bringBack(id);
    await scenario.run(0);
    this.#victim = undefined;
    return line;
  }

  observe(applied: readonly Applied[]): void {
    const { store } = this.#scenario.world;
    if (this.#victim === undefined) return;
    for (const { data } of lostTaskEvents(applied, store))
      assert(!this.#isProtected(store.task(String(data['id']))), 'a brief outage has lost a task');
    for (const { kind, before, after } of applied)
      if (kind === 'task' && after?.desired === 'shutdown' && isWanted(before?.desired ?? 'remove'))
        assert(
          !this.#isProtected(after) || this.#wasAskedFor(after),
          `a brief outage has stopped task ${after.id} of ${after.serviceName}`,
        );
  }

  #isProtected(task: Task | undefined): boolean {
    const hasDeclined = task?.serviceId === 'web' && this.#scenario.features.grace === '0s';
    return task?.nodeId === this.#victim && task?.status.state === 'running' && !hasDeclined;
  }

  /** An update, a move, a job's next run, deadline or cancellation, a drain, or a task or backup that needs its place. */
  #wasAskedFor({ id, serviceId, nodeId, spec, displaced, run }: Task): boolean {
    const { store } = this.#scenario.world;
    const service = store.service(serviceId);
    return (
      !isDeepStrictEqual(spec, service?.spec.TaskTemplate) ||
      service?.moving?.includes(id) === true ||
      (run !== undefined && run !== service?.specVersion) ||
      service?.jobEnd?.outcome === 'timed-out' ||
      service?.jobEnd?.isCancelled === true ||
      store.node(nodeId)?.spec.Availability === 'drain' ||
      displaced === true
    );
  }
}
