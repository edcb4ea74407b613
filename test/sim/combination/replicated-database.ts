import { strict as assert } from 'node:assert';
import { memberNodesUnheard } from '../../../domain/orchestration/sessions/unheard-nodes.ts';
import { planStack } from '../../../domain/interface/commands/releases/plan-stack.ts';
import { type Service, type Task, taskName } from '../../../domain/model/objects.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import {
  memberSpecs,
  type Shape,
  type Version,
} from '../../unit/domain/orchestration/replicas/database.ts';
import { advanceFetches } from '../../unit/domain/releases/fetches.ts';
import { checkQuorum } from '../check/quorum.ts';
import { containersOf, isUp } from './containers.ts';
import { reboot } from './reboot.ts';
import { imageOf, type Scenario } from './scenario.ts';
import { volumeCommands } from './volume-steps.ts';

/** A stack with two, three or five members. It begins without the label, which a deploy that fails then adds. */
export class ReplicatedDatabase {
  readonly #scenario: Scenario;
  readonly #random: Random;
  readonly #shape: Shape;
  readonly #size: number;
  readonly #update: object;
  #hasLabel = false;
  #lastVersion: Version = {};
  /** The server that has lost power together with the leader, while the state still shows it as ready. */
  #darkNodeId: string | undefined;
  /** When the health check of each unhealthy task began to fail. */
  readonly #unhealthySince = new Map<string, number>();

  constructor(scenario: Scenario, seed: number) {
    const random = new Random(seed, 'replicated database');
    [this.#scenario, this.#random] = [scenario, random];
    this.#shape = random.pick(['services', 'slots'] as const);
    this.#size = [2, 3, 5][Math.floor(seed / 16) % 3] ?? 3;
    this.#update = {
      Parallelism: random.pick([0, 1]),
      Order: random.pick(['start-first', 'stop-first']),
      FailureAction: random.pick(['pause', 'continue', 'rollback']),
    };
    const { world } = scenario;
    world.startMs = ({ serviceName }) => (serviceName.startsWith('db') ? 4_000 : 0);
    scenario.chores.push(() => {
      this.#endGracePeriods();
      advanceFetches(world);
      world.apply(planStack(world.store, 'db', world.ctx()).changes);
    });
    this.#deploy({ image: 'good:0', labels: { 'natswarm.quorum': undefined } });
  }

