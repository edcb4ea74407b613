import type { Task } from '../../../../../domain/model/objects.ts';
import { OnCall } from '../../../../sim/combination/on-call.ts';
import { type Fate, forever } from '../../orchestration/planners/world.ts';
import { Shop } from '../../releases/world.ts';

/** The stack `shop` on two nodes, with an alert target. */
export class Pager extends Shop {
  readonly #onCall = new OnCall(this.world);
  /** By image, before those of the shop. */
  readonly fates = new Map<string, Fate>();

  constructor() {
    super();
    const usual = this.world.fate;
    this.world.fate = (task: Task) =>
      this.fates.get(task.spec.ContainerSpec.Image) ?? usual(task) ?? forever;
  }

  /** The messages that arrive in this time. */
  async after(minutes: number): Promise<readonly string[]> {
    for (let step = 0; step < minutes * 12; step++) {
      this.step(5_000);
      await this.#onCall.work();
    }
    return this.#onCall.received.splice(0).map((text) => text.replaceAll(/1970\S+ \S+ UTC/g, 'T'));
  }

  async titlesAfter(minutes: number): Promise<readonly string[]> {
    return (await this.after(minutes)).map((text) => text.slice(0, text.indexOf('\n')));
  }

  changeLeader(): void {
    this.#onCall.changeLeader();
  }

  keepTasks(TaskHistoryRetentionLimit: number): void {
    const { id = '', spec } = this.store.cluster() ?? {};
    const fields = { spec: { ...spec, Orchestration: { TaskHistoryRetentionLimit } } };
    this.world.apply([{ op: 'patch', kind: 'cluster', id, fields } as never]);
  }
}
