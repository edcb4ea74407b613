import type { Alert } from '../../model/alerting.ts';
import { textDigest } from '../../orchestration/network/table-digest.ts';
import { printableLine } from '../../common/printable.ts';
import type { Problem } from '../problems/problem.ts';
import { backupPlanOf, copiesFiles } from '../../spec/labels/backup.ts';
import type { View } from '../../store/view.ts';
import { listed, withoutTokens } from '../../common/words.ts';

const lengthMax = { title: 200, text: 700, effects: 400 } as const;

const titleOf = ({ name, what }: Problem): string => `${name} ${what}`;

/** Replaces the errors of failed database dumps in the text, because they quote the output of the dump command. */
function withoutOutput(view: View, text: string): string {
  const errors = [...view.list('task')].flatMap(({ spec, status }) => {
    const plan = backupPlanOf(spec);
    return plan && !copiesFiles(plan.method) && status.state === 'failed' ? (status.err ?? []) : [];
  });
  // The longest errors are replaced first, because a shorter one may be a part of them.
  return errors
    .sort((a, b) => b.length - a.length)
    .reduce((rest, error) => rest.replaceAll(error, 'its dump has failed'), text);
}

/** Returns the effects (problems caused by another) whose titles fit into their cause's alert. The others need alerts of their own. */
export function listableEffects(effects: readonly Problem[]): readonly Problem[] {
  let length = 0;
  const listable: Problem[] = [];
  for (const effect of effects) {
    // The title of a grouped problem, such as "3 services …", would not name what is affected.
    if (effect.ids.length > 1) continue;
    length += titleOf(effect).length + 2;
    if (length < lengthMax.effects) listable.push(effect);
  }
  return listable;
}

/** Builds the alert for a problem. Its text also lists `effects`, the problems that result from it. */
export function alertOf(
  view: View,
  problem: Problem & { readonly since: number },
  effects: readonly Problem[],
  now: number,
): Alert {
  const { kind, severity, since, why, alertText = why, subjects, next } = problem;
  const titles = listed(effects.map(titleOf), effects.length);
  const effectsText = effects.length > 0 ? ` As a result, ${titles}.` : '';
  return {
    id: textDigest(`${subjects.join()} ${now}`).toString(36),
    kind,
    severity: effects.some((one) => one.severity === 'critical') ? 'critical' : severity,
    title: printableLine(titleOf(problem).slice(0, lengthMax.title)),
    text: printableLine(
      withoutTokens(withoutOutput(view, alertText)).slice(0, lengthMax.text) + effectsText,
    ),
    next: printableLine(next),
    since,
    subjects,
    effects: effects.flatMap((one) => one.subjects),
  };
}
