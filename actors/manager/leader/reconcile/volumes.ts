import { statusReplyFrom } from '../../../../bus/protocol.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { faultOf } from '../../../../bus/wire-fault.ts';
import { volumeSecrets } from '../../../../domain/orchestration/sessions/node-volume.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { ClusterVolume } from '../../../../domain/model/volume.ts';
import { planVolume } from '../../../../domain/orchestration/planners/plan-volume.ts';
import {
  isDue,
  isSameStep,
  nodeOfStep,
  type StepResult,
  stepDone,
  stepFailed,
  stepsToBegin,
  type VolumeStep,
} from '../../../../domain/orchestration/planners/volume-steps.ts';
import { driverErrorText } from '../../../../domain/monitoring/redaction/errors.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { backoffMs, KeyedQueue, within } from '../../../../lib/async.ts';
import { timeoutOn } from '../../../../lib/clock.ts';
import { background } from '../../../../lib/report.ts';
import type { VolumeControllers } from '../../ports.ts';
import type { TermPorts } from '../ports.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

export interface VolumeReconcilerPorts
  extends ReconcilerPorts,
    Pick<TermPorts, 'bus' | 'clock' | 'mayServe'> {
  /** The CSI controller plugins. If absent, volumes are not created. */
  readonly volumeControllers?: VolumeControllers | undefined;
  /** Makes the next plan due. */
  readonly wake: (name: string) => void;
}

const backoff = { firstMs: 1_000, maxMs: 60_000 };

/** A step that has failed `times` times in a row, and is not retried before `until`, ms. */
interface Failure {
  readonly volumeId: string;
  readonly nodeId: string;
  readonly times: number;
  readonly until: number;
}

/**
 * Has CSI plugins create, attach, detach and remove the volumes of the cluster. Steps of different volumes run side by side, and
 * a plugin that is slow or fails delays only its own volumes. A new leader repeats what it finds undone, which CSI allows.
 * Each such action is a "step". A plan begins the due steps in the background, and each step triggers another plan when it ends.
 */
export class VolumeReconciler implements ClusterReconciler {
  readonly name = 'volumes';
  readonly #ports: VolumeReconcilerPorts;
  /** The steps in progress, by volume ID. */
  readonly #running = new Map<string, readonly VolumeStep[]>();
  readonly #failed = new Map<string, Failure>();
  readonly #queues = new KeyedQueue(limits.volumeStepsMax);

  constructor(ports: VolumeReconcilerPorts) {
    this.#ports = ports;
  }

  readonly observe = (applied: readonly Applied[]): boolean => {
    // Steps that failed on a node may succeed after its state or its plugins have changed.
    for (const change of applied)
      if (change.kind === 'node' && changesNodeAvailability(change)) this.#endBackoffsOn(change.id);
    return applied.some(affectsVolumes);
  };

  #endBackoffsOn(nodeId: string): void {
    for (const [key, failure] of this.#failed)
      if (failure.nodeId === nodeId) this.#failed.delete(key);
  }

