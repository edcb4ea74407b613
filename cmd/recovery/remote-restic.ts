import { createInterface } from 'node:readline';
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { shellCommand } from '../../client/ssh-address.ts';
import { failureOf } from '../../lib/process.ts';
import { requireSuccess } from '../../storage/volumes/programs.ts';
import type { RemoteRestic } from '../../storage/volumes/restic.ts';
import { installerLibrary } from '../node/archive.ts';
import type { Server } from '../node/server.ts';

/** Prints the path of a restic. One that it had to download is removed when its input ends, which it does with this process. */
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

/** The environment has passwords, so it comes through the input. */
const runScript = 'eval "$(cat)"; exec "$@"';

/** Runs restic on a server, where the repository must be reachable anyway. It installs nothing there. */
export async function resticOn(server: Server): Promise<RemoteRestic> {
  const holder = server.start(['bash', '--norc', '-c', installerLibrary() + findScript]);
  for await (const line of createInterface(holder.stdout)) {
    if (line === 'downloading') server.say('downloading restic into a temporary directory');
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
    child.stdin.end(
      shellCommand(['export', ...Object.entries(env).map(([name, value]) => `${name}=${value}`)]),
    );
    let said = '';
    // the remote program ends with its next output
    const kill = (): boolean => child.kill();
    child.stderr.on(
      'data',
      (text: string) => giveUpOn?.test((said = (said + text).slice(-4_096))) && kill(),
    );
    scope.addEventListener('abort', kill, { once: true });
    const done = child.ended.then((exit) => requireSuccess('restic', exit));
    done.catch(() => undefined);
    const unused = new PassThrough();
    return { stdin: unused, stdout: child.stdout, channel: unused as unknown as Socket, done };
  };
