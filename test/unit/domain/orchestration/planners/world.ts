import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';
import { sha256 } from '../../../../../actors/manager/leader/sha256.ts';
import { Allocator } from '../../../../../domain/orchestration/allocator/allocator.ts';
import {
  nodeReady,
  nodesSilent,
} from '../../../../../domain/orchestration/sessions/node-status.ts';
import { taskReports } from '../../../../../domain/orchestration/sessions/reports.ts';
import type { CommandContext } from '../../../../../domain/interface/commands/command.ts';
import { commands } from '../../../../../domain/interface/commands/mod.ts';
import { newestLevel } from '../../../../../domain/store/format/levels.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type {
  Cluster,
  Node,
  NodeDescription,
  Service,
  Task,
  TaskStatus,
} from '../../../../../domain/model/objects.ts';
import type { ServiceSpec, TaskSpec } from '../../../../../domain/model/spec.ts';
import { planEvidence } from '../../../../../domain/orchestration/planners/evidence.ts';
import { withSpec } from '../../../../../domain/orchestration/planners/next-version.ts';
import type { Plan } from '../../../../../domain/orchestration/planners/plan.ts';
import { planNode } from '../../../../../domain/orchestration/planners/plan-node.ts';
import { planService } from '../../../../../domain/orchestration/planners/plan-service.ts';
import {
  soleWritersOn,
  writersProbed,
} from '../../../../../domain/orchestration/planners/sole-writer.ts';
import {
  type RealUse,
  unknownUse,
} from '../../../../../domain/orchestration/scheduler/real-use.ts';
import { Scheduler } from '../../../../../domain/orchestration/scheduler/schedule.ts';
import { clusterDefaults } from '../../../../../domain/spec/cluster.ts';
import { keepsAnonymousAt } from '../../../../../domain/spec/labels/volume.ts';
import type { Applied, Change } from '../../../../../domain/store/changes.ts';
import { isNodeUp } from '../../../../../domain/store/lookups.ts';
import { Store } from '../../../../../domain/store/store.ts';
import { assertSuccession } from '../../../../../domain/store/succession.ts';
import { isTerminal, taskStateRank } from '../../../../../domain/common/task-state.ts';
import {
  mayHaveHostPaths,
  planHostPaths,
  type StorageReports,
} from '../../../../../domain/volumes/discovery/host-paths.ts';
import {
  mayUseVolumes,
  planHomes,
  surveyDue,
  surveyed,
} from '../../../../../domain/volumes/discovery/tracking.ts';
import { isMountedOver } from '../../../../../domain/orchestration/volume-placement/claims.ts';
import { withDataPolicy } from '../../../../../domain/orchestration/volume-placement/kept-paths.ts';

export const seconds = 1e9;

/** What a container does: what it fails at, or how long it runs before it ends with which state. */
export type Fate =
  | { readonly fails: 'preparing' | 'starting' }
  | { readonly runsMs: number; readonly ends: 'complete' | 'failed' };
export const forever: Fate = { runsMs: Number.POSITIVE_INFINITY, ends: 'complete' };

type Result = { readonly id: string; readonly warnings?: readonly string[] };

export type SpecPatch = Partial<Omit<ServiceSpec, 'TaskTemplate'>> & {
  readonly task?: Partial<TaskSpec>;
  readonly image?: string;
};

