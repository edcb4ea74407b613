import { alertingOf } from '../model/alerting.ts';
import type { View } from '../store/view.ts';
import type { Problem } from './problem.ts';

export const alertProblems = (view: View): readonly Problem[] =>
  (alertingOf(view)?.targets ?? []).flatMap(({ name, failure }) =>
    failure
      ? {
          kind: 'alert-failing',
          name: `Alert target ${name}`,
          what: 'does not accept messages',
          since: failure.since,
          why: `Cause: ${failure.error}. Fix that, and run natswarm alert test ${name}.`,
          ids: [],
          missing: 0,
        }
      : [],
  );
