import { parseArgs } from 'node:util';
import { durationIn } from '../../domain/common/duration.ts';

const nanos = (text: string): number => (durationIn(text) ?? Number.NaN) * 1e6;
const bytes = (text: string): number => Number(text.replace(/G$/, '')) * 2 ** 30;
const list = (text: string): readonly string[] => [text];

/** docker's flags that scenarios use, with their place in a service's spec. */
const rows: readonly (readonly [flag: string, path: string, read: (text: string) => unknown])[] = [
  ['name', 'Name', String],
  ['replicas', 'Mode.Replicated.Replicas', Number],
  ['image', 'TaskTemplate.ContainerSpec.Image', String],
  ['constraint', 'TaskTemplate.Placement.Constraints', list],
  ['reserve-memory', 'TaskTemplate.Resources.Reservations.MemoryBytes', bytes],
  ['restart-condition', 'TaskTemplate.RestartPolicy.Condition', String],
  ['restart-delay', 'TaskTemplate.RestartPolicy.Delay', nanos],
  ['restart-max-attempts', 'TaskTemplate.RestartPolicy.MaxAttempts', Number],
  ['update-delay', 'UpdateConfig.Delay', nanos],
  ['update-failure-action', 'UpdateConfig.FailureAction', String],
  ['update-order', 'UpdateConfig.Order', String],
];
const options = Object.fromEntries(
  ['mode', ...rows.map(([flag]) => flag)].map((flag) => [flag, { type: 'string' as const }]),
);

/** Reads the words after `docker service create`: the spec with the flags in it, and the other words. */
export function withFlags(
  before: object,
  words: readonly string[],
): { readonly spec: object; readonly others: readonly string[] } {
  const { values, positionals } = parseArgs({
    args: [...words],
    options,
    allowPositionals: true,
  });
  let spec = before;
  for (const [flag, path, read] of rows) {
    const value = values[flag];
    if (typeof value === 'string') spec = withField(spec, path.split('.'), read(value));
  }
  if ('UpdateConfig' in spec) spec = { ...spec, UpdateConfig: oneByOne(spec.UpdateConfig) };
  if (values['mode'] === 'replicated-job') {
    const count = Number(values['replicas'] ?? 1);
    const ReplicatedJob = { MaxConcurrent: count, TotalCompletions: count };
    spec = { ...spec, Mode: { ReplicatedJob } };
  } else if (values['mode'] === 'global') spec = { ...spec, Mode: { Global: {} } };
  return { spec, others: positionals };
}

/** docker's default for a spec with update settings. */
const oneByOne = (config: unknown): object => ({ Parallelism: 1, ...(config as object) });

function withField(
  object: object,
  [name = '', ...rest]: readonly string[],
  value: unknown,
): object {
  const inner = (object as Record<string, object | undefined>)[name] ?? {};
  return { ...object, [name]: rest.length === 0 ? value : withField(inner, rest, value) };
}