/** A cluster in one thread with a virtual clock: the store, the leader's plans, and agents that obey at once. */
export class World {
  readonly store = new Store();
  scheduler: Scheduler;
  allocator: Allocator;
  /** As the leader does, a pass is made only when there may be something to do. */
  isAllocationDue = true;
  now = 1_000_000;
  /** How far the agents' clocks are ahead of the leader's. */
  clockOffsetMs = 0;
  /** Of a task when it is assigned. */
  fate: (task: Task) => Fate = () => forever;
  /** A task stays in `preparing` while its node cannot get its image. */
  hasImage: (task: Task) => boolean = () => true;
  /** How long a container takes to become healthy. */
  startMs: (task: Task) => number = () => 0;
  /** The `VOLUME`s of the task's image. */
  imageVolumes: (task: Task) => readonly string[] = () => [];
  /** How long a container takes to stop. */
  stopMs: (task: Task) => number = () => 0;
  /** How many of a plan's changes are written; the leader dies then. */
  cut: (plan: Plan) => number = (plan) => plan.changes.length;
  onPlan: (plan: Plan, serviceId: string, written: number) => void = () => {};
  onApplied: (applied: readonly Applied[]) => void = () => {};
  onReport: (task: Task, state: TaskStatus['state']) => void = () => {};
  onLost: (nodeId: string) => void = () => {};
  /** The volumes that each node has before any task runs, each with whether it is shared. */
  readonly disks = new Map<string, ReadonlyMap<string, boolean>>();
  /** What a task's node reports about a bind mount. Paths below /mnt stand for network storage. */
  storageOf: StorageReports = (_task, path) => (path.startsWith('/mnt/') ? 'other' : 'local');
  /** Whether the leader's probes find that the hosts of silent nodes are dead. Otherwise, a test records their verdicts. */
  findsHostsDead = true;
  #ids = 0;
  #index = 0;
  readonly #stops = new Map<string, number>();

  constructor(nodes = 1, realUse: RealUse = unknownUse) {
    this.scheduler = new Scheduler(this.store, realUse);
    this.allocator = new Allocator(this.store);
    for (let i = 1; i <= nodes; i++) this.addNode(`n${i}`);
  }

  readonly newId = (): string => `t${String(++this.#ids).padStart(6, '0')}`;

