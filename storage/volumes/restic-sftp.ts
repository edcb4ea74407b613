/*
 * restic runs ssh for each command, and a backup has at least five. A server with `ufw limit ssh` would refuse that many connections, so
 * the commands of one machine share a login. A script arranges that, because a restore runs restic on servers without natswarm.
 */
import { createHash } from 'node:crypto';
import { limits } from '../../domain/common/limits.ts';
import type { Labels } from '../../domain/model/spec.ts';

/** The sessions that share one SSH login. sshd allows ten by default, and frees them a moment after they end. */
const sessionsPerLogin = 8;
const sessionsMax = 256;
/** An unused connection stays open this long, s. That exceeds ufw's window. */
const idleS = 60;

/**
 * The script that restic runs in place of ssh.
 * Each command locks a free slot, whose number selects its connection. One command at a time may log in. After a failure, the others
 * repeat its error for a while instead of connecting. If the server refuses a shared session, ssh logs in separately. restic quits as soon
 * as this script does, so the script leaves it a moment to print the error.
 */
const script = `
dir=/run/natswarm-sftp/$SFTP_KEY
set -- -oClearAllForwardings=yes -oForwardAgent=no \${SFTP_PORT:+"-p$SFTP_PORT"} \${SFTP_USER:+"-l$SFTP_USER"} -- "$SFTP_HOST"
umask 077
cd /
mkdir -p "$dir" 2>/dev/null && [ -w "$dir" ] || exec ssh -s "$@" sftp
slot=0
until exec 8>"$dir/slot$slot"; flock -n 8 || [ $slot = ${sessionsMax} ]; do slot=$((slot + 1)); done
control=$dir/control$((slot / ${sessionsPerLogin}))
has_just_failed() {
  [ -e "$dir/error" ] && age=$(($(date +%s) - $(stat -c %Y "$dir/error"))) && [ $age -ge 0 ] && [ $age -le ${limits.sshRetryMs / 1_000} ]
}
log_in() {
  rm -f "$control" "$dir/output"
  ssh -fNM -S "$control" -oControlPersist=${idleS} -oConnectTimeout=30 -oServerAliveInterval=15 "$@" </dev/null >"$dir/output" 2>&1 && return
  touch "$dir/output"
  mv "$dir/output" "$dir/error"
  false
}
{
  flock 9
  ssh -S "$control" -O check "$@" 2>/dev/null || { ! has_just_failed && log_in "$@"; } || ! cat "$dir/error" >&2
} 9>"$dir/lock" && ssh -S "$control" -oControlMaster=no -s "$@" sftp || { sleep 0.2; exit 255; }`;

/** The option that makes restic run the script. restic parses it as CSV, so it contains neither commas nor double quotes. */
const option = "--option=sftp.command=sh -c 'IFS=; set -f; eval $SFTP_SCRIPT'";

interface Login {
  readonly user: string;
  readonly host: string;
  readonly port: string;
}

/** Reads `sftp:[USER@]HOST:PATH` and `sftp://[USER@]HOST[:PORT]/PATH`. A user name may contain `@`. */
function sftpLoginOf(location: string): Login | undefined {
  if (!location.startsWith('sftp:')) return undefined;
  if (!location.startsWith('sftp://')) {
    const names = (location.split(':')[1] ?? '').split('@');
    return { user: names.slice(0, -1).join('@'), host: names.at(-1) ?? '', port: '' };
  }
  try {
    const { username, hostname, port } = new URL(location);
    return { user: decodeURIComponent(username), host: hostname.replace(/^\[(.*)]$/, '$1'), port };
  } catch {
    // restic reports an invalid location itself
    return undefined;
  }
}

/** Returns the arguments and variables with which restic shares its SSH connection; none for other kinds of storage. */
export function sharedLogin(location: string): { args: readonly string[]; env: Labels } {
  const login = sftpLoginOf(location);
  if (login === undefined) return { args: [], env: {} };
  const env = {
    SFTP_SCRIPT: script,
    SFTP_KEY: createHash('sha256').update(JSON.stringify(login)).digest('hex').slice(0, 16),
    SFTP_USER: login.user,
    SFTP_HOST: login.host,
    SFTP_PORT: login.port,
  };
  return { args: [option], env };
}
