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