  apply(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    const applied = this.store.apply({ index: ++this.#index, at: this.now, changes });
    for (const change of applied) assertSuccession(change);
    this.scheduler.observe(applied);
    if (this.allocator.observe(applied)) this.isAllocationDue = true;
    this.onApplied(applied);
  }

  addNode(id: string, labels: Record<string, string> = {}, hostname = id): void {
    const object: Omit<Node, 'meta'> = {
      id,
      role: 'worker',
      spec: { Labels: labels, Role: 'worker', Availability: 'active' },
      status: { state: 'ready', message: '', addr: '10.0.0.1' },
      description: {
        hostname,
        wireguardKey: Buffer.from(id.padEnd(32)).toString('base64'),
        platform: { os: 'linux', architecture: 'x86_64' },
        resources: { nanoCpus: 8e9, memoryBytes: 16e9 },
        engine: { version: '28.5.2', labels: {}, plugins: [{ type: 'Network', name: 'overlay' }] },
        featureLevel: newestLevel,
      },
    };
    this.apply([{ op: 'put', kind: 'node', object }]);
  }

  node(
    id: string,
    fields: { spec?: Partial<Node['spec']>; state?: Node['status']['state'] },
  ): void {
    const node = this.store.node(id) as Node;
    const spec = { ...node.spec, ...fields.spec };
    const status = { ...node.status, state: fields.state ?? node.status.state };
    this.apply([{ op: 'patch', kind: 'node', id, fields: { spec, status } }]);
    this.apply(planNode(this.store, id, this.ctx()).changes);
  }

  /** The leader has not heard these nodes for three seconds: it declares them down one after the other. */
  lose(...ids: readonly string[]): void {
    for (const id of ids) {
      this.onLost(id);
      this.apply(
        nodesSilent(
          this.store,
          [id],
          this.now,
          (other) => ids.includes(other),
          () => 3_000,
        ),
      );
      this.#planNode(id);
    }
  }

  /** Sets the grace period of the swarm. */
  grace(value: string): void {
    const cluster = this.store.cluster() ?? ({ id: 'c', spec: clusterDefaults } as Cluster);
    const Labels = { ...cluster.spec.Labels, 'natswarm.outage.grace': value };
    this.apply([
      { op: 'put', kind: 'cluster', object: { ...cluster, spec: { ...cluster.spec, Labels } } },
    ]);
  }

  /** The nodes say hello again. */
  back(...ids: readonly string[]): void {
    for (const id of ids) {
      const description = this.store.node(id)?.description as NodeDescription;
      this.apply(nodeReady(this.store, id, description, this.now));
    }
  }

  create(id: string, patch: SpecPatch = {}): void {
    const spec = merge(baseSpec(id), patch);
    this.apply([{ op: 'put', kind: 'service', object: { id, spec, specVersion: 1 } }]);
  }

  /** As the update command does. */
  update(id: string, patch: SpecPatch): void {
    const service = this.service(id);
    this.apply([withSpec(service, merge(service.spec, patch), this.now)]);
  }

  /** Runs a real command. */
  send(name: string, body: object, more: Partial<CommandContext> = {}): Result {
    const ctx = { ...this.ctx(), random: () => 0, nextRun, sha256, ...more } as CommandContext;
    const { changes, result } = commands[name]!.decide(this.store, ctx, body);
    this.apply(changes);
    return result as Result;
  }

  /** Sends `service.update`. */
  request(id: string, patch: SpecPatch, rollback = ''): void {
    const { spec, meta } = this.service(id);
    this.send('service.update', {
      id,
      version: meta.version,
      spec: merge(spec, patch),
      rollback,
    });
  }

  /** A new leader has the store and nothing else. */
  changeLeader(): void {
    this.scheduler = new Scheduler(this.store, unknownUse);
    this.allocator = new Allocator(this.store);
    this.isAllocationDue = true;
  }

  /** As `docker service rollback` does. */
  rollback(id: string): void {
    const { spec, specVersion, previousSpec } = this.service(id);
    if (previousSpec === undefined) throw new Error('no previous spec');
    const fields = {
      spec: previousSpec,
      previousSpec: spec,
      specVersion: specVersion + 1,
      updateStatus: {
        state: 'rollback_started',
        message: 'manually requested rollback',
        startedAt: this.now,
      },
      updateProgress: undefined,
    } as const;
    this.apply([{ op: 'patch', kind: 'service', id, fields }]);
  }

  service(id: string): Service {
    return this.store.service(id) as Service;
  }

  tasks(serviceId: string): Task[] {
    return [...this.store.tasksOfService(serviceId)];
  }

  ctx() {
    return { now: this.now, newId: this.newId };
  }

  /** Plans once and applies it. */
  plan(serviceId: string): Plan {
    const plan = planService(this.store, serviceId, this.ctx());
    if (plan.changes.length > limits.planChangesMax) throw new Error('too large a plan');
    const written = this.cut(plan);
    this.apply(plan.changes.slice(0, written));
    this.onPlan(plan, serviceId, written);
    return plan;
  }

  /** Reports a status as an agent does. */
  report(task: Task, state: TaskStatus['state']): void {
    this.onReport(task, state);
    const at = this.now + this.clockOffsetMs;
    const status = { state, at, message: state, ...this.#containerOf(task, state) };
    const runningAt = task.runningAt ?? (state === 'running' ? this.now : undefined);
    const fields = { status, ...(runningAt !== undefined && { runningAt }) };
    this.apply([{ op: 'patch', kind: 'task', id: task.id, fields }]);
  }

  /** Agents report the volumes that they keep from `starting` on. */
  #containerOf(task: Task, state: TaskStatus['state']): Pick<TaskStatus, 'container'> {
    const paths = this.imageVolumes(task);
    const { container } = task.status;
    if (paths.length === 0) return {};
    if (state !== 'starting') return container ? { container } : {};
    const assigned = withDataPolicy(this.store, task);
    const volumes = paths.filter(
      (path) => keepsAnonymousAt(assigned, path) && !isMountedOver(task.spec, path),
    );
    return { container: { id: task.id, pid: 1, exitCode: 0, ...(volumes[0] && { volumes }) } };
  }

  /** Reports that a running member's health check has begun or ceased to fail, as its agent does. */
  reportHealth({ id, nodeId, status }: Task, isHealthy: boolean): void {
    const { reason: _, ...healthy } = { ...status, at: Math.max(this.now, status.at + 1) };
    const next: TaskStatus = isHealthy ? healthy : { ...healthy, reason: 'unhealthy' };
    this.apply(taskReports(this.store, this.ctx(), nodeId, [{ taskId: id, status: next }]).changes);
  }

  /** Plans, schedules and lets agents work until nothing more happens at this time. Answers when something will. */
  settle(): number {
    for (let round = 0; ; round++) {
      if (round > 200) throw new Error('does not settle');
      const index = this.#index;
      let next = Number.POSITIVE_INFINITY;
      this.#probeWriters();
      const ids = new Set<string>();
      for (const service of this.store.list('service')) ids.add(service.id);
      for (const task of this.store.list('task')) ids.add(task.serviceId);
      for (const id of ids) next = Math.min(next, this.plan(id).wakeAt ?? next);
      for (const { id } of this.store.list('node')) next = Math.min(next, this.#planNode(id));
      next = Math.min(next, this.#planEvidence());
      if (this.isAllocationDue) this.#allocate();
      this.#trackVolumes();
      this.#trackPaths();
      const { changes, wakeAt = next } = this.scheduler.pass(this.store, this.ctx());
      this.apply(changes);
      next = Math.min(next, wakeAt, this.#work());
      if (this.#index === index && next > this.now) return next;
    }
  }

  #probeWriters(): void {
    for (const node of this.findsHostsDead ? this.store.list('node') : []) {
      const silentMs = soleWritersOn(this.store, node).map(({ id }) => [id, Infinity] as const);
      this.apply(writersProbed(this.store, node, new Map(silentMs)));
    }
  }

  #trackVolumes(): void {
    const { store, now } = this;
    const tasks = [...store.list('task')].filter((task) => mayUseVolumes(store, task));
    if (tasks.length === 0) return;
    this.apply(planHomes(store, tasks, now));
    const found = [...store.list('node')].map(
      ({ id }) => [id, isNodeUp(store, id) ? new Map(this.disks.get(id)) : undefined] as const,
    );
    this.apply(surveyed(store, surveyDue(store, tasks), new Map(found), now));
  }

  #trackPaths(): void {
    const services = [...this.store.list('service')].filter(mayHaveHostPaths);
    this.apply(planHostPaths(this.store, services, this.storageOf));
  }

  #allocate(): void {
    const { changes, more } = this.allocator.pass(this.store, this.ctx());
    this.isAllocationDue = more;
    this.apply(changes);
  }

  /** Goes from event to event for `ms`. */
  run(ms: number): void {
    const end = this.now + ms;
    for (;;) {
      const next = this.settle();
      if (next > end) break;
      this.now = next;
    }
    this.now = end;
    this.settle();
  }

  #planNode(id: string): number {
    const plan = planNode(this.store, id, this.ctx());
    this.apply(plan.changes);
    return plan.wakeAt ?? Number.POSITIVE_INFINITY;
  }

  #planEvidence(): number {
    const plan = planEvidence(this.store, this.ctx());
    this.apply(plan.changes);
    return plan.wakeAt ?? Number.POSITIVE_INFINITY;
  }

