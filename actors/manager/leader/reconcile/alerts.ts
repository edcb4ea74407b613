import { heartbeatMs, withResults } from '../../../../domain/monitoring/alerts/delivery.ts';
import { AlertTracker } from '../../../../domain/monitoring/alerts/tracker.ts';
import { type Alerting, alertingId, alertingOf } from '../../../../domain/model/alerting.ts';
import { sameData } from '../../../../domain/common/same-data.ts';
import { type Applied, type Change, patchOf } from '../../../../domain/store/changes.ts';
import { problems } from '../../../../domain/monitoring/problems/problems.ts';
import { isAlerting, checkEveryMs, sendDue } from '../../alerts/send.ts';
import type { ManagerOptions } from '../../ports.ts';
import { nextRun } from '../next-run.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

interface AlertsPorts extends ReconcilerPorts, Pick<ManagerOptions, 'sendAlert'> {
  readonly mayServe: () => boolean;
}

/** Returns the reconciler that sends alerts. A message is recorded after it was sent, so the next leader may repeat one, but loses none. */
export function alertsOf(ports: AlertsPorts): ClusterReconciler {
  const { view, now, mayServe } = ports;
  const name = 'alerts';
  const tracker = new AlertTracker();
  let lastHeartbeatAt = 0;
  /** Commits fields of the stored alerting state, unless they are unchanged. */
  const record = async (
    fieldsOf: (present: Alerting) => Partial<Pick<Alerting, 'open' | 'pending' | 'targets'>>,
  ): Promise<void> => {
    const changesOf = (present: Alerting | undefined): readonly Change[] => {
      if (!present) return [];
      const isUnchanged = sameData({ ...present, ...fieldsOf(present) }, present);
      return isUnchanged ? [] : [patchOf('alerting', alertingId, fieldsOf(present))];
    };
    if (changesOf(alertingOf(view)).length > 0)
      await commitPlan(ports, { part: name }, (state) => ({
        changes: changesOf(alertingOf(state)),
      }));
  };
  /** Stores which alerts are open and which problems are still pending, sends the due messages, and stores the delivery results. */
  const checkAndSend = async (stored: Alerting): Promise<void> => {
    const { open: openBefore, silencedUntil = 0 } = stored;
    const at = now();
    tracker.resume(stored.pending ?? [], at);
    const isSilenced = at < silencedUntil;
    const open = tracker.next(view, problems({ view, nextRun }, at), openBefore, at, isSilenced);
    const pending = tracker.pending(open, at);
    await record(() => ({ open, pending: pending.length > 0 ? pending : undefined }));
    const isHeartbeatDue = at >= lastHeartbeatAt + heartbeatMs;
    if (isHeartbeatDue) lastHeartbeatAt = at;
    const results = await sendDue(ports, view, alertingOf(view) as Alerting, at, isHeartbeatDue);
    await record((present) => ({ targets: withResults(present, results, now()) }));
  };
  return {
    name,
    observe: (applied) => applied.some(needsImmediateCheck),
    async plan() {
      if (!isAlerting(view)) return { gone: false, idle: true };
      if (mayServe()) await checkAndSend(alertingOf(view) as Alerting);
      return { gone: false, idle: true, wakeAt: now() + checkEveryMs(view) };
    },
  };
}

/**
 * Reports whether a change is a recovery, an added or removed target, or a requested test message. The reconciler's own writes are none of
 * these, which spaces out the messages.
 */
function needsImmediateCheck({ kind, before, after }: Applied): boolean {
  if (kind === 'recovery') return true;
  if (kind !== 'alerting') return false;
  if (before?.targets.length !== after?.targets.length) return true;
  return after?.targets.some(({ test }) => test?.isDone === false) ?? false;
}
