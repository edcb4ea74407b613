import { recipientError } from '../alert-targets/recipients.ts';
import { targetWarnings } from '../alert-targets/target.ts';
import { alertingOf, type AlertTarget } from '../../model/alerting.ts';
import { shellWord } from '../../common/shell.ts';
import type { View } from '../../store/view.ts';
import type { Found } from './problem.ts';

function problemsOf(view: View, target: AlertTarget): readonly Found[] {
  const { failure } = target;
  const name = `Alert target ${target.name}`;
  const remedy = (cause: string): string =>
    `Cause: ${cause}. Fix that, and run natswarm alert test ${shellWord(target.name)}.`;
  const found = targetWarnings(view, target).map(
    (warning): Found => ({
      kind: 'alert-warning',
      name,
      what: 'may misread its secret',
      why: `Cause: ${warning}.`,
    }),
  );
  const partial = recipientError(target);
  if (failure) {
    const what = 'does not accept messages';
    found.push({
      kind: 'alert-failing',
      name,
      what,
      since: failure.since,
      why: remedy(failure.error),
    });
  } else if (partial)
    found.push({
      kind: 'alert-warning',
      name,
      what: 'does not reach all recipients',
      why: remedy(partial),
    });
  return found;
}

export const alertProblems = (view: View): readonly Found[] =>
  (alertingOf(view)?.targets ?? []).flatMap((target) => problemsOf(view, target));