  /** One step of every agent; answers when the next one is due. */
  #work(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const task of this.store.list('task')) next = Math.min(next, this.#step(task));
    return next;
  }

  #step(task: Task): number {
    const { state } = task.status;
    const never = Number.POSITIVE_INFINITY;
    if (isTerminal(state) || taskStateRank[state] < taskStateRank.assigned) return never;
    if (this.store.node(task.nodeId)?.status.state !== 'ready') return never;
    const fate = this.fate(task);
    if (task.desired === 'shutdown' || task.desired === 'remove') return this.#stop(task);
    if (state === 'preparing' && !this.hasImage(task)) return this.#awaitImage(task);
    const healthyAt = state === 'starting' ? task.meta.updatedAt + this.startMs(task) : 0;
    if (healthyAt > this.now) return healthyAt;
    const next = this.#advance(task, fate);
    if (next === undefined) return 'fails' in fate ? never : this.#live(task, fate);
    if (next === state) return never;
    this.report(task, next);
    return this.now;
  }

  #awaitImage({ id, status }: Task): number {
    if (status.reason === undefined)
      this.apply([
        {
          op: 'patch',
          kind: 'task',
          id,
          fields: { status: { ...status, reason: 'build-missing' } },
        },
      ]);
    return Number.POSITIVE_INFINITY;
  }

  /** The state that follows; undefined when the container runs. */
  #advance({ status: { state }, desired }: Task, fate: Fate): TaskStatus['state'] | undefined {
    const fails = 'fails' in fate ? fate.fails : undefined;
    if (state === 'assigned') return 'preparing';
    if (state === 'preparing') return fails === 'preparing' ? 'rejected' : 'ready';
    if (state === 'ready') return desired === 'ready' ? 'ready' : 'starting';
    if (state === 'starting') return fails === undefined ? 'running' : 'failed';
    return undefined;
  }

  #live(task: Task, fate: Extract<Fate, { runsMs: number }>): number {
    const endsAt = (task.runningAt ?? this.now) + fate.runsMs;
    if (endsAt <= this.now) this.report(task, fate.ends);
    return endsAt;
  }

  #stop(task: Task): number {
    const at = this.#stops.get(task.id) ?? this.now + this.stopMs(task);
    this.#stops.set(task.id, at);
    if (at <= this.now) this.report(task, 'shutdown');
    return at;
  }
}