  get #services(): readonly Service[] {
    const { store } = this.#scenario.world;
    return [...store.list('service')].filter(({ spec }) => spec.Name.startsWith('db_'));
  }

  #deploy(version: Version, flags: object = {}): void {
    this.#lastVersion = { image: version.image ?? '' };
    const task = { Resources: { Reservations: { NanoCPUs: 1e8 } } };
    const services = memberSpecs(this.#shape, this.#size, {
      update: this.#update,
      task,
      ...version,
    });
    const request = { id: 'db', services, timeoutMs: 60_000, replace: true, ...flags };
    this.#scenario.world.send('release.submit', request);
    advanceFetches(this.#scenario.world);
  }

  observe(applied: readonly Applied[]): void {
    checkQuorum(this.#scenario.world.store, applied);
    const unlabelled = this.#services.find(({ spec }) => !spec.Labels['natswarm.quorum']);
    assert(!this.#hasLabel || !unlabelled, `${unlabelled?.spec.Name} has lost its label`);
    for (const { kind, before, after } of this.#hasLabel ? applied : []) {
      if (kind !== 'task' || !after?.serviceName.startsWith('db_')) continue;
      if (before === undefined) this.#checkRestart(after);
      else this.#checkStop(before, after);
    }
  }

  get #containers(): readonly Task[] {
    return this.#services.flatMap((service) => containersOf(this.#scenario.world, service));
  }

  /** A member that had a good version, and has not failed three times, never gets one that is failing on another member. */
  #checkRestart(task: Task): void {
    const { world } = this.#scenario;
    const last = world.store.task(task.replaces ?? '');
    if (last?.runningAt === undefined || !imageOf(task).startsWith('broken')) return;
    if (!imageOf(last).startsWith('good') || (last.exits?.length ?? 0) >= 2) return;
    const failing = this.#services
      .filter(({ spec }) => spec.TaskTemplate.ContainerSpec.Image === imageOf(task))
      .flatMap(({ id }) => world.tasks(id))
      .find((one) => one.desired !== 'shutdown' && imageOf(one) === imageOf(task) && one.restarts);
    assert(
      failing === undefined || failing.id === task.id,
      `${taskName(task)} takes ${imageOf(task)}, which fails on another member`,
    );
  }

  /** No update stops a member while another one is on the server that has failed with the leader. */
  #checkStop(before: Task, after: Task): void {
    const { store } = this.#scenario.world;
    // a backup displaces its member, and by design never waits for a dead node
    const isStopped =
      before.desired === 'running' && after.desired === 'shutdown' && !before.displaced;
    if (!isStopped || after.status.state !== 'running' || after.nodeId === this.#darkNodeId) return;
    const node = store.node(after.nodeId);
    if (node?.status.state !== 'ready' || node.spec.Availability === 'drain') return;
    assert(
      !this.#containers.some(
        ({ nodeId, desired }) => nodeId === this.#darkNodeId && desired === 'running',
      ),
      `${taskName(after)} was stopped before ${this.#darkNodeId} had reported to the new leader`,
    );
  }

  /** The checks of one member or of all fail. Agents stop those that have not recovered after five minutes. */
  #failChecks(): void {
    const { world } = this.#scenario;
    const count = this.#random.pick([1, this.#size]);
    for (const task of this.#containers.slice(0, count)) {
      if (!this.#unhealthySince.has(task.id)) this.#unhealthySince.set(task.id, world.now);
      world.reportHealth(task, false);
    }
  }

  #passChecks(): void {
    for (const task of this.#containers)
      if (this.#unhealthySince.delete(task.id)) this.#scenario.world.reportHealth(task, true);
  }

  #endGracePeriods(): void {
    const { world } = this.#scenario;
    for (const task of this.#containers)
      if (world.now - (this.#unhealthySince.get(task.id) ?? world.now) >= 300_000)
        world.report(task, 'failed');
  }

  /** The leader's server loses power just after a deploy. The next leader hears the other nodes, and declares it down after a while. */
  async #loseLeader(): Promise<void> {
    const { world, nodeIds, onCall } = this.#scenario;
    const nodeId = this.#containers.at(-1)?.nodeId;
    if (nodeId === undefined) return;
    this.#deploy({ image: `good:${world.newId()}` });
    this.#darkNodeId = nodeId;
    world.changeLeader();
    world.apply(memberNodesUnheard(world.store));
    world.back(...nodeIds.filter((id) => id !== nodeId && isUp(world, id)));
    // unobserved, an outage that ends in this time would count as one with the next
    for (let seconds = 0; seconds < 15; seconds += 5) {
      world.run(5_000);
      await onCall.work();
    }
    world.lose(nodeId);
    this.#darkNodeId = undefined;
  }

  async step(history: string[]): Promise<void> {
    const [scenario, random] = [this.#scenario, this.#random];
    const { world, nodeIds } = scenario;
    if (!this.#hasLabel) {
      await scenario.run(30_000);
      this.#deploy({ image: 'broken:1' }, { rollbackOnFailure: true });
      this.#hasLabel = true;
      return;
    }
    const volume = `db-${random.int(1, this.#size)}`;
    const steps = {
      deploy: () => {
        const image = `${random.weighted({ good: 4, broken: 1, late: 1 })}:${world.newId()}`;
        this.#deploy({ image }, { rollbackOnFailure: random.chance(0.5) });
      },
      repeatDeploy: () => this.#deploy(this.#lastVersion),
      rollBack: () => {
        world.send('release.rollback', { id: 'db', timeoutMs: 60_000 });
        advanceFetches(world);
      },
      rollBackService: () => world.request(random.pick(this.#services).id, {}, 'previous'),
      crash: () => {
        const [task] = containersOf(world, random.pick(this.#services));
        if (task) world.report(task, 'failed');
      },
      backUp: () => {
        const method = random.pick(['pause', 'stop']);
        for (let n = 1; n <= this.#size; n++)
          world.send('home.backup', { id: `db-${n}`, secret: 'restic', method });
      },
      move: () => volumeCommands.move(scenario, volume, random.pick(nodeIds)),
      reboot: () => reboot(scenario, random.pick(nodeIds)),
      changeLeader: () => world.changeLeader(),
      loseLeader: () => this.#loseLeader(),
      failChecks: () => this.#failChecks(),
      passChecks: () => this.#passChecks(),
      repairNodes: () => scenario.repairNodes(),
    };
    const [name, step] = random.pick(Object.entries(steps));
    history.push(`database: ${name}`);
    await step();
  }

  /** Once the faults are over, a good version reaches every member. */
  async conclude(): Promise<void> {
    const { onCall } = this.#scenario;
    // An hour has passed unobserved. Without this look, an outage before it and the update below would count as one.
    await onCall.work();
    this.#passChecks();
    this.#deploy({ image: 'good:last' });
    await this.#scenario.run(600_000);
    const images = this.#containers.map(imageOf);
    assert.deepEqual(images, Array(this.#size).fill('good:last'));
  }
}
