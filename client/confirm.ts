import { createInterface } from 'node:readline/promises';

/**
 * Asks on the terminal. Throws without one.
 * @param action completes "add --force to …"
 */
export async function isConfirmed(consequence: string, action: string): Promise<boolean> {
  if (!process.stdin.isTTY) throw new Error(`add --force to ${action}`);
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await terminal.question(
    `${consequence} Are you sure you want to continue? [y/N] `,
  );
  terminal.close();
  return /^y(es)?$/i.test(answer.trim());
}

export async function readPassword(prompt: string): Promise<string> {
  // without an output, nothing is echoed
  const terminal = createInterface({ input: process.stdin, terminal: true });
  const cancel = (): never => process.exit(130);
  process.stderr.write(prompt);
  const password = await terminal.once('close', cancel).question('');
  terminal.off('close', cancel).close();
  process.stderr.write('\n');
  return password;
}
