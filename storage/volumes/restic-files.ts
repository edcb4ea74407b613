import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';

/* What restic needs from its node. */

/** Passes the certificates as a file without leaving one on the node. A sandbox has no /dev/fd, but its own /tmp. */
export const withRoots = `[ -d /dev/fd ] || { echo "$ROOTS" >/tmp/roots.pem; exec "$0" --cacert=/tmp/roots.pem "$@"; }
exec "$0" --cacert=/dev/fd/5 "$@" 5<<END\n$ROOTS\nEND`;

/** For host names, user names and the system's CAs. */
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

/** Without links, which may lead out of a sandbox. */
export function resticPath(): string {
  const found = (process.env['PATH'] ?? '')
    .split(':')
    .map((dir) => join(dir, 'restic'))
    .find(existsSync);
  return found === undefined ? 'restic' : realpathSync(found);
}
