import { alertingOf } from '../model/alerting.ts';
import type { View } from '../store/view.ts';
import type { Found } from './problem.ts';

export const alertProblems = (view: View): readonly Found[] =>
  (alertingOf(view)?.targets ?? []).flatMap(({ name, failure }) =>
    failure
      ? {
          kind: 'alert-failing',
          name: `Alert target ${name}`,
          what: 'does not accept messages',
          since: failure.since,
          why: `Cause: ${failure.error}. Fix that, and run natswarm alert test ${name}.`,
        }
      : [],
  );
