import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';

/* The files that restic needs from its node, which its sandbox must provide. */

/**
 * A wrapper script that passes CA certificates to restic as a file, without leaving one on the node. A sandbox has no /dev/fd, but its own
 * /tmp.
 */
export const withRoots = `[ -d /dev/fd ] || { echo "$ROOTS" >/tmp/roots.pem; exec "$0" --cacert=/tmp/roots.pem "$@"; }
exec "$0" --cacert=/dev/fd/5 "$@" 5<<END\n$ROOTS\nEND`;

/** The system files that restic needs for host names, user names and the system's CAs. */
export const systemFiles = [
  'resolv.conf',
  'hosts',
  'nsswitch.conf',
  'passwd',
  'group',
  'ssl/certs',
  'ssl/cert.pem',
  'ssl/ca-bundle.pem',
  'pki/tls/certs',
  'pki/ca-trust',
  'ca-certificates',
].map((name) => `/etc/${name}`);

/** Returns the path of the restic binary with symbolic links resolved, because they may lead out of a sandbox. */
export function resticPath(): string {
  const found = (process.env['PATH'] ?? '')
    .split(':')
    .map((dir) => join(dir, 'restic'))
    .find(existsSync);
  return found === undefined ? 'restic' : realpathSync(found);
}
