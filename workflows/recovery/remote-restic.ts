import { createInterface } from 'node:readline';
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { shellCommand } from '../../client/ssh-address.ts';
import { failureOf } from '../../lib/process.ts';
import { requireSuccess } from '../../storage/volumes/programs.ts';
import type { RemoteRestic } from '../../storage/volumes/restic.ts';
import { installerLibrary } from '../node/archive.ts';
import type { Server } from '../node/server.ts';

/** A script that prints restic's path, and downloads it if needed. The download is deleted when this process exits and closes stdin. */
const findScript = `
for restic in "$NATSWARM_BIN/restic" /usr/lib/natswarm/restic "$(command -v restic)"; do
  [ ! -x "$restic" ] || { echo "restic=$restic"; exit; }
done
NATSWARM_BIN=$(mktemp -d)
trap 'rm -rf "$NATSWARM_BIN"' EXIT
trap '' HUP PIPE
echo downloading
fetch_restic >&2 </dev/null || unpack_binary restic restic >&2 </dev/null || exit 1
echo "restic=$NATSWARM_BIN/restic"
cat >/dev/null`;

/**
 * A script that runs a program. Its environment contains passwords, so it arrives base64-encoded as the first line of stdin. Closing
 * stdin kills the program, because SSH forwards no signals.
 */
const runScript = `
read -r line; eval "$(echo "$line" | base64 -d)"
exec 3<&0
{ cat <&3; kill -KILL $$; } >/dev/null 2>&1 &
exec "$@" </dev/null 3<&-`;

/** Returns a launcher that runs restic on a server, from which the repository must be reachable anyway. It installs nothing there. */
export async function resticOn(server: Server): Promise<RemoteRestic> {
  const holder = server.start(['bash', '--norc', '-c', installerLibrary() + findScript]);
  for await (const line of createInterface(holder.stdout)) {
    if (line === 'downloading') server.report('downloading restic into a temporary directory');
    if (line.startsWith('restic='))
      return { path: line.slice('restic='.length), launch: launcherOn(server) };
  }
  throw new Error(
    `cannot get restic (${failureOf(await holder.ended)
      .split('\n')
      .at(-1)}); install it there`,
  );
}

const launcherOn =
  (server: Server): RemoteRestic['launch'] =>
  (command, { env = {}, scope, giveUpOn }) => {
    const child = server.start(['sh', '-c', runScript, 'sh', ...command]);
    const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    child.stdin.write(
      `${Buffer.from(shellCommand(['export', ...variables])).toString('base64')}\n`,
    );
    let stderrTail = '';
    const kill = (): unknown => child.stdin.end();
    child.stderr.on(
      'data',
      (text: string) => giveUpOn?.test((stderrTail = (stderrTail + text).slice(-4_096))) && kill(),
    );
    scope.addEventListener('abort', kill, { once: true });
    const done = child.ended.then((exit) => requireSuccess('restic', exit));
    done.catch(() => undefined);
    const unused = new PassThrough();
    return { stdin: unused, stdout: child.stdout, channel: unused as unknown as Socket, done };
  };
