import { recipientError } from '../../domain/monitoring/alert-targets/recipients.ts';
import { targetWarnings } from '../../domain/monitoring/alert-targets/target.ts';
import { alertingOf } from '../../domain/model/alerting.ts';
import { compact } from '../../domain/common/compact.ts';
import type { Handlers } from './handler.ts';

const timeOf = (at: number): string => new Date(at).toISOString();

export const alertHandlers: Handlers = {
  async 'alert.list'({ swarm, wallNow }) {
    const view = await swarm.read();
    const { targets = [], open = [], silencedUntil = 0 } = alertingOf(view) ?? {};
    return {
      Targets: targets.map((target) => {
        const { name, type, secret, sentAt, failure, test } = target;
        const warnings = targetWarnings(view, target);
        return compact({
          ID: name,
          Type: type,
          Secret: secret,
          LastSentAt: sentAt === undefined ? undefined : timeOf(sentAt),
          Error: failure?.error ?? recipientError(target),
          Warnings: warnings.length > 0 ? [...warnings] : undefined,
          Test: test && compact({ ID: test.id, Done: test.isDone, Error: test.error }),
        });
      }),
      Alerts: open.map(({ id, kind, severity = 'warning', title, text, next, since }) => ({
        ID: id,
        Kind: kind,
        Severity: severity,
        Title: title,
        Text: text,
        Next: next,
        Since: timeOf(since),
      })),
      ...(silencedUntil > wallNow() && { SilencedUntil: timeOf(silencedUntil) }),
    };
  },
};
