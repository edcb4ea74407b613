/** The outcome of a diagnostic check. `bad`: a feature does not work. `unknown`: the check was not possible. */
export type FindingLevel = 'ok' | 'warning' | 'bad' | 'unknown';

export interface Check {
  /** Names the check for programs, and never changes. A check of several objects has a finding for each. */
  readonly id: string;
  /** What was checked. */
  readonly of: string;
}

/** The result of one diagnostic check. */
export interface Finding extends Check {
  readonly verdict: FindingLevel;
  /** The message for the user. */
  readonly said: string;
  /** What to do; absent if nothing needs to be done. */
  readonly todo?: string;
}
