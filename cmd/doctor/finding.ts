import { errorText } from '../../domain/common/errors.ts';
import type { FindingLevel, Finding } from '../../domain/model/finding.ts';
import { counted } from '../../domain/common/words.ts';

/** Returns a rejection handler that turns an error into a finding which says that the check could not run. */
export const unchecked =
  (id: string, of: string) =>
  (error: unknown): Finding => {
    const text = errorText(error);
    const isDenied = /permission denied|not permitted|must be root/i.test(text);
    return {
      id,
      of,
      verdict: 'unknown',
      said: `could not be checked: ${isDenied ? 'permission denied' : text}`,
    };
  };

const marks: Readonly<Record<FindingLevel, string>> = {
  ok: 'ok     ',
  warning: 'warning',
  bad: 'BAD    ',
  unknown: 'unknown',
};

/** Renders a line for each finding, with its remedy below it, and a summary. `subject` completes "No problem found for …". */
export function renderFindings(findings: readonly Finding[], subject = 'this node'): string {
  const width = Math.max(0, ...findings.map(({ of }) => of.length));
  const lines = findings.flatMap(({ of, verdict, said, todo }) => [
    `${marks[verdict]}  ${of.padEnd(width)}  ${said}`,
    ...(todo === undefined ? [] : [`${' '.repeat(marks.ok.length + width + 4)}→ ${todo}`]),
  ]);
  const countOf = (level: FindingLevel): number =>
    findings.filter(({ verdict }) => verdict === level).length;
  const [bad, warnings, unknown] = [countOf('bad'), countOf('warning'), countOf('unknown')];
  const sum =
    bad === 0 ? `No problem found for ${subject}.` : `${bad} of ${findings.length} checks failed.`;
  const reminder = warnings === 0 ? '' : ` See ${counted(warnings, 'warning')} above.`;
  const hint = process.getuid?.() === 0 ? '' : ' Most checks need root.';
  const rest = unknown === 0 ? '' : ` ${unknown} could not be checked.${hint}`;
  return [...lines, '', sum + rest + reminder].join('\n');
}
