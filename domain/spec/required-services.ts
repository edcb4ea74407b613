import type { ServiceSpec } from '../model/spec.ts';
import { ownerNameOf } from './labels/compose.ts';
import { volumeSourcesIn } from './labels/engine.ts';
import { jobBefore } from './labels/gate.ts';
import { startsAfter } from './labels/read.ts';

/** Returns the names of the services without which this one cannot start or be updated. */
export const dependenciesOf = ({ Labels, TaskTemplate }: ServiceSpec): readonly string[] =>
  [
    ...startsAfter(Labels ?? {}),
    jobBefore(Labels ?? {}),
    ownerNameOf(TaskTemplate),
    ...volumeSourcesIn(TaskTemplate?.ContainerSpec?.Labels).map(({ name }) => name),
  ].filter((name) => name !== undefined);
