import { scaleRuleOf } from '../../../domain/spec/labels/scale.ts';
import type { Seen } from './audit.ts';
import { Violation } from './violation.ts';

/** A service shrinks only when it has needed fewer tasks for five minutes, the last of which may be a look of ten seconds ago, ms. */
const calmMs = 285_000;

/** A service scales within its bounds, step by step, and does not flap. */
export class ScalingCheck {
  /** By service: when it last grew by its load, by the log's clock. */
  readonly #grownAt = new Map<string, number>();

  readonly record = ({ seq, entry, applied }: Seen): void => {
    for (const { kind, id, before, after } of applied) {
      if (kind !== 'service' || after?.scaled === undefined) continue;
      if (after.scaled === before?.scaled) continue;
      const { from, to } = after.scaled;
      const broken = (what: string): never => {
        throw new Violation(
          'scaling',
          `record ${seq}: ${after.spec.Name} goes from ${from} to ${to} tasks, ${what}`,
        );
      };
      const { min, max } = scaleRuleOf(after.spec) ?? { min: 0, max: 0 };
      if (to < min || to > max) broken(`outside of ${min} to ${max}`);
      if (after.spec.Mode.Replicated?.Replicas !== to) broken('and has another number');
      if (to > Math.max(2 * from, from + 4)) broken('in one step');
      if (to > from) this.#grownAt.set(id, entry.at);
      else if (entry.at - (this.#grownAt.get(id) ?? 0) < calmMs) broken('and has just grown');
    }
  };
}