  readonly plan = async (): Promise<PlanOutcome> => {
    const { view, now } = this.#ports;
    if (view.count('volume') === 0) return { gone: false, idle: true };
    const outcome = await commitPlan(this.#ports, { part: this.name }, (state, ctx) => ({
      changes: [...state.list('volume')].flatMap(({ id }) => planVolume(state, id, ctx.now)),
    }));
    for (const volume of view.list('volume')) {
      const running = this.#running.get(volume.id) ?? [];
      const mayTry = (step: VolumeStep): boolean =>
        (this.#failed.get(keyOf(volume, step))?.until ?? 0) <= now();
      for (const step of stepsToBegin(view, volume, running, mayTry)) this.#begin(volume, step);
    }
    for (const [key, { volumeId }] of this.#failed)
      if (view.get('volume', volumeId) === undefined) this.#failed.delete(key);
    const retries = [...this.#failed.values()].map(({ until }) => until);
    const wakeAt = Math.min(...retries.filter((until) => until > now()));
    return { ...outcome, ...(Number.isFinite(wakeAt) && { wakeAt }) };
  };

  /** Starts a step in the background, in its plugin's queue. A failure is recorded, and the step is retried after a backoff. */
  #begin(volume: ClusterVolume, step: VolumeStep): void {
    this.#running.set(volume.id, [...(this.#running.get(volume.id) ?? []), step]);
    const work = this.#queues
      .run(volume.spec.Driver.Name, () => this.#run(volume.id, step))
      .then(
        () => this.#failed.delete(keyOf(volume, step)),
        (error: unknown) => this.#onFailure(volume, step, error),
      )
      .finally(() => this.#onEnd(volume.id, step));
    background(work, this.#ports.report, 'volume_step_failed');
  }

  /** Starts a failed step's backoff, logs the failure, and records it on the volume. */
  #onFailure(volume: ClusterVolume, step: VolumeStep, error: unknown): Promise<void> {
    const { report, now } = this.#ports;
    const key = keyOf(volume, step);
    const times = (this.#failed.get(key)?.times ?? 0) + 1;
    const until = now() + backoffMs(backoff, times);
    this.#failed.set(key, { volumeId: volume.id, nodeId: nodeOfStep(step), times, until });
    const { Name, Driver } = volume.spec;
    const reason = driverErrorText(error, { driver_opts: Driver.Options }, [Name]);
    const about = { volume: volume.id, driver: Driver.Name, step: step.do, error: reason };
    report('volume_step_failed', about, 'warn');
    return this.#recordFailure(volume.id, step, reason);
  }

  /** Removes an ended step from `#running`, and triggers the plan that begins the next steps. */
  #onEnd(volumeId: string, step: VolumeStep): void {
    const { wake } = this.#ports;
    const remaining = this.#running.get(volumeId)?.filter((one) => !isSameStep(one, step)) ?? [];
    if (remaining.length > 0) this.#running.set(volumeId, remaining);
    else this.#running.delete(volumeId);
    wake(this.name);
  }

  async #run(id: string, step: VolumeStep): Promise<void> {
    const { propose, mayServe, clock, view } = this.#ports;
    const volume = view.get('volume', id);
    // The step may have become obsolete while it waited in the queue.
    if (!mayServe() || volume === undefined || !isDue(volume, step)) return;
    const scope = timeoutOn(clock, limits.volumeStepMs);
    const timeoutError = (): Error =>
      new Error(`no response within ${limits.volumeStepMs / 1_000} s`);
    const result = await within(scope, this.#execute(volume, step, scope), timeoutError);
    await propose((state) => ({ changes: stepDone(state, id, step, result), result: {} }));
  }

  async #recordFailure(id: string, step: VolumeStep, reason: string): Promise<void> {
    const { propose, mayServe } = this.#ports;
    if (mayServe())
      await propose((state) => ({ changes: stepFailed(state, id, step, reason), result: {} }));
  }

  async #execute(volume: ClusterVolume, step: VolumeStep, scope: AbortSignal): Promise<StepResult> {
    // `leave` has a node unmount the volume. All other steps are calls to the plugin's controller.
    if (step.do === 'leave') return this.#unmountOnNode(volume, step.nodeId);
    const { volumeControllers, view } = this.#ports;
    // Without `info`, the plugin's ID of the volume is unknown. But an earlier create that got no response may have succeeded.
    // Repeating the create reveals the ID to delete. If the create fails, there is assumed to be nothing to delete.
    if (step.do === 'remove' && volume.info === undefined)
      return this.#execute(volume, { do: 'create' }, scope).catch(() => ({}));
    if (volumeControllers === undefined)
      throw new Error(`plugin "${volume.spec.Driver.Name}" not found`);
    const nodeId = nodeOfStep(step);
    const node = volume.publications.find((one) => one.nodeId === nodeId)?.pluginNode ?? '';
    const secrets = volumeSecrets(view, volume);
    return volumeControllers.run(step.do, { volume, secrets, node }, scope);
  }

  async #unmountOnNode({ id, info, spec }: ClusterVolume, nodeId: string): Promise<StepResult> {
    const body = { id, volumeId: info?.VolumeID ?? '', driver: spec.Driver.Name };
    const { bus } = this.#ports;
    const response = await bus.request(subjects.node(nodeId, 'volume'), body, limits.volumeStepMs);
    const reply = statusReplyFrom(response);
    if (reply?.ok === true) return {};
    throw reply === undefined ? new Error('unknown answer') : faultOf(reply.error);
  }
}

const keyOf = ({ id }: ClusterVolume, step: VolumeStep): string =>
  [id, step.do, nodeOfStep(step)].join(' ');

/** Reports whether a change concerns a volume, a node's availability, or a task that uses volumes. */
function affectsVolumes(change: Applied): boolean {
  if (change.kind === 'node') return changesNodeAvailability(change);
  if (change.kind === 'task')
    return (change.before?.volumes ?? change.after?.volumes) !== undefined;
  return change.kind === 'volume';
}

/** Reports whether a node was added or removed, or has changed its state or its CSI plugins. */
const changesNodeAvailability = ({ before, after }: Extract<Applied, { kind: 'node' }>): boolean =>
  before?.status.state !== after?.status.state ||
  before?.description?.csi !== after?.description?.csi;
