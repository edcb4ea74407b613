/** The options of `natswarm logs`. */
export interface LogFlags {
  readonly host?: string;
  readonly since?: Date;
  readonly until?: Date;
  /** Infinite for all lines. */
  readonly tail?: number;
  readonly follow?: boolean;
  readonly json?: boolean;
}
