import { isIPv6 } from 'node:net';
import { shellQuoted, shellWords } from '../domain/common/shell.ts';

export interface SshAddress {
  readonly user: string | undefined;
  readonly host: string;
  readonly port: string | undefined;
  /** The API socket on that host. */
  readonly socket: string | undefined;
}

/** The syntax of an SSH address. It is strict, so that no part can be mistaken for an option, or for shell syntax in a `ProxyCommand`. */
const addressPattern =
  /^(?:ssh:\/\/)?(?:(\w[\w.@-]*)@)?(?:(\w[\w.-]*)|\[([\da-fA-F:.]+)\])(?::([1-9]\d*))?(?:\/|(\/[\w./-]+))?$/;

export const isSsh = (url: string): boolean => url.startsWith('ssh://');

/** Parses `[ssh://][USER@]HOST[:PORT][/SOCKET]`. */
export function sshAddress(text: string): SshAddress {
  const [, user, name, ip = '', port, socket] = addressPattern.exec(text) ?? [];
  if ((name !== undefined || isIPv6(ip)) && Number(port ?? 22) <= 65_535)
    return { user, host: name ?? ip, port, socket };
  // oxlint-disable-next-line regex/linear-time -- the CLI reads an address that its own user has given
  const shown = JSON.stringify(text.replace(/:(?!\/\/).*@/s, ':***@'));
  throw new Error(
    `invalid SSH destination ${shown}: use [USER@]HOST[:PORT] with IPv6 addresses in brackets, and put other settings in ~/.ssh/config`,
  );
}

/** Formats an address as `[USER@]HOST[:PORT]`. */
export const destinationOf = ({ user, host, port }: SshAddress): string =>
  `${user ? `${user}@` : ''}${isIPv6(host) ? `[${host}]` : host}${port ? `:${port}` : ''}`;

export const sshArguments = ({ user, host, port }: SshAddress): readonly string[] => [
  ...(port ? ['-p', port] : []),
  user ? `${user}@${host}` : host,
];

/** Quotes the arguments as one command for the remote login shell. */
export const shellCommand = (argv: readonly string[]): string => argv.map(shellQuoted).join(' ');

/** Removes terminal control characters from remote output. */
export const printable = (text: string): string => text.replaceAll(/[^\P{Cc}\n\t]/gu, '');

/** Returns the cause and remedy of a failed login, based on the output of ssh. */
export function loginFailure(address: SshAddress, output: string): string {
  const login = `"ssh ${shellWords(sshArguments(address))}"`;
  if (/IDENTIFICATION HAS CHANGED|REVOKED HOST KEY/.test(output))
    return `its host key has changed or was revoked, so the connection may be intercepted. Run ${login} for details, and replace the known key only if you expected this`;
  if (output.includes('Host key verification failed'))
    return `its host key is unknown. Run ${login}, verify the fingerprint and accept it, then try again`;
  const cause = output.trim().split('\n').slice(-3).join('; ').replace(/\.$/, '');
  if (output.includes('Permission denied ('))
    return `${cause}. Check the user name, and authorize your key with ssh-copy-id`;
  const check = `${cause || 'the login failed'}. Check that ${login} works`;
  return output.includes('Connection refused')
    ? `${check}. If the server limits connections, as with "ufw limit ssh", first wait for 30 s`
    : check;
}
