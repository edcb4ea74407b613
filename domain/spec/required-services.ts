import type { ServiceSpec } from '../model/spec.ts';
import { ownerNameOf } from './compose-labels.ts';
import { volumeSourcesIn } from './engine-labels.ts';
import { jobBefore } from './gate-labels.ts';
import { startsAfter } from './labels.ts';

/** Returns the names of the services without which this one cannot start or be updated. */
export const dependenciesOf = ({ Labels, TaskTemplate }: ServiceSpec): readonly string[] =>
  [
    ...startsAfter(Labels ?? {}),
    jobBefore(Labels ?? {}),
    ownerNameOf(TaskTemplate),
    ...volumeSourcesIn(TaskTemplate?.ContainerSpec?.Labels).map(({ name }) => name),
  ].filter((name) => name !== undefined);
