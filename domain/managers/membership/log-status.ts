import { levelOf } from '../../store/format/levels.ts';
import type { LogForm } from '../../model/objects.ts';
import type { View } from '../../store/view.ts';
import { formOf } from './form.ts';
import type { LogSurvey } from './plan.ts';

/** The state log, as seen by one manager. */
export interface LogStatus extends LogForm {
  /** The last record that this manager has applied. */
  readonly index: number;
  /** The cluster's feature level. */
  readonly featureLevel: number;
  /** The status of the log's nats-servers; absent for a standalone log. */
  readonly survey?: LogSurvey;
}

export function logStatusOf(view: View, survey: LogSurvey | undefined): LogStatus {
  const { generation, form } = formOf(view);
  const featureLevel = levelOf(view.cluster());
  return { generation, form, index: view.index, featureLevel, ...(survey && { survey }) };
}
