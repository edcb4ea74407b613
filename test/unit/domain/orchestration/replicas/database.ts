import { services } from '../../../../../actors/manager/leader/reconcile/services.ts';
import { planStack } from '../../../../../domain/interface/commands/releases/plan-stack.ts';
import type { Service, Task } from '../../../../../domain/model/objects.ts';
import type { Release } from '../../../../../domain/model/release.ts';
import type { Plan } from '../../../../../domain/orchestration/planners/plan.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import { checkQuorum } from '../../../../sim/check/quorum.ts';
import { range } from '../../../../support/tier.ts';
import { clusterOf, type Fate, forever, seconds, World } from '../planners/world.ts';
import { advanceFetches } from '../../releases/fetches.ts';

export interface Version {
  readonly image?: string;
  readonly labels?: Readonly<Record<string, string | undefined>>;
  readonly update?: object;
  readonly container?: object;
  readonly task?: object;
}

/** `services`: db1, db2 … with one replica each. `slots`: one service with a volume for each slot. */
export type Shape = 'services' | 'slots';

/** Returns the services of the stack `db`, as `release.submit` takes them. */
export function memberSpecs(shape: Shape, size: number, version: Version = {}) {
  const { image: Image = 'good:1', labels, update, container, task } = version;
  const given = { 'natswarm.quorum': 'db', 'natswarm.volumes': 'pinned', ...labels };
  const Labels = Object.fromEntries(Object.entries(given).filter(([, value]) => value));
  const config = { Parallelism: 1, Monitor: 10 * seconds, ...update };
  return (shape === 'slots' ? ['{{.Task.Slot}}'] : range(1, size + 1)).map((n) => ({
    spec: {
      Name: shape === 'slots' ? 'db_db' : `db_db${n}`,
      Labels,
      Mode: { Replicated: { Replicas: shape === 'slots' ? size : 1 } },
      UpdateConfig: config,
      RollbackConfig: { ...config, FailureAction: 'pause' },
      TaskTemplate: {
        ContainerSpec: {
          Image,
          Mounts: [{ Type: 'volume', Source: `db-${n}`, Target: '/data' }],
          Healthcheck: { Test: ['CMD', 'ping'] },
          ...container,
        },
        ...task,
      },
    },
  }));
}

/** Plans a service only when the leader would, so that a missing wake-up leaves it stuck. */
class WakingWorld extends World {
  #plans: Map<string, Plan> | undefined;

  override apply(changes: readonly Change[]): void {
    const { onApplied } = this;
    this.onApplied = (applied) => {
      for (const id of services.keys(applied, this.store)) this.#forget(id);
      onApplied(applied);
    };
    super.apply(changes);
    this.onApplied = onApplied;
  }

  #forget(id: string): void {
    this.#plans?.delete(id);
  }

  override plan(id: string): Plan {
    const known = this.#plans?.get(id);
    if (known && (known.wakeAt ?? Infinity) > this.now) return known;
    const plan = super.plan(id);
    if (plan.changes.length === 0) (this.#plans ??= new Map()).set(id, plan);
    return plan;
  }
}

const fates: Readonly<Record<string, Fate>> = {
  broken: { fails: 'starting' },
  crashing: { runsMs: 4_000, ends: 'failed' },
  'natswarm.invalid/backup': { runsMs: 20_000, ends: 'complete' },
};
export const imageOf = ({ spec }: Task): string => spec.ContainerSpec.Image;

/** The stack `db`. Containers take 3 s to become healthy, and those of the image `stuck` never do. Each transaction must obey the rule. */
export class Database {
  readonly world: World;
  /** Each start of a member's container, as the second since the last deploy, and its image. */
  starts: (readonly [number, string])[] = [];
  readonly #shape: Shape;
  readonly #size: number;
  #deployedAt = 0;

  constructor(shape: Shape, first: Version = {}, { size = 3, nodes = 3 } = {}) {
    [this.#shape, this.#size] = [shape, size];
    const world = clusterOf(0, WakingWorld);
    this.world = world;
    for (const n of range(1, nodes + 1)) world.addNode(`n${n}`);
    world.fate = (task) => fates[imageOf(task).replace(/:.*/, '')] ?? forever;
    world.startMs = (task) => (imageOf(task).startsWith('stuck') ? Infinity : 3_000);
    world.onApplied = (applied) => checkQuorum(world.store, applied);
    world.onReport = (task, state) => {
      if (state === 'starting' && task.run === undefined)
        this.starts.push([(world.now - this.#deployedAt) / 1_000, imageOf(task)]);
    };
    this.deploy(first);
    this.run(30_000);
  }

  submit(version: Version, flags: object = {}) {
    const all = memberSpecs(this.#shape, this.#size, version);
    [this.starts, this.#deployedAt] = [[], this.world.now];
    const request = { id: 'db', services: all, timeoutMs: 60_000, replace: true, ...flags };
    const result = this.world.send('release.submit', request);
    advanceFetches(this.world);
    return result;
  }

  deploy(version: Version, flags: object = {}): Release {
    return this.finish(this.submit(version, flags).id);
  }

  finish(id: string): Release {
    const release = (): Release => this.world.store.get('release', id) as Release;
    for (let s = 0; s < 2_000 && release().endedAt === undefined; s++) this.run(1_000);
    return release();
  }

  run(ms: number): void {
    for (let left = ms; left > 0; left -= 1_000) {
      this.world.run(1_000);
      advanceFetches(this.world);
      this.world.apply(planStack(this.world.store, 'db', this.world.ctx()).changes);
    }
  }

  service(n: number): Service {
    const name = this.#shape === 'slots' ? 'db_db' : `db_db${n}`;
    return this.world.store.serviceByName(name) as Service;
  }

  nameOf(n: number): string {
    return this.#shape === 'slots' ? `db_db.${n}` : `db_db${n}`;
  }

  /** The newest task of member `n`. */
  task(n: number): Task {
    const slot = this.#shape === 'slots' ? n : 1;
    return this.world.tasks(this.service(n).id).findLast((one) => one.slot === slot) as Task;
  }

  get tasks(): readonly Task[] {
    return range(1, this.#size + 1).map((n) => this.task(n));
  }

  /** Each member's image, or `-` if it does not run. */
  get running(): string {
    const runs = ({ status, nodeId }: Task): boolean =>
      status.state === 'running' && this.world.store.node(nodeId)?.status.state === 'ready';
    return this.tasks.map((task) => (runs(task) ? imageOf(task) : '-')).join(' ');
  }

  /** Cuts the power of a member's node, and waits until its grace period has ended. Returns the node. */
  lose(n: number): string {
    const { nodeId } = this.task(n);
    this.world.lose(nodeId);
    this.run(40_000);
    return nodeId;
  }
}
