import { strict as assert } from 'node:assert';
import { isSchedulable } from '../../../domain/model/node-state.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { isActive } from '../../../domain/orchestration/planners/update-state.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import { replicas } from '../../unit/domain/orchestration/planners/world.ts';
import { containersOf } from './containers.ts';
import type { Scenario } from './scenario.ts';

/** Each node has 16 GB, and no other service reserves memory. */
const memory = (gigabytes: number) => ({
  Resources: { Reservations: { MemoryBytes: gigabytes * 1e9 } },
});
const usual = { image: 'good:0', task: memory(10) };

/**
 * The pinned service `ledger` needs most of a node, and so does each replica of `backlog`, of which some always wait.
 * None of those may get the ledger's node while the ledger can return to it.
 */
export class FullNodes {
  readonly #scenario: Scenario;
  readonly #random: Random;
  /** The node on which the ledger has last run, until the user gives that place up. */
  #nodeId: string | undefined;

  constructor(scenario: Scenario, seed: number) {
    const { world } = scenario;
    [this.#scenario, this.#random] = [scenario, new Random(seed, 'full nodes')];
    const isMember = this.#random.chance(0.5);
    const Mounts = [{ Type: 'volume', Source: 'ledger', Target: '/data' }] as const;
    world.create('ledger', {
      Labels: { 'natswarm.volumes': 'pinned', ...(isMember && { 'natswarm.quorum': 'ledger' }) },
      task: { ...usual.task, ContainerSpec: { Image: usual.image, Mounts } },
    });
    const priority = this.#random.pick(isMember ? [0, 5] : [-1, 0]);
    world.create('backlog', {
      ...usual,
      ...replicas(0),
      Labels: { 'natswarm.priority': String(priority) },
    });
  }

  observe(applied: readonly Applied[]): void {
    for (const { kind, before, after } of applied) {
      if (kind !== 'task' || after === undefined) continue;
      const { serviceId, nodeId, status } = after;
      if (serviceId === 'ledger' && status.state === 'running' && !before?.runningAt)
        this.#nodeId = nodeId;
      if (serviceId === 'backlog' && before?.nodeId === '' && !this.#mayUseFreed(after))
        assert.notEqual(nodeId, this.#nodeId, "a waiting task has taken the ledger's reservation");
    }
  }

  /** What an update frees may be used by tasks that are created with or after it, and by those of another update, such as a move. */
  #mayUseFreed({ meta, byUpdate }: Task): boolean {
    const { world } = this.#scenario;
    const { spec, changedAt = Infinity } = world.service('ledger');
    const isOfUpdate = byUpdate === true || isActive(world.service('backlog'));
    const { MemoryBytes = 0 } = spec.TaskTemplate.Resources?.Reservations ?? {};
    return MemoryBytes < 10e9 && (isOfUpdate || meta.createdAt >= changedAt);
  }

  async step(history: string[]): Promise<void> {
    const [scenario, random] = [this.#scenario, this.#random];
    const { world, nodeIds } = scenario;
    // the backlog may only return once the ledger has its place
    if (this.#nodeId === undefined) return scenario.run(10_000);
    world.update('backlog', replicas(nodeIds.length + 1));
    // The backlog has to wait before the next step, because tasks that are created with an update may use what it frees.
    await scenario.run(2_000);
    const tryOut = async (patch: object): Promise<void> => {
      world.request('ledger', patch);
      await scenario.run(random.pick([0, 3_000, 30_000]));
      if (random.chance(0.5)) world.changeLeader();
      world.request('ledger', {}, 'previous');
    };
    const steps = {
      deploy: () => world.request('ledger', { ...usual, image: `good:${world.newId()}` }),
      outgrow: () => tryOut({ task: memory(20) }),
      shrinkAndFail: () => tryOut({ image: 'broken:1', task: memory(random.pick([4, 10])) }),
      crash: () => {
        const [task] = containersOf(world, world.service('ledger'));
        if (task) world.report(task, 'failed');
      },
      giveUp: () => this.#giveUp(),
    };
    const [name, step] = random.pick(Object.entries(steps));
    history.push(`ledger: ${name}`);
    await step();
  }

  /** A replica that is scaled away keeps nothing. */
  async #giveUp(): Promise<void> {
    const scenario = this.#scenario;
    const { world } = scenario;
    const node = world.store.node(this.#nodeId ?? '');
    this.#nodeId = undefined;
    world.request('ledger', replicas(0));
    await scenario.run(10_000);
    const isTaken = containersOf(world, world.service('backlog')).some(
      ({ nodeId }) => nodeId === node?.id,
    );
    assert(isTaken || !node || !isSchedulable(node), 'a removed replica has kept its reservation');
    world.update('backlog', replicas(0));
    world.request('ledger', { ...usual, ...replicas(1) });
  }

  /** Once the faults are over, the ledger runs, unless it has lost its node for good. */
  conclude(): void {
    const { world } = this.#scenario;
    if (world.store.node(this.#nodeId ?? '') === undefined) return;
    assert.equal(containersOf(world, world.service('ledger')).length, 1, 'the ledger is stranded');
  }
}
