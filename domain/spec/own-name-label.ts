import type { ServiceSpec } from '../model/spec.ts';
import { wordOf } from './labels.ts';

/** Deployed services have it, so it keeps this name without the usual prefix. */
export const ownNameLabel = 'compose.natswarm.own-name';

/** Whether the service's only replica resolves the service's names to its own address, which it can bind. */
export const resolvesToSelf = ({ Labels, Mode }: ServiceSpec): boolean =>
  wordOf(Labels, ownNameLabel) === 'task' && Mode.Replicated?.Replicas === 1;
