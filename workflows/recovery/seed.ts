import { packBackup } from '../../actors/manager/replica/backup.ts';
import { decodeCheckpoint, encodeCheckpoint } from '../../actors/manager/replica/checkpoint.ts';
import { outcomeOf } from '../../client/ssh.ts';
import { waitFor } from '../../client/wait.ts';
import type { SwarmRestore } from '../../domain/model/swarm-restore.ts';
import { restoredState } from '../../domain/volumes/recovery/restored-state.ts';
import { formatUnlockKey, newKey } from '../../pki/mod.ts';
import { sealBackup } from './state-backup.ts';
import { installLock, outputOf, type Server } from '../node/server.ts';
import type { SavedState } from './read-backups.ts';

/**
 * A script that runs `natswarm restore` with the daemon's settings. It reads the key and the backup from stdin, and keeps them in memory.
 * Once it has both, it leaves a running daemon even if the connection is lost. Its arguments are the backup's length, the address to
 * advertise, and a fallback address.
 */
const seedScript = `
set -e
trap '' HUP PIPE
umask 077
dir=$(mktemp -d -p /run)
trap 'rm -rf "$dir"' EXIT
read -r key; echo "$key" >"$dir/key"
cat >"$dir/backup"
[ "$(stat -c %s "$dir/backup")" = "$1" ]
exec 9>${installLock}; flock 9
[ ! -e /var/lib/natswarm/node.json ] || exit 0
trap 'rm -rf "$dir"; systemctl start sockets.target natswarm' EXIT
systemctl stop 'natswarm*.socket' natswarm.service
restore() {
  systemd-run --quiet --wait --pipe --collect --property EnvironmentFile=-/etc/default/natswarm \\
    "$(command -v natswarm)" restore "$dir/backup" --key-file "$dir/key" "$@" </dev/null >"$dir/output" 2>&1
}
restore \${2:+--advertise-addr "$2"} ||
  { [ -z "$2" ] && grep -q 'multiple addresses' "$dir/output" && restore --advertise-addr "$3"; } ||
  { cat "$dir/output" >&2; exit 1; }`;

/** Makes a server the only manager of the restored swarm. */
export async function seed(
  server: Server,
  saved: SavedState,
  restore: SwarmRestore,
  advertiseAddr = '',
): Promise<void> {
  server.report("restoring the swarm's state");
  const { backup, store, images, settings: text } = saved;
  const settings = { text, data: Buffer.from(text).toString('base64') };
  const objects = restoredState(store, { restore, images, settings, now: Date.now() });
  const data = encodeCheckpoint({ ...decodeCheckpoint(backup.data), objects });
  const key = newKey();
  const sealed = sealBackup(packBackup({ ...backup, data }), key);
  const args = [`${sealed.length}`, advertiseAddr, server.facts.sshAddress ?? ''];
  const input = Buffer.concat([Buffer.from(`${formatUnlockKey(key)}\n`), sealed]);
  outputOf(
    await outcomeOf(server.start(['bash', '--norc', '-c', seedScript, 'seed', ...args]), input),
    'the restore',
  );
}

const startLimitS = 60;

/** Waits for a node's daemon, and unlocks it with the backup's key. With autolock, a manager starts locked. */
export async function untilUnlocked(server: Server, { store }: SavedState): Promise<void> {
  const readSwarm = () => server.swarm().catch(() => undefined);
  const { LocalNodeState } = await waitFor(`the daemon of ${server.name}`, readSwarm, startLimitS);
  if (LocalNodeState !== 'locked') return;
  server.report('unlocking the manager');
  await server.sendRequest('POST', '/swarm/unlock', { UnlockKey: store.cluster()?.unlockKey });
}
