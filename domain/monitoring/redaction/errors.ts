/** Redacts the texts of errors before they leave a node. Code that classifies an error by the engine's words runs before this. */
import { errorText } from '../../common/errors.ts';
import type { Task } from '../../model/objects.ts';
import type { Labels } from '../../model/spec.ts';
import { startFailureText } from '../../model/task-phase.ts';
import { outputMark } from '../../volumes/recovery/verify-plan.ts';
import { optionValues, privateValuesOf, publicNamesOf } from './private-values.ts';
import { placeholderOf, redact } from './redact.ts';

/** Matches the parts that stay as they are: two phrases that managers rely on, and the placeholders of an earlier redaction. */
// oxlint-disable-next-line regex/linear-time -- it consists of fixed phrases
const fixedForm = new RegExp(
  `(^${startFailureText}|${outputMark.replaceAll('.', '[.]')}|\\[redacted [\\w.-]+\\])`,
);
/** Matches the options in the error of the engine's volume driver. A volume that already existed has others than the spec. */
const mountOptionsForm = /(mount local volume: .{0,1000}?, data: ).*(?=: )/s;

/** Returns the text of an error without the free text of the task's spec. */
export function taskErrorText(task: Task, error: unknown): string {
  const values = privateValuesOf(task);
  const names = publicNamesOf(task);
  // `split` keeps the fixed phrases at the odd indexes, because the pattern has a capture group.
  return errorText(error)
    .replace(mountOptionsForm, `$1${placeholderOf('driver_opts.o')}`)
    .split(fixedForm)
    .map((part, i) => (i % 2 === 1 ? part : redact(part, values, names)))
    .join('');
}

/**
 * Returns the text of a driver's error without the values that the driver was given.
 * @param fields the options of a network, a volume or a secret, by the name of their field
 * @param names the names of the objects, which stay
 */
export function driverErrorText(
  error: unknown,
  fields: Readonly<Record<string, Labels | undefined>>,
  names: readonly string[] = [],
): string {
  const values = Object.entries(fields).flatMap(([field, options]) => optionValues(field, options));
  return redact(errorText(error), values, names);
}
