import { checkSecret, destinationIn, secretText } from '../../monitoring/alert-targets/target.ts';
import { daemonFault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { type Alerting, alertingId, alertingOf, type AlertTarget } from '../../model/alerting.ts';
import { alertOperations } from '../operations/alert.ts';
import { requireNoDrill } from '../../volumes/recovery/drill.ts';
import { compact } from '../../common/compact.ts';
import { invalid } from '../../spec/faults.ts';
import type { View } from '../../store/view.ts';
import { type Command, command, type Decision } from './command.ts';

/** Returns a decision that stores the alerting object with these fields changed. */
function storeAlerting(view: View, fields: Partial<Alerting>, result: object): Decision {
  const { open = [], targets = [], silencedUntil } = alertingOf(view) ?? {};
  const object = compact({ id: alertingId, open, targets, silencedUntil, ...fields });
  return { changes: [{ op: 'put', kind: 'alerting', object }], result };
}

/** Returns all alert targets, or throws `NotFound` if none has this name. */
function requireTargets(view: View, name: string): readonly AlertTarget[] {
  const { targets = [] } = alertingOf(view) ?? {};
  if (targets.some((one) => one.name === name)) return targets;
  throw daemonFault('NotFound', `alert target ${name} not found`);
}

export const alertAdd: Command = command(
  'alert.add',
  alertOperations['alert.add'].request,
  (view, _ctx, { id: name, secret, type }) => {
    if (!/^[a-z0-9][\w.-]{0,62}$/i.test(name))
      throw invalid(
        'the name of a target must have 1 to 63 letters, digits, dots, dashes or underscores',
      );
    const { targets = [] } = alertingOf(view) ?? {};
    if (targets.some((one) => one.name === name))
      throw daemonFault('AlreadyExists', `alert target ${name} already exists`);
    if (targets.length >= limits.alertTargetsMax)
      throw invalid(`a swarm has at most ${limits.alertTargetsMax} alert targets`);
    const text = secretText(view, secret);
    const target: AlertTarget = {
      name,
      secret,
      type: destinationIn(text, type).type,
      syntax: 'env-file',
      // The open alerts that this target has received.
      told: [],
    };
    const warnings = checkSecret(text, target);
    const result = { id: name, type: target.type, ...(warnings.length > 0 && { warnings }) };
    return storeAlerting(view, { targets: [...targets, target] }, result);
  },
);

export const alertRemove: Command = command(
  'alert.remove',
  alertOperations['alert.remove'].request,
  (view, _ctx, { id }) => {
    const targets = requireTargets(view, id).filter(({ name }) => name !== id);
    return storeAlerting(view, { targets, ...(targets.length === 0 && { open: [] }) }, { id });
  },
);

/** Requests a test message to a target, and returns the test's `{id}`. */
export const alertTest: Command = command(
  'alert.test',
  alertOperations['alert.test'].request,
  (view, ctx, { id }) => {
    requireNoDrill(view);
    const test = { id: ctx.newId(), isDone: false };
    const targets = requireTargets(view, id).map((one) =>
      one.name === id ? { ...one, test } : one,
    );
    return storeAlerting(view, { targets }, { id: test.id });
  },
);

export const alertSilence: Command = command(
  'alert.silence',
  alertOperations['alert.silence'].request,
  (view, { now }, { seconds }) => {
    if (seconds > 7 * 86_400) throw invalid('a silence lasts at most 7 days');
    const until = now + seconds * 1_000;
    return storeAlerting(
      view,
      { silencedUntil: seconds > 0 ? until : undefined },
      { until: new Date(until).toISOString() },
    );
  },
);
