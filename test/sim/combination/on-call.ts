import { strict as assert } from 'node:assert';
import { alertsOf } from '../../../actors/manager/leader/reconcile/alerts.ts';
import type { ClusterReconciler } from '../../../actors/manager/leader/reconcile/reconciler.ts';
import { bodyOf, type Envelope } from '../../../domain/monitoring/alerts/formats.ts';
import { isJob } from '../../../domain/model/mode.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { hostOfNode } from '../../../domain/store/lookups.ts';
import { isTerminal } from '../../../domain/common/task-state.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';
import { containersOf, isUp, lacksContainers } from './containers.ts';

const minute = 60_000;
const saysDown = String.raw`(has \d+/\d+ replicas running|is in a restart loop|is down|needs an upgrade|keeps failing)`;

/** Someone who knows only the messages, and compares them with the containers and servers. */
export class OnCall {
  /** The text of every message. */
  readonly received: string[] = [];
  readonly #world: World;
  readonly #open = new Map<string, string>();
  /** By the name of a service or node: since when it is down, and when it last worked, wholly and in part. */
  readonly #downSince = new Map<string, number>();
  readonly #workedAt = new Map<string, number>();
  readonly #ranAt = new Map<string, number>();
  /** A series of crashes with short pauses. */
  readonly #crashes = new Map<string, { readonly first: number; readonly last: number }>();
  #leader!: ClusterReconciler;
  #leaderSince = 0;
  #plannedAt = 0;
  #violation: string | undefined;

  constructor(world: World) {
    this.#world = world;
    world.send('secret.create', { spec: { Name: 'ops', Data: btoa('https://ntfy.example/ops') } });
    world.send('alert.add', { id: 'ops', secret: 'ops' });
    this.changeLeader();
  }

  changeLeader(): void {
    const world = this.#world;
    this.#leaderSince = world.now;
    this.#leader = alertsOf({
      view: world.store,
      now: () => world.now,
      report: () => undefined,
      mayServe: () => true,
      sendAlert: async (_, message) => this.#receive(message),
      async propose(decide) {
        const { changes, result } = decide(world.store, world.ctx());
        world.apply(changes);
        return { result, index: world.store.index };
      },
    });
  }

  crashed({ serviceName }: Task): void {
    const { now } = this.#world;
    const { first = now, last = now } = this.#crashes.get(serviceName) ?? {};
    // no alert can be sent in time that a scenario skips without the leader's periodic work
    const isNew = now - last > 45_000 || now - this.#plannedAt > minute;
    this.#crashes.set(serviceName, { first: isNew ? now : first, last: now });
  }

  async work(): Promise<void> {
    const world = this.#world;
    const { store, now } = world;
    const down = new Set<string>();
    for (const service of store.list('service')) {
      const isPeriodic = (service.spec.TaskTemplate.RestartPolicy?.Delay ?? 0) >= minute * 1e6;
      if (isJob(service) || (isPeriodic && !this.#crashes.has(service.spec.Name))) continue;
      const { Name } = service.spec;
      if (lacksContainers(world, service)) down.add(Name);
      else this.#workedAt.set(Name, now);
      const containers = containersOf(world, service);
      if (containers.length > 0) this.#ranAt.set(Name, now);
      // only the new tasks of an update have crashed, and it was given up; or the service needs no task now
      const hasLasted = containers.every(({ runningAt = now }) => now - runningAt >= minute);
      const isQuiet = now - (this.#crashes.get(Name)?.last ?? now) > 15_000;
      if (hasLasted && (isQuiet || containers.length === 0) && !down.has(Name))
        this.#crashes.delete(Name);
    }
    for (const { id, spec } of store.list('node'))
      if (isUp(world, id))
        for (const times of [this.#workedAt, this.#ranAt]) times.set(hostOfNode(store, id), now);
      // a drained server may be switched off
      else if (spec.Availability !== 'drain') down.add(id);
    for (const name of this.#downSince.keys()) if (!down.has(name)) this.#downSince.delete(name);
    for (const name of down) this.#downSince.set(name, this.#downSince.get(name) ?? now);
    await this.#leader.plan();
    this.#plannedAt = now;
    if (this.#violation !== undefined) assert.fail(this.#violation);
    if (now - this.#leaderSince < minute) return;
    for (const [name, since] of this.#downSince)
      if (!this.#hasGapMoved(name))
        this.#requireNamed(store.node(name) ? hostOfNode(store, name) : name, since, 'down');
    for (const [name, { first, last }] of this.#crashes)
      if (now - last < 10_000) this.#requireNamed(name, first, 'failing');
  }

  /** One replica has just returned and another has just stopped, which is too recent for an alert. */
  #hasGapMoved(name: string): boolean {
    const world = this.#world;
    const service = world.store.serviceByName(name);
    if (service === undefined) return false;
    const isRecent = (at = 0): boolean => world.now - at < 40_000;
    return (
      containersOf(world, service).some(({ runningAt }) => isRecent(runningAt)) &&
      world
        .tasks(service.id)
        .some(({ status, meta }) => isTerminal(status.state) && isRecent(meta.updatedAt))
    );
  }

  #requireNamed(name: string, since: number, state: string): void {
    if (this.#world.now - since < 5 * minute) return;
    const [alone, grouped] = [
      new RegExp(`\\b${name} ${saysDown}`),
      new RegExp(
        `^\\d+ \\w+ (are down|need an upgrade|have \\d+/\\d+ replicas running)\\n.*\\b${name}\\b`,
      ),
    ];
    const texts = [...this.#open.values()];
    assert(
      texts.some((text) => alone.test(text) || grouped.test(text)),
      `${name} has been ${state} for five minutes, but no open alert says so: ${JSON.stringify(texts)}`,
    );
  }

  #receive(message: Envelope): object {
    for (const alert of message.alerts) {
      const text = bodyOf({ ...message, alerts: [alert] }, Number.POSITIVE_INFINITY);
      this.received.push(text);
      if (/volume (release|prune|adopt|restore)/.test(text))
        this.#violation ??= `"${text}" advises a step that gives data up`;
      if (message.status === 'firing') this.#open.set(alert.id, text);
      else this.#open.delete(alert.id);
      const [, name, what = ''] = new RegExp(`^Resolved: (\\w+) ${saysDown}`).exec(text) ?? [];
      if (name === undefined || what === 'keeps failing') continue;
      const times = [this.#workedAt, ...(what.includes(' 0/') ? [this.#ranAt] : [])];
      // a new fault may come between the decision and the message
      if (times.every((at) => this.#world.now - (at.get(name) ?? 0) > minute))
        this.#violation ??= `"${text}" was sent, but it does not work`;
    }
    return {};
  }
}
