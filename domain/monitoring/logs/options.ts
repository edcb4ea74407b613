export interface LogQuery {
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly follow: boolean;
  readonly timestamps: boolean;
  /** Prefix each line with the log driver's extra attributes, as the engine does with `details=1`. */
  readonly details: boolean;
  /** Unix time in seconds with up to nine decimals; '' for all. */
  readonly since: string;
  readonly tail: string;
}
