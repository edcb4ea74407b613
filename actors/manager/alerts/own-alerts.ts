import { subjects } from '../../../bus/subjects.ts';
import { withResults } from '../../../domain/monitoring/alerts/delivery.ts';
import { AlertTracker } from '../../../domain/monitoring/alerts/tracker.ts';
import { errorText } from '../../../domain/common/errors.ts';
import { type Alerting, alertingOf, type AlertState } from '../../../domain/model/alerting.ts';
import { withDefaults } from '../../../domain/monitoring/problems/problems.ts';
import { compact } from '../../../domain/common/compact.ts';
import { hostOfNode } from '../../../domain/store/lookups.ts';
import type { View } from '../../../domain/store/view.ts';
import { clusterProblems, isOfSwarm } from '../../../domain/monitoring/problems/cluster.ts';
import type { Found, Problem } from '../../../domain/monitoring/problems/problem.ts';
import { tick } from '../../../lib/clock.ts';
import { managersOf } from '../leadership/quorum.ts';
import type { ManagerOptions } from '../ports.ts';
import { isAlerting, checkEveryMs, sendDue } from './send.ts';

interface OwnAlertsPorts
  extends Pick<
    ManagerOptions,
    'nodeId' | 'bus' | 'clock' | 'wallNow' | 'report' | 'sendAlert' | 'ownMetrics' | 'writeError'
  > {
  readonly view: View;
  readonly hasLeader: () => boolean;
}

const requestTimeoutMs = 2_000;

/**
 * Sends the alerts that the leader cannot send: that there is no leader, and that this manager has a problem with its disk or its
 * certificate. The state of these alerts is kept in memory only.
 */
export class OwnAlerts {
  readonly #ports: OwnAlertsPorts;
  readonly #tracker = new AlertTracker();
  #state: AlertState = { open: [], targets: [] };
  #leaderLostAt: number | undefined;

  constructor(ports: OwnAlertsPorts) {
    this.#ports = ports;
  }

  /** Checks for problems periodically and responds to other managers' presence checks, until the scope is aborted. */
  async run(scope: AbortSignal): Promise<void> {
    const { bus, nodeId, clock, view, report, writeError } = this.#ports;
    const unsubscribe = bus.subscribe(subjects.manager(nodeId, 'present'), ({ reply }) =>
      reply?.(compact({ writeError: writeError?.()?.error })),
    );
    try {
      while (!scope.aborted) {
        // Nothing else would report a lost quorum, so the loop continues after a failed check.
        await this.#check().catch((error: unknown) =>
          report('alerts_not_watched', { error: errorText(error) }, 'warn'),
        );
        await tick(clock, checkEveryMs(view), scope);
      }
    } finally {
      unsubscribe();
    }
  }

  async #check(): Promise<void> {
    const { view, wallNow } = this.#ports;
    if (!isAlerting(view)) return;
    const { targets: stored, silencedUntil = 0 } = alertingOf(view) as Alerting;
    const found = await this.#problems();
    const now = wallNow();
    const isSilenced = now < silencedUntil;
    const open = this.#tracker.next(view, found, this.#state.open, now, isSilenced);
    // The targets' settings come from the store. Their delivery state, such as the alerts sent so far (`told`), is this manager's own.
    const targets = stored.map(({ name, type, secret, syntax }) => ({
      told: [],
      ...this.#state.targets.find((one) => one.name === name),
      name,
      type,
      secret,
      syntax,
    }));
    const results = await sendDue(this.#ports, view, { open, targets }, now);
    this.#state = { open, targets: withResults({ open, targets }, results, wallNow()) };
  }

  /** Returns the problems that this manager should report. Also records since when there has been no leader. */
  async #problems(): Promise<readonly Problem[]> {
    const { view, nodeId, wallNow, hasLeader, ownMetrics, report } = this.#ports;
    this.#leaderLostAt = hasLeader() ? undefined : (this.#leaderLostAt ?? wallNow());
    // a lost quorum is reported even if the disk cannot be read
    const metrics = await ownMetrics?.().catch((error: unknown) =>
      report('alerts_not_watched', { error: errorText(error) }, 'warn'),
    );
    const known = compact({ ...metrics, view, leaderLostAt: this.#leaderLostAt });
    // The engine may share this manager's disk. The leader reports a node that is marked `lowDisk`, so that alert is not repeated here.
    const found = clusterProblems(known, wallNow()).filter(
      ({ kind }) => kind !== 'disk-low' || !view.node(nodeId)?.lowDisk,
    );
    const isAlreadyOpen = ({ kind }: Found): boolean =>
      this.#state.open.some((alert) => alert.kind === kind);
    // All managers see a swarm-wide problem, so only one reports it. A manager that has the alert open keeps it until it is resolved.
    const isReportingManager = found.some(isOfSwarm) && (await this.#hasLowestReachableId());
    const host = hostOfNode(view, nodeId);
    const toReport = found.flatMap((problem) => {
      if (!isOfSwarm(problem)) return [{ ...problem, name: `Manager ${host}` }];
      if (!isReportingManager && !isAlreadyOpen(problem)) return [];
      return [{ ...problem, why: `${problem.why} Reported by ${host}.` }];
    });
    return toReport.map((problem) => withDefaults(view, problem));
  }

  /** Reports whether this manager has the lowest ID among the reachable managers, and so should send the swarm-wide alerts. */
  async #hasLowestReachableId(): Promise<boolean> {
    const { view, bus, nodeId } = this.#ports;
    const requests = managersOf(view)
      .filter((id) => id < nodeId)
      .map((id) => bus.request(subjects.manager(id, 'present'), {}, requestTimeoutMs));
    return (await Promise.allSettled(requests)).every(({ status }) => status === 'rejected');
  }
}
