import type { ListedSnapshot } from '../../../../bus/storage-bodies.ts';
import type { DiskSpace } from '../../../../domain/common/disk-space.ts';
import { errorText } from '../../../../domain/common/errors.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { VerifyRequest, VolumeHome } from '../../../../domain/model/volume-home.ts';
import {
  followVerification,
  hasFreeSpace,
  canRunVerification,
  mayBeginVerification,
  nextVerification,
  verificationEnded,
  withVerification,
} from '../../../../domain/volumes/recovery/verification.ts';
import {
  constraintAdvice,
  verifierConstraints,
  verifiersOf,
} from '../../../../domain/volumes/recovery/verifiers.ts';
import {
  type ChosenSnapshots,
  snapshotsToVerify,
  verificationBegun,
  volumesToVerify,
} from '../../../../domain/volumes/recovery/verify-job.ts';
import { verifyLabel } from '../../../../domain/volumes/recovery/verify-plan.ts';
import { VolumeLabels } from '../../../../domain/volumes/recovery/volume-settings.ts';
import { sameData } from '../../../../domain/common/same-data.ts';
import type { Applied, Change } from '../../../../domain/store/changes.ts';
import { hostOfNode } from '../../../../domain/store/lookups.ts';
import type { Context, View } from '../../../../domain/store/view.ts';
import { repositorySecret, secretOfBackups } from '../../../../domain/volumes/backups/backup.ts';
import { requestStorage, snapshotsOn } from '../../remote/storage.ts';
import { nextRun } from '../next-run.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import type { ClusterReconciler } from './reconciler.ts';
import { affectsCoverage } from './recovery-jobs.ts';
import type { StoragePorts } from './volume-homes.ts';

const pollMs = 1_000;
/** How long a verification waits for a node, such as one that reboots, ms. */
const nodeWaitMs = 120_000;

/**
 * Tests ("verifies") volume backups, on their schedules and on request: it chooses the snapshots and a node, and records the result of the
 * job that restores them there. The request and the result are kept in the volume's `home`, the record of where its data is.
 */
export class VolumeVerifier implements ClusterReconciler {
  readonly name = 'volume-verifier';
  readonly #ports: StoragePorts;
  /** The time of the next scheduled verification. Plans do nothing before then, unless a relevant change resets this to 0. */
  #idleUntil = 0;
  /** Since when each request has had no node, ms. */
  readonly #waitingSince = new WeakMap<VerifyRequest, number>();

  constructor(ports: StoragePorts) {
    this.#ports = ports;
  }

  readonly observe = (applied: readonly Applied[]): boolean => {
    const isScheduled = this.#ports.view.count('recovery') > 0;
    const isDue = applied.some((change) => affectsVerifications(change, isScheduled));
    if (isDue) this.#idleUntil = 0;
    return isDue;
  };

  readonly plan = async (): Promise<PlanOutcome> => {
    const { view, now } = this.#ports;
    if (now() < this.#idleUntil) return { gone: false, idle: true, wakeAt: this.#idleUntil };
    const requested = [...view.list('home')].filter(({ verification }) => verification?.request);
    if (requested.length === 0) return this.#schedule();
    await Promise.all(requested.map((home) => this.#advance(home)));
    return { gone: false, idle: true, wakeAt: now() + pollMs };
  };

  /** Requests the next scheduled verification if it is due. Otherwise returns its time as the time of the next plan. */
  async #schedule(): Promise<PlanOutcome> {
    const { view, now } = this.#ports;
    if (view.count('recovery') === 0) return { gone: false, idle: true };
    const next = nextVerification(view, new VolumeLabels(view, now(), nextRun), nextRun);
    if (!next) return { gone: false, idle: true };
    if (next.at > now()) {
      this.#idleUntil = next.at;
      return { gone: false, idle: true, wakeAt: next.at };
    }
    await this.#commitIfSameRequest(next.home, (_, home, ctx) => [
      withVerification(home, { request: { id: ctx.newId() } }),
    ]);
    return { gone: false, idle: false };
  }

