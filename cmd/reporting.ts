import { userMessage } from '../client/user-message.ts';

/** Prints the command's result, or its error, and ends the program with everything that is still open. */
export async function reporting(run: () => Promise<string | undefined>): Promise<void> {
  try {
    const said = await run();
    if (said !== undefined) process.stdout.write(`${said}\n`);
  } catch (error) {
    process.stderr.write(`natswarm: ${userMessage(error)}\n`);
    process.exitCode = 1;
  }
  process.stdout.write('', () => process.exit());
}

/** Ends quietly when the reader of the output closes it: `natswarm events DIR | head -1`. */
export function endWithReader(): void {
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', ({ code }: NodeJS.ErrnoException) =>
      process.exit(code === 'EPIPE' ? undefined : 1),
    );
}
