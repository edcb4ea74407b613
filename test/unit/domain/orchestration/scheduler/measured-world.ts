import { UseWatch } from '../../../../../actors/manager/use-watch.ts';
import type { LogEntry } from '../../../../../bus/log-entry.ts';
import { subjects } from '../../../../../bus/subjects.ts';
import type { UsageReport } from '../../../../../bus/usage.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { MemoryHub } from '../../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { World } from '../planners/world.ts';

const everyMs = 10_000;

/** A cluster whose nodes report their real load to a manager. */
export class MeasuredWorld {
  readonly world: World;
  readonly realUse: UseWatch;
  /** What a node uses besides its tasks, as a share of it; undefined if it is silent. */
  load: (nodeId: string) => number | undefined = () => 0;
  /** What a task uses, as a share of its node. */
  use: (task: Task) => number = () => 0;
  readonly #clock = new VirtualClock();
  readonly #bus;

  constructor(nodes: number) {
    const hub = new MemoryHub(this.#clock);
    this.#bus = hub.connect();
    const world = new World(nodes, {
      node: (id) => this.realUse.node(id),
      task: (id) => this.realUse.task(id),
    });
    this.world = world;
    this.realUse = new UseWatch({
      bus: hub.connect(),
      clock: this.#clock,
      replica: {
        store: world.store,
        watch: (watcher) => {
          world.onApplied = (applied) => watcher(applied, {} as LogEntry);
          return () => undefined;
        },
      },
    });
    this.realUse.start();
  }

  /** Makes a service that is placed by real use. */
  create(name: string, spec: Parameters<World['create']>[1] = {}): void {
    this.world.create(name, { Labels: { 'natswarm.placement': 'use' }, ...spec });
  }

  /** The node's real load: its own and that of its tasks. */
  used(nodeId: string): number {
    const running = this.#running(nodeId);
    return running.reduce((sum, task) => sum + this.use(task), this.load(nodeId) ?? 0);
  }

  /** Lets time pass, in which the nodes report. */
  pass(ms: number): void {
    for (let passed = 0; passed < ms; passed += everyMs) {
      for (const { id } of this.world.store.list('node'))
        if (this.load(id) !== undefined) this.#report(id);
      this.#clock.advance(everyMs);
      this.world.run(everyMs);
    }
  }

  #running(nodeId: string): readonly Task[] {
    const tasks = [...this.world.store.tasksOfNode(nodeId)];
    return tasks.filter(({ status }) => status.state === 'running');
  }

  #report(id: string): void {
    const tasks = this.#running(id).map((task) => {
      const cpus = (this.world.store.node(id)?.description?.resources.nanoCpus ?? 0) / 1e9;
      return { id: task.id, cpu: this.use(task) * cpus, memory: 0 };
    });
    const load = { cpu: Math.min(1, Math.max(0, this.used(id))), memory: 0, disk: 0 };
    this.#bus.publish(subjects.agent(id, 'load'), load);
    this.#bus.publish(subjects.agent(id, 'usage'), { tasks } satisfies UsageReport);
  }
}
