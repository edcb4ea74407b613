import { readPassword } from '../../client/confirm.ts';
import { outcomeOf, type SshConnection } from '../../client/ssh.ts';
import type { Child } from '../../lib/process.ts';

/** Starts a remote command, by default on the server's first connection. */
export type Start = (argv: readonly string[], via?: SshConnection) => Child;

/** Returns a function that starts remote commands through sudo. Prompts for the password if sudo needs one, unless `isBatch`. */
export async function throughSudo(
  ssh: SshConnection,
  destination: string,
  isBatch: boolean,
): Promise<Start> {
  let start: Start = (argv, via = ssh) => via.sudo(argv);
  let tried = await outcomeOf(start(['true']));
  if (tried.code === 1 && process.stdin.isTTY && !isBatch) {
    const password = await readPassword(`[sudo] password for ${destination}: `);
    start = (argv, via = ssh) => {
      // -k: with cached credentials, sudo would leave the password in the command's input
      const child = via.start(['sudo', '-k', '-S', '-p', '', '--', ...argv]);
      child.stdin.write(`${password}\n`);
      return child;
    };
    tried = await outcomeOf(start(['true']));
  }
  if (tried.code === 0) return start;
  throw new Error(
    `${destination}: cannot become root (${tried.stderr.trim().split('\n').at(-1)}). Log in as root, allow sudo without a password, or enter the password in a terminal`,
  );
}
