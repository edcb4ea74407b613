import { getJsonOfAnyVersion } from '../../client/client.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { missingRuncFixes, type RuncBuild } from '../../domain/common/runc.ts';
import { run } from '../../netplane/run.ts';

interface EngineComponent {
  readonly Name: string;
  readonly Version: string;
  readonly Details?: { readonly GitCommit?: string };
}

/** Returns the runc that the engine uses, which may differ from the one on this user's PATH. */
export async function engineRunc(host: string | undefined): Promise<RuncBuild | undefined> {
  const response = await getJsonOfAnyVersion<{
    readonly Components?: readonly EngineComponent[] | null;
  }>(host, '/version').catch(() => undefined);
  const runc = response?.Components?.find(({ Name }) => Name === 'runc');
  return runc && { version: runc.Version, commit: runc.Details?.GitCommit ?? '' };
}

/** Returns the runc on the PATH, for use when the daemon does not respond. */
export async function localRunc(): Promise<RuncBuild | undefined> {
  const output = await run(['runc', '--version']).catch(() => '');
  const version = /^runc version (\S+)/.exec(output)?.[1];
  const commit = /^commit: (\S+)/m.exec(output)?.[1] ?? '';
  return version === undefined ? undefined : { version, commit };
}

/** Reports missing security fixes as a warning, because containers still run and `node add` must succeed. */
export function runcFinding(build: RuncBuild | undefined): Finding {
  const check = { id: 'program-runc', of: 'runc' };
  const missing = build && missingRuncFixes(build);
  if (build === undefined || missing === undefined) {
    const said = 'its version is not available, or the engine uses another runtime';
    return { ...check, verdict: 'unknown', said };
  }
  if (missing.length === 0) return { ...check, verdict: 'ok', said: build.version };
  return {
    ...check,
    verdict: 'warning',
    said: `${build.version} is vulnerable to container escapes: ${missing.join(', ')}`,
    todo: 'upgrade its package. If the warning remains, as on Debian 12 and 13, install the latest binary from https://github.com/opencontainers/runc/releases as /usr/local/sbin/runc; no restart is needed. Do this on each server, because only this one was checked. See docs/security.md#update-runc',
  };
}
