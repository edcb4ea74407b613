/*
 * A rotation (`natswarm secret update`) often replaces a value that has leaked, and old copies of a project still have that value. The rules:
 *
 * 1. A secret records salted digests of the last values that rotations have replaced. It records none for a value that a deploy replaces.
 * 2. A deploy with a recorded value keeps the current one.
 * 3. A rotation can set any value, and removes that value's digest.
 */
import { limits } from '../common/limits.ts';
import type { ContentChange, Dependency, ValueDigest } from '../model/dependency.ts';
import { shellWord } from '../common/shell.ts';

/** Returns the hex-encoded SHA-256 of a text. */
export type Sha256 = (text: string) => string;

/** Returns the bytes of base64 data without a byte order mark, carriage returns or trailing white space, which editors and Git add. */
const bareValueOf = (data: string): string =>
  atob(data)
    .replace(/^\xEF\xBB\xBF/, '')
    .replaceAll('\r', '')
    .trimEnd();

const digestOf = (sha256: Sha256, salt: string, data: string): string =>
  sha256(`${salt}:${bareValueOf(data)}`);

const isDigestOf = (sha256: Sha256, { salt, digest }: ValueDigest, data: string): boolean =>
  digestOf(sha256, salt, data) === digest;

/** Decides what a deploy with this data does to a secret or config. Empty data leaves it `unchanged`; `kept` means that rule 2 applies. */
export function contentChangeOf(sha256: Sha256, current: Dependency, data: string): ContentChange {
  if (data === '' || data === current.spec.Data) return 'unchanged';
  return current.rotatedValues?.some((one) => isDigestOf(sha256, one, data)) ? 'kept' : 'changed';
}

/** Returns a secret's digests after a rotation to this data. The ID of the replaced version is random, so it serves as the salt. */
export function rotatedValuesAfter(
  sha256: Sha256,
  { id: salt, spec, rotatedValues = [] }: Dependency,
  data: string,
): readonly ValueDigest[] {
  const others = rotatedValues.filter((one) => !isDigestOf(sha256, one, data));
  const replaced = spec.Data === data ? [] : [{ salt, digest: digestOf(sha256, salt, spec.Data) }];
  return [...others, ...replaced].slice(-limits.rotatedValuesMax);
}

export const rotatedSecretWarning = (name: string): string =>
  `Warning: secret ${name} keeps its current value, because "natswarm secret update" has replaced the value in this deploy. Put the current value into the project, or restore the old one with "natswarm secret update ${shellWord(name)} FILE".`;
