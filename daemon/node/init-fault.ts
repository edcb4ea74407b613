import { daemonFault } from '../../domain/common/errors.ts';

/** The server is started by a shell: its exit codes for a program that cannot run, and for one that does not exist. */
const notRunnable = /ended \(code 12[67]\): (?:sh: \d+: exec: )?(.*)/s;

/** Converts the error of a failed `swarm init` to a message for the user, with a solution if one is known. */
export function asInitFault(error: unknown): unknown {
  const { code, message } = error as { readonly code?: unknown; readonly message?: string };
  const reason = notRunnable.exec(message ?? '')?.[1];
  if (reason !== undefined)
    return daemonFault(
      'Unknown',
      `cannot run nats-server: ${reason}; specify its path with --nats-server`,
    );
  return code === 'port-taken' || code === 'too-old'
    ? daemonFault('Unknown', message ?? '')
    : error;
}
