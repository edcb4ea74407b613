// The programs that are installed with natswarm: nats-server and restic. They take precedence over the system's, which are often too old.

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Where the Debian package has them. */
const packageDir = fileURLToPath(new URL('..', import.meta.url));
/** Where `deploy/install` puts them. */
const installerDir = '/usr/local/lib/natswarm/bin';

/** Returns the path of the bundled program or, if there is none, its bare name for a lookup in PATH. */
export const bundledProgram = (name: 'nats-server' | 'restic'): string =>
  [packageDir, installerDir].map((dir) => join(dir, name)).find(existsSync) ?? name;

/** Returns a PATH that finds the bundled restic first, even if the installer adds it later. */
export function pathWithBundledRestic(path = '/usr/bin:/bin'): string {
  const restic = bundledProgram('restic');
  return `${restic === 'restic' ? installerDir : dirname(restic)}:${path}`;
}
