import { isOlder, versionIn } from './requirements.ts';

/** A build of runc, as `runc --version` reports it. */
export interface RuncBuild {
  readonly version: string;
  /** Debian puts the package's version here. */
  readonly commit: string;
}

/**
 * Returns the container escapes of November 2025 that a build has no fix for, or undefined if it has no version number.
 * Upstream fixed them in 1.2.8, 1.3.3 and 1.4.0-rc.3. Ubuntu moved to 1.3.3 instead of backporting the fixes.
 */
export function missingRuncFixes({ version, commit }: RuncBuild): readonly string[] | undefined {
  const release = versionIn(version);
  if (release === undefined) return undefined;
  const firstFixed = isOlder(release, '1.3') ? '1.2.8' : '1.3.3';
  const isEarlyCandidate = /^1\.4\.0[-~]rc\.?[12]\b/.test(version);
  if (!isOlder(release, firstFixed) && !isEarlyCandidate) return [];
  // Debian 13's first security update backported the other two fixes.
  if (commit.startsWith('1.1.15+ds1-2+deb13u')) return ['CVE-2025-52881'];
  return ['CVE-2025-31133', 'CVE-2025-52565', 'CVE-2025-52881'];
}
