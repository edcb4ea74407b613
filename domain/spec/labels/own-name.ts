import type { ServiceSpec } from '../../model/spec.ts';
import { wordOf } from './read.ts';

/**
 * With the value `task`, this label makes a service's only replica resolve the service's names to itself. It lacks the usual prefix
 * `natswarm.`, and cannot be renamed because deployed services have it.
 */
export const ownNameLabel = 'compose.natswarm.own-name';

/** Reports whether the service's only replica resolves the service's names to its own address, which it can bind. */
export const resolvesToSelf = ({ Labels, Mode }: ServiceSpec): boolean =>
  wordOf(Labels, ownNameLabel) === 'task' && Mode.Replicated?.Replicas === 1;
