import type { BusMessage, Unsubscribe } from '../../../../bus/ports.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { usageFrom } from '../../../../bus/usage.ts';
import type { SentLoad } from '../../../../domain/interface/commands/service.ts';
import type { Node, Service } from '../../../../domain/model/objects.ts';
import {
  type Demand,
  demandOf,
  loadErrorsMin,
  planLoadError,
  planScale,
  scaleEveryMs,
  sentUsage,
  type TaskUsage,
  withDemand,
} from '../../../../domain/orchestration/planners/autoscale.ts';
import { planSleep, planWake } from '../../../../domain/orchestration/planners/sleep.ts';
import { isAwaited } from '../../../../domain/proxy/backends.ts';
import {
  isAsleep,
  isCounted,
  scaleRuleOf,
  takesPushedMetric,
} from '../../../../domain/spec/labels/scale.ts';
import type { Applied, Change } from '../../../../domain/store/changes.ts';
import type { View } from '../../../../domain/store/view.ts';
import { Admission, type AdmissionPorts } from '../dispatch/admission.ts';
import { ConnectionCounts, type CountedConnections } from './connection-counts.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

export interface AutoscalerPorts extends AdmissionPorts, ReconcilerPorts {
  /** Makes the named reconciler plan at once. */
  readonly wake: (name: string) => void;
}

interface Reported extends TaskUsage {
  readonly at: number;
}

interface History {
  /** The service version that the demands belong to. A user's change begins a new history. */
  readonly specVersion: number;
  /** The replica counts that recent measurements have called for. */
  readonly demands: readonly Demand[];
  /** The latest errors from reading the service's custom metric or its connection counts. A successful reading clears the list. */
  readonly errors?: readonly string[] | undefined;
  /** The last time at which the service may have had connections, ms. */
  readonly usedAt: number;
}

/** Maximum age of a usage report that still counts, ms. */
const reportValidMs = 2.5 * scaleEveryMs;

/**
 * Autoscales services on the load that nodes report. It works in three steps:
 * 1. `#receive` and `takeLoad` store the latest usage reports, connection counts and custom metrics.
 * 2. Every `scaleEveryMs`, `#measure` turns them into a "demand", the replica count that the load calls for, in the service's history.
 * 3. `plan` commits the replica counts that the histories call for.
 *
 * All of this is kept in memory only, so a new leader first has to collect reports.
 */
export class Autoscaler implements ClusterReconciler {
  readonly name = 'autoscaler';
  readonly #ports: AutoscalerPorts;
  readonly #admission: Admission;
  /** The latest usage report of each task, by task ID. */
  readonly #reported = new Map<string, Reported>();
  /** The last custom metric that a bus client has sent for each service. */
  readonly #pushedMetrics = new Map<string, { readonly load: number; readonly at: number }>();
  /** The state of each autoscaled service. */
  readonly #histories = new Map<string, History>();
  readonly #counts: ConnectionCounts;
  /** Services that are scaled to zero and for which a client waits. */
  readonly #awaitedServices = new Set<string>();
  #measuredAt = Number.NEGATIVE_INFINITY;

  constructor(ports: AutoscalerPorts) {
    this.#ports = ports;
    this.#admission = new Admission(ports);
    this.#counts = new ConnectionCounts(ports.view, reportValidMs);
    for (const service of ports.view.list('service')) this.#track(service);
  }

  subscribe(): Unsubscribe {
    return this.#admission.listen('usage', (message) => this.#receive(message));
  }

