/** Fields that older versions of Docker Compose, such as Debian 13's 2.26.1, print in another form than current ones. */

export interface FileUse {
  readonly source: string;
  readonly target?: string;
  readonly uid?: string;
  readonly gid?: string;
  /** An octal string, or a number from older versions of Compose. */
  readonly mode?: string | number;
}
export interface ComposeDevice {
  readonly source: string;
  readonly target?: string;
  readonly permissions?: string;
}

/** Matches numbers that more likely stem from a quoted mode than an unquoted one. For example, both "0400" and 0620 print as 400. */
const quotedMode = /^(?:4[04]|[1-5]00|111|404|44[04]|5[4-7][0-7]|[67][0-7]{2})$/;

/**
 * Returns the permission bits of a secret or config. Current versions print an octal string. Older ones print a number:
 * 256 for `0400`, but 400 for `"0400"` or a variable, which they parse as decimal.
 */
export function modeBits(mode: string | number): number {
  const digits = String(mode);
  return typeof mode === 'string' || quotedMode.test(digits) ? Number.parseInt(digits, 8) : mode;
}

/** Normalizes a device, which older Compose versions print as `SOURCE[:TARGET][:PERMISSIONS]`. */
export function deviceOf(device: ComposeDevice | string): ComposeDevice {
  if (typeof device !== 'string') return device;
  const [source = '', ...rest] = device.split(':');
  const [target = source, permissions = 'rwm'] = /^[rwm]+$/.test(rest.join())
    ? [source, ...rest]
    : rest;
  return { source, target, permissions };
}

export interface ComposeBuild {
  readonly labels?: Readonly<Record<string, string>>;
  readonly context?: string;
  readonly dockerfile?: string;
  readonly dockerfile_inline?: string;
  readonly target?: string;
  readonly pull?: boolean;
  readonly args?: Readonly<Record<string, string | null>>;
  readonly additional_contexts?: Readonly<Record<string, string>>;
  readonly tags?: readonly string[];
}
