import { createInterface } from 'node:readline/promises';

/** Prompts on the terminal. Resolves with the trimmed input, which is empty after Ctrl-C or Ctrl-D. */
export function promptLine(prompt: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  return new Promise<string>((resolve) => {
    terminal.once('line', (line) => resolve(line.trim())).once('close', () => resolve(''));
    terminal.setPrompt(prompt);
    terminal.prompt();
  }).finally(() => terminal.close());
}

/**
 * Prompts for confirmation and reports whether the user agreed. Throws if there is no terminal.
 * @param action Completes the error message "add --force to …".
 */
export async function isConfirmed(consequence: string, action: string): Promise<boolean> {
  if (!process.stdin.isTTY) throw new Error(`add --force to ${action}`);
  const response = await promptLine(`${consequence} Are you sure you want to continue? [y/N] `);
  return /^y(es)?$/i.test(response);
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