  /** Stores a custom metric that a bus client has pushed for a service. */
  takeLoad({ id, load }: SentLoad): void {
    if (this.#histories.has(id)) this.#pushedMetrics.set(id, { load, at: this.#ports.now() });
  }

  /** Tracks changed services and forgets deleted objects. Returns true, which triggers a plan, if more services are autoscaled now. */
  readonly observe = (applied: readonly Applied[]): boolean => {
    const before = this.#histories.size;
    for (const { kind, id, after } of applied) {
      if (after === undefined) this.#forgetDeleted(kind, id);
      else if (kind === 'service') this.#track(after);
    }
    return this.#histories.size > before;
  };

  /** Scales services up from zero if a client waits ("wake"), down to zero if they are idle ("sleep"), and otherwise by their load. */
  readonly plan = async (): Promise<PlanOutcome> => {
    const now = this.#ports.now();
    if (now >= this.#measuredAt + scaleEveryMs) this.#measureAll(now);
    const serviceIdsToWake = [...this.#awaitedServices];
    this.#awaitedServices.clear();
    const outcome = await commitPlan(this.#ports, { part: this.name }, (view) => ({
      changes: [
        ...serviceIdsToWake.flatMap((id) => planWake(view, id, now)),
        ...[...this.#histories].flatMap(([id, history]) => planFromHistory(view, id, history, now)),
      ],
    }));
    const wakeAt = this.#measuredAt + scaleEveryMs;
    return { ...outcome, ...(this.#histories.size > 0 && { wakeAt }) };
  };

  /** Begins a new history if an autoscaled service is new or has changed. Forgets a service that is not autoscaled. */
  #track({ id, spec, specVersion }: Service): void {
    if (scaleRuleOf(spec) === undefined) this.#forgetService(id);
    else if (this.#histories.get(id)?.specVersion !== specVersion)
      this.#histories.set(id, { specVersion, demands: [], usedAt: this.#ports.now() });
  }

  #forgetDeleted(kind: Applied['kind'], id: string): void {
    if (kind === 'service') this.#forgetService(id);
    else if (kind === 'task') this.#reported.delete(id);
    else if (kind === 'node') {
      this.#admission.forget(id);
      this.#counts.forgetNode(id);
    }
  }

  #forgetService(id: string): void {
    this.#histories.delete(id);
    this.#pushedMetrics.delete(id);
    this.#counts.forgetService(id);
  }

  #measureAll(now: number): void {
    const { view } = this.#ports;
    this.#measuredAt = now;
    // The networks with a node that does not report. They are computed once, and only if a service scales by connections.
    let silentNetworks: ReadonlyMap<string, Node> | undefined;
    for (const [id, history] of this.#histories) {
      const service = view.service(id);
      if (service === undefined) continue;
      let connections: CountedConnections | undefined;
      if (isCounted(service.spec)) {
        silentNetworks ??= this.#counts.silentNetworks(now);
        connections = this.#counts.of(service, silentNetworks, now);
      }
      this.#histories.set(id, this.#measure(service, history, connections, now));
    }
  }

  /**
   * Returns the service's history with one more measurement. The replica demand is computed from the running tasks' recent reports, a
   * metric that a bus client has pushed, and the connection counts. `connections.silent` names a node whose count is missing.
   */
  #measure(
    service: Service,
    history: History,
    connections: CountedConnections | undefined,
    now: number,
  ): History {
    const { id, spec } = service;
    const rule = scaleRuleOf(spec);
    if (rule === undefined) return history;
    const { demands, errors, usedAt } = history;
    const running = [...this.#ports.view.tasksOfService(id)].filter(
      ({ status }) => status.state === 'running',
    );
    const pushedUsage = takesPushedMetric(spec.Labels)
      ? sentUsage(this.#pushedMetrics.get(id), now)
      : undefined;
    const usages = running.map((task) => {
      const reported = this.#reported.get(task.id);
      const isValid = reported !== undefined && reported.at > now - reportValidMs;
      return isValid ? { ...reported, ...pushedUsage } : pushedUsage;
    });
    const demand = demandOf(rule, usages, now, connections);
    // The service is not idle while a node's count is missing, no task runs yet, or requests may be waiting in the HTTPS proxy.
    const mayBeInUse =
      connections?.silent !== undefined ||
      running.length === 0 ||
      isAwaited(this.#ports.view, service);
    return {
      ...history,
      demands: demand === undefined ? demands : withDemand(demands, demand),
      errors: updatedErrors(errors, usages, connections),
      usedAt: mayBeInUse ? now : Math.max(usedAt, connections?.usedAt ?? 0),
    };
  }

  /** Stores a node's usage report, and wakes services for which a client waits. A node may report only its own tasks and connections. */
  #receive({ subject, body }: BusMessage): void {
    const nodeId = subjects.agentOf(subject);
    const { view, now, wake } = this.#ports;
    const report = usageFrom(body);
    if (report === undefined) return;
    for (const { id, ...used } of report.tasks)
      if (view.task(id)?.nodeId === nodeId) this.#reported.set(id, { ...used, at: now() });
    const serviceIdsToWake = this.#counts.receive(nodeId, report, now()).filter((id) => {
      const service = view.service(id);
      return service !== undefined && isAsleep(service.spec);
    });
    for (const id of serviceIdsToWake) {
      this.#awaitedServices.add(id);
      const history = this.#histories.get(id);
      if (history !== undefined) this.#histories.set(id, { ...history, usedAt: now() });
    }
    if (serviceIdsToWake.length > 0) wake(this.name);
  }
}

/** Returns the changes that scale a service to zero if it is idle, and otherwise by its load, and that record its metric errors. */
function planFromHistory(
  view: View,
  id: string,
  { demands, errors, usedAt }: History,
  now: number,
): readonly Change[] {
  const scaleToZero = planSleep(view, id, usedAt, now);
  const scaling = scaleToZero.length > 0 ? scaleToZero : planScale(view, id, demands, now);
  return [...scaling, ...planLoadError(view, id, errors)];
}

/** Returns a service's recent errors after a measurement. An error is appended, and a successful reading clears the list. */
function updatedErrors(
  errors: History['errors'],
  usages: Parameters<typeof demandOf>[1],
  connections: CountedConnections | undefined,
): History['errors'] {
  const metricError = usages.find((usage) => usage?.loadError !== undefined)?.loadError;
  const silentNode = connections?.silent;
  const error = metricError ?? (silentNode && `node ${silentNode} does not report connections`);
  if (error !== undefined) return [...(errors ?? []), error].slice(-loadErrorsMin);
  const hasMetric = connections !== undefined || usages.some((usage) => usage?.load !== undefined);
  return hasMetric ? [] : errors;
}
