import {
  type Delivery,
  type Message,
  messageFor,
  type Sent,
} from '../../../domain/alerts/delivery.ts';
import { destinationOf } from '../../../domain/alerts/target.ts';
import { errorText } from '../../../domain/errors.ts';
import { alertingOf, type AlertState, type AlertTarget } from '../../../domain/model/alerting.ts';
import { isRestoring } from '../../../domain/model/recovery.ts';
import { isDrill } from '../../../domain/recovery/drill.ts';
import type { View } from '../../../domain/store/view.ts';
import type { ManagerOptions } from '../ports.ts';

/** How often troubles are looked for, ms. That costs a pass over all tasks. */
export const lookEveryMs = (view: View): number => Math.max(5_000, view.count('task'));

export const isAlerting = (view: View): boolean =>
  (alertingOf(view)?.targets.length ?? 0) > 0 && !isDrill(view) && !isRestoring(view);

/** Sends each target its next message, if it has one. Never rejects. */
export function sendDue(
  { sendAlert, report }: Pick<ManagerOptions, 'sendAlert' | 'report'>,
  view: View,
  { targets, open }: AlertState,
  now: number,
  isBeatDue = false,
): Promise<readonly Sent[]> {
  const { id = '', spec } = view.cluster() ?? {};
  const swarm = {
    id,
    name: spec?.Name && spec.Name !== 'default' ? spec.Name : `swarm ${id.slice(0, 6)}`,
  };
  const send = async ({ name, secret, type }: AlertTarget, message: Message): Promise<Sent> => {
    const attempt = async (): Promise<Delivery> =>
      sendAlert?.(destinationOf(view, secret, type), { ...message, swarm, at: now }) ?? {
        error: 'this manager cannot send alerts',
      };
    const result = await attempt().catch((error: unknown) => ({ error: errorText(error) }));
    if (result.error !== undefined)
      report('alert_not_sent', { target: name, error: result.error }, 'warn');
    return { name, message, result };
  };
  return Promise.all(
    targets.flatMap((target) => {
      const message = messageFor(target, open, now, isBeatDue);
      return message ? send(target, message) : [];
    }),
  );
}
