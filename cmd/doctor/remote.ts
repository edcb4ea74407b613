import { withFailover } from '../../client/failover.ts';
import { type DaemonHost, defaultSocket } from '../../client/host.ts';
import { outcomeOf, SshConnection } from '../../client/ssh.ts';
import { sshAddress } from '../../client/ssh-address.ts';
import type { DoctorOptions } from './examine.ts';

const asRootIfPossible =
  'if [ "$(id -u)" != 0 ] && sudo -n true 2>/dev/null; then exec sudo -n "$@"; else exec "$@"; fi';

/** Runs `natswarm doctor` on an `ssh://` host: most checks examine the machine that they run on. */
export async function examineRemote(
  host: DaemonHost,
  { stateDir, runDir, json }: DoctorOptions,
): Promise<string> {
  // Do not fail over just because the daemon is down: that server is the one to examine.
  const { url } = await withFailover(host, { needsDaemon: false });
  const address = sshAddress(url);
  const ssh = await SshConnection.to(address);
  const doctor = ['natswarm', 'doctor', '--host', address.socket ?? defaultSocket];
  doctor.push('--state-dir', stateDir, '--run-dir', runDir, ...(json === true ? ['--json'] : []));
  const { code, stdout, stderr } = await outcomeOf(
    ssh.start(['sh', '-c', asRootIfPossible, 'sh', ...doctor]),
  );
  if (code > 1 || stdout === '')
    throw new Error(`cannot run natswarm doctor on ${url}: ${stderr.trim() || 'connection lost'}`);
  process.exitCode = code;
  return stdout.trimEnd();
}
