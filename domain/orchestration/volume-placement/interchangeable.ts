import type { Service } from '../../model/objects.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import type { View } from '../../store/view.ts';
import { type Claimant, firstSlotOf, stableName, volumePolicyOf, withSidecars } from './claims.ts';
import { mountsOf } from './mounts.ts';

/** Reports whether a mount's source is a template that gives each slot a different volume or path. */
export const isPerSlot = (source: string, slot: Claimant): boolean =>
  stableName(source, slot) !== stableName(source, { ...slot, slot: slot.slot + 1 });

const hasPerSlotStorage = (slot: Claimant): boolean =>
  mountsOf({ spec: { TaskTemplate: slot.spec } }).some(({ Source = '' }) =>
    isPerSlot(Source, slot),
  );

/**
 * Reports whether one replica can serve in place of another. A policy, a quorum or per-slot storage declares that it matters which replica
 * has which data; without them, the replicas are pinned only as a precaution.
 */
export const hasInterchangeableReplicas = (view: View, service: Service): boolean =>
  volumePolicyOf(view, service) === 'default' &&
  !isMemberSpec(service.spec) &&
  !withSidecars(view, firstSlotOf(service)).some(hasPerSlotStorage);