  /**
   * Records the result of a requested verification whose job has finished, or begins a verification that has no job yet. If no node can run
   * the job, the verification waits up to `nodeWaitMs` for a node, and then fails.
   */
  async #advance(requestedHome: VolumeHome): Promise<void> {
    const { view, now } = this.#ports;
    if (followVerification(view, requestedHome, now()).length > 0)
      await this.#commitIfSameRequest(requestedHome, (state, home, ctx) =>
        followVerification(state, home, ctx.now),
      );
    if (!mayBeginVerification(view, requestedHome)) return;
    const labels = new VolumeLabels(view, now(), nextRun);
    const spaces = await this.#queryDiskSpaces();
    const nodes = verifiersOf(view, requestedHome, labels, spaces);
    const request = requestedHome.verification?.request as VerifyRequest;
    const since = this.#waitingSince.get(request) ?? now();
    this.#waitingSince.set(request, since);
    if (nodes.length === 0 && now() - since < nodeWaitMs) return;
    // A failure to choose is kept for the commit below, which records it as the verification's result.
    const [choice] = await Promise.allSettled([
      this.#chooseNodeAndSnapshots(requestedHome, labels, nodes, spaces),
    ]);
    await this.#commitIfSameRequest(requestedHome, (state, home, ctx) => {
      try {
        if (choice.status === 'rejected') throw choice.reason;
        return verificationBegun(
          state,
          home,
          new VolumeLabels(state, ctx.now, nextRun),
          choice.value,
          ctx,
        );
      } catch (error) {
        return verificationEnded(state, home, { at: ctx.now, error: errorText(error) });
      }
    });
  }

  /** Returns the first node that can read the repository and has space for the snapshots. Rejects with the last node's reason. */
  async #chooseNodeAndSnapshots(
    home: VolumeHome,
    labels: VolumeLabels,
    nodes: readonly string[],
    spaces: ReadonlyMap<string, DiskSpace>,
  ): Promise<ChosenSnapshots> {
    const { view } = this.#ports;
    const volumes = volumesToVerify(view, home, labels);
    const isNodeRequested = home.verification?.request?.nodeId !== undefined;
    const advice = isNodeRequested ? '' : constraintAdvice(verifierConstraints(view, home, labels));
    let reason = `no active node can take the copy${advice}`;
    for (const nodeId of nodes)
      try {
        const lists = await Promise.all(
          volumes.map((volume) => this.#listSnapshots(nodeId, home.id, volume)),
        );
        const snapshots = snapshotsToVerify(view, volumes, lists);
        const bytes = snapshots.reduce((sum, [, one]) => sum + (one.bytes ?? 0), 0);
        if (hasFreeSpace(spaces.get(nodeId) as DiskSpace, bytes)) return { nodeId, snapshots };
        reason = `no node has room for a copy of ${Math.ceil(bytes / 1e6)} MB${advice}`;
      } catch (error) {
        reason = `on node ${hostOfNode(view, nodeId)}: ${errorText(error)}`;
      }
    throw new Error(reason);
  }

  #listSnapshots(
    nodeId: string,
    owner: string,
    volume: string,
  ): Promise<readonly ListedSnapshot[]> {
    const { bus, view } = this.#ports;
    const { text: settings } = repositorySecret(view, secretOfBackups(view, owner, ''));
    return snapshotsOn(bus, nodeId, { volume, settings, timeoutMs: limits.snapshotsTimeoutMs });
  }

  /** Returns the disk space of each eligible node that responds. */
  async #queryDiskSpaces(): Promise<ReadonlyMap<string, DiskSpace>> {
    const { bus, view } = this.#ports;
    const spaces = new Map<string, DiskSpace>();
    const nodes = [...view.list('node')].filter(canRunVerification);
    await Promise.allSettled(
      nodes.map(async ({ id }) => spaces.set(id, await requestStorage(bus, id, { ask: 'space' }))),
    );
    return spaces;
  }

  /** Commits in one record, unless the volume's request has changed meanwhile. */
  #commitIfSameRequest(
    { id, verification }: VolumeHome,
    decide: (view: View, home: VolumeHome, ctx: Context) => readonly Change[],
  ): Promise<unknown> {
    return this.#ports.propose((view, ctx) => {
      const home = view.get('home', id);
      const isSame =
        home !== undefined && sameData(home.verification?.request, verification?.request);
      return { changes: isSame ? decide(view, home, ctx) : [], result: undefined };
    });
  }
}

/**
 * Reports whether a change calls for a plan.
 * @param isScheduled whether disaster recovery is set up. Without it, only requests and the tasks of running verifications matter.
 */
function affectsVerifications(change: Applied, isScheduled: boolean): boolean {
  if (change.kind === 'task')
    return change.after?.spec?.ContainerSpec?.Labels?.[verifyLabel] !== undefined;
  if (isScheduled) return affectsCoverage(change);
  return change.kind === 'home' && change.after?.verification?.request !== undefined;
}
