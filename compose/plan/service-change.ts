import diff from 'microdiff';
import { isJob } from '../../domain/model/mode.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { specDifference } from '../../domain/orchestrate/dirty.ts';
import { printableLine } from '../../domain/printable.ts';
import { scheduleOf } from '../../domain/spec/schedule-labels.ts';

export interface ServiceChange {
  /** What happens to its tasks. */
  readonly effect: string;
  /** Each changed field with both values. */
  readonly fields: readonly string[];
}

const valueLengthMax = 60;

/** What a new spec changes in a service; undefined for nothing. */
export function serviceChange(before: ServiceSpec, after: ServiceSpec): ServiceChange | undefined {
  const fields = diff(byName(before), byName(after)).map(({ path, ...change }) => {
    const place = path.join('.');
    // it may contain secrets, which must not appear in the log of a pipeline
    if (path.includes('Env')) return `${place} ${endings[change.type]}`;
    const [from, to] = [
      'oldValue' in change ? shown(change.oldValue) : 'none',
      'value' in change ? shown(change.value) : 'none',
    ];
    return `${place}: ${from} → ${to}`;
  });
  const isNothing = fields.length === 0 && !runsAnew(after);
  return isNothing ? undefined : { effect: effectOf(before, after), fields };
}

/** As in Swarm, every deploy runs a job again, changed or not, unless it has a schedule. */
const runsAnew = (spec: ServiceSpec): boolean => isJob({ spec }) && scheduleOf(spec) === undefined;

const endings = { CREATE: 'is new', CHANGE: 'changes', REMOVE: 'is removed' } as const;

function effectOf(before: ServiceSpec, after: ServiceSpec): string {
  if (isJob({ spec: after }))
    return runsAnew(after) ? 'the job runs again' : 'takes effect on the next scheduled run';
  const { TaskTemplate: spec, EndpointSpec: endpoint } = before;
  const task = { spec, ...(endpoint && { endpoint }) };
  const { rest, placement } = specDifference({ spec: after }, task);
  if (rest) return 'its tasks are replaced';
  return placement ? 'tasks on nodes that no longer fit are replaced' : 'its tasks keep running';
}

/** Variables by name: in a list, all would differ behind a new one. */
function byName(spec: ServiceSpec): object {
  const { ContainerSpec } = spec.TaskTemplate;
  const Env = Object.fromEntries((ContainerSpec.Env ?? []).map((line) => line.split(/=(.*)/s)));
  return {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...ContainerSpec, Env } },
  };
}

function shown(value: unknown): string {
  const text = printableLine(JSON.stringify(value) ?? 'none');
  return text.length > valueLengthMax ? `${text.slice(0, valueLengthMax)}…` : text;
}
