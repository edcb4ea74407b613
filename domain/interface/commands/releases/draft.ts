import { assert } from '../../../common/assert.ts';
import type { Command, CommandContext } from '../command.ts';
import { Fault } from '../../../common/errors.ts';
import type { Change } from '../../../store/changes.ts';
import { Store } from '../../../store/store.ts';
import type { Context, View } from '../../../store/view.ts';

const unused = (): never => assert(false, 'this step needs no names, keys or digests') as never;

/** Decides several commands, each on the result of those before, so that they become one transaction. */
export class Draft {
  readonly view: Store;
  readonly ctx: CommandContext;
  readonly changes: Change[] = [];
  readonly warnings: string[] = [];

  constructor(view: View, ctx: Context | CommandContext) {
    this.view = Store.copyOf(view);
    this.ctx = {
      random: unused,
      newJoinToken: unused,
      newUnlockKey: unused,
      sha256: unused,
      ...ctx,
    };
  }

  apply(...changes: readonly Change[]): void {
    this.view.apply({ index: this.view.index + 1, at: this.ctx.now, changes });
    this.changes.push(...changes);
  }

  /** Decides a command on the draft, applies its changes, and returns the ID in its result. */
  run(command: Command, body: object): string {
    const { changes, result } = command.decide(this.view, this.ctx, body);
    const { id = '', warnings } = result as { id?: string; warnings?: readonly string[] | null };
    this.apply(...changes);
    this.warnings.push(...(warnings ?? []));
    return id;
  }
}

export interface Step {
  readonly name: string;
  readonly run: () => void;
}

/** Repeats refused steps while others succeed: one service may need a port that another gives up. Returns the remaining refusals. */
export function inAnyOrder(steps: readonly Step[]): readonly Fault[] {
  const refused = steps.flatMap((step) => {
    try {
      step.run();
      return [];
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      return { step, fault: new Fault(error.code, `${step.name}: ${error.message}`, 'daemon') };
    }
  });
  return refused.length > 0 && refused.length < steps.length
    ? inAnyOrder(refused.map(({ step }) => step))
    : refused.map(({ fault }) => fault);
}