/** A world whose managers support all features. */
export function clusterOf(nodes: number, Kind = World): World {
  const world = new Kind(nodes);
  const object = {
    id: 'c',
    spec: clusterDefaults,
    featureLevel: newestLevel,
    defaultAddrPool: ['10.0.0.0/8'],
    subnetSize: 24,
    dataPathPort: 4_789,
    encryptsTraffic: true,
  } as unknown as Cluster;
  world.apply([{ op: 'put', kind: 'cluster', object }]);
  return world;
}

export const specOf = (name: string, patch: SpecPatch): ServiceSpec => merge(baseSpec(name), patch);

const baseSpec = (name: string): ServiceSpec => ({
  Name: name,
  Labels: {},
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Image: 'app:1' }, ForceUpdate: 0 },
});

function merge(spec: ServiceSpec, { task, image, ...rest }: SpecPatch): ServiceSpec {
  const ContainerSpec = {
    ...spec.TaskTemplate.ContainerSpec,
    ...task?.ContainerSpec,
    ...(image !== undefined && { Image: image }),
  };
  return { ...spec, ...rest, TaskTemplate: { ...spec.TaskTemplate, ...task, ContainerSpec } };
}

export const replicas = (count: number) => ({ Mode: { Replicated: { Replicas: count } } });

/** `slot state/desired image`, oldest first within a slot. */
export const show = (tasks: readonly Task[]): string[] =>
  tasks
    .map((t) => ({ t, place: t.slot > 0 ? `${t.slot}` : t.nodeId }))
    .sort((a, b) => a.place.localeCompare(b.place))
    .map(({ t, place }) => `${place} ${t.status.state}/${t.desired} ${t.spec.ContainerSpec.Image}`);

/** Numbers from 0 to 1, the same for the same seed (mulberry32). */
export function randomOf(seed: number): () => number {
  let a = seed;
  return () => {
    a = (a + 0x6d2b79f5) | 0;
    let t = Math.imul(a ^ (a >>> 15), 1 | a);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
}
