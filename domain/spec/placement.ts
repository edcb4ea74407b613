import type { Placement } from '../model/spec.ts';
import { parseConstraints } from './constraint.ts';
import { compact } from '../common/compact.ts';
import type { TypeOf } from '../model/decode.ts';
import type { placementType } from '../model/task-types.ts';

export function placementFrom(wire: TypeOf<typeof placementType>): Placement {
  const { Constraints, MaxReplicas, Platforms } = wire;
  const spreads = wire.Preferences?.flatMap(({ Spread }) => (Spread === null ? [] : [{ Spread }]));
  const Preferences = spreads?.length === 0 ? undefined : spreads;
  return compact({ Constraints, Preferences, MaxReplicas, Platforms });
}

export function checkPlacement(placement: Placement | undefined): void {
  parseConstraints(placement?.Constraints ?? []);
}
