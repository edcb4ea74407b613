import type { CaTools } from '../ca/ports.ts';
import type { NodeRole } from '../model/spec.ts';
import type { NextRun } from '../spec/schedule-labels.ts';
import type { Change } from '../store/changes.ts';
import type { Context, View } from '../store/view.ts';

export interface NetworkPlugin {
  /** Its full name in the engine, such as `name:latest`. */
  readonly name: string;
  /** Whether its networks connect several nodes. */
  readonly isGlobal: boolean;
}

/** Inputs of commands besides the state. */
export interface CommandContext extends Context {
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** Creates a join token for this root (`SWMTKN-1-…`). */
  readonly newJoinToken: (role: NodeRole, rootPem: string) => string;
  /** Creates a key that locks managers (`SWMKEY-1-…`). */
  readonly newUnlockKey: () => string;
  /** Without it, schedules are refused. */
  readonly nextRun?: NextRun;
  /** The Docker plugin that a new network needs. */
  readonly networkPlugin?: NetworkPlugin | undefined;
  /** Without them, requests that need the CA are refused. */
  readonly ca?: CaTools;
}

export interface Decision {
  /** Applied in one transaction, all or none. */
  readonly changes: readonly Change[];
  /** Returned to the caller when the changes are durable. */
  readonly result: unknown;
}

/**
 * A command of the cluster. `decide` is pure and may run again on a newer view. It validates the body, which comes unchecked from the
 * API or from a client of the bus, and throws a `Fault` with Docker's text.
 */
export interface Command {
  /** The end of its subject, such as `service.create`. */
  readonly name: string;
  decide(view: View, ctx: CommandContext, body: unknown): Decision;
}
