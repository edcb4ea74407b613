import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { labelOf } from './read.ts';

/** A service with this label protects its stack from mistakes (`domain/releases/protection.ts`). */
export const protectLabel = 'natswarm.protect';

export const hasProtection = (labels: Labels | null | undefined): boolean =>
  labelOf(labels ?? {}, protectLabel) === 'true';

/** Copies the service's present protection into the spec that a rollback restores, so that no rollback ends it. */
export const withProtectionOf = (present: ServiceSpec, restored: ServiceSpec): ServiceSpec =>
  hasProtection(present.Labels)
    ? { ...restored, Labels: { ...restored.Labels, [protectLabel]: 'true' } }
    : restored;
