import {
  type Delivery,
  type Message,
  messageFor,
  type Sent,
} from '../../../domain/monitoring/alerts/delivery.ts';
import type { Envelope } from '../../../domain/monitoring/alerts/formats.ts';
import { refusalText } from '../../../domain/monitoring/alert-targets/recipients.ts';
import { endingOf } from '../../../domain/monitoring/alerts/relations.ts';
import { destinationFor, secretText } from '../../../domain/monitoring/alert-targets/target.ts';
import { errorText } from '../../../domain/common/errors.ts';
import { alertingOf, type AlertState, type AlertTarget } from '../../../domain/model/alerting.ts';
import { isRestoring } from '../../../domain/model/recovery.ts';
import { swarmNameIn } from '../../../domain/spec/labels/cluster.ts';
import { isDrill } from '../../../domain/store/lookups.ts';
import type { View } from '../../../domain/store/view.ts';
import type { ManagerOptions } from '../ports.ts';

/** Returns the interval between checks for problems, ms. It grows with the swarm, because each check visits all tasks. */
export const checkEveryMs = (view: View): number => Math.max(5_000, view.count('task'));

/** Reports whether alerts should be sent: a target is configured, and the swarm is neither a recovery drill nor being restored. */
export const isAlerting = (view: View): boolean =>
  (alertingOf(view)?.targets.length ?? 0) > 0 && !isDrill(view) && !isRestoring(view);

/** Sends each target its next message, if it has one. Targets of type `heartbeat` get a ping if `isHeartbeatDue`. Never rejects. */
export function sendDue(
  { sendAlert, report }: Pick<ManagerOptions, 'sendAlert' | 'report'>,
  view: View,
  { targets, open }: AlertState,
  now: number,
  isHeartbeatDue = false,
): Promise<readonly Sent[]> {
  const { id = '', spec } = view.cluster() ?? {};
  const swarm = { id, name: swarmNameIn(spec?.Labels ?? {}) ?? `swarm ${id.slice(0, 6)}` };
  const envelopeOf = (message: Message): Envelope => {
    const alerts = message.alerts.map((alert) =>
      message.status === 'resolved' ? { ...alert, ending: endingOf(view, alert, now) } : alert,
    );
    return { ...message, alerts, swarm, at: now };
  };
  const send = async (target: AlertTarget, message: Message): Promise<Sent> => {
    const { name, secret } = target;
    const attempt = async (): Promise<Delivery> =>
      sendAlert?.(destinationFor(secretText(view, secret), target), envelopeOf(message)) ?? {
        error: 'this manager cannot send alerts',
      };
    const result: Delivery = await attempt().catch((error: unknown) => ({
      error: errorText(error),
    }));
    const error = result.error ?? (result.refused && refusalText(result.refused));
    if (error !== undefined) report('alert_not_sent', { target: name, error }, 'warn');
    return { name, message, result };
  };
  return Promise.all(
    targets.flatMap((target) => {
      const message = messageFor(target, open, now, isHeartbeatDue);
      return message ? send(target, message) : [];
    }),
  );
}
