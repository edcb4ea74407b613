import { userMessage } from '../client/user-message.ts';
import type { Summary } from '../workflows/summary.ts';

/** Runs a command, prints its result or error, and exits the process even if connections are still open. */
export async function runAndExit(run: () => Promise<string | Summary | undefined>): Promise<void> {
  try {
    const result = await run();
    const { text, isComplete } =
      typeof result === 'object' ? result : { text: result, isComplete: true };
    if (text !== undefined) process.stdout.write(`${text}\n`);
    if (!isComplete) process.exitCode = 1;
  } catch (error) {
    process.stderr.write(`natswarm: ${userMessage(error)}\n`);
    process.exitCode = 1;
  }
  process.stdout.write('', () => process.exit());
}

/** Makes the process exit quietly when the reader closes its output, as in `natswarm events DIR | head -1`. */
export function exitOnBrokenPipe(): void {
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', ({ code }: NodeJS.ErrnoException) =>
      process.exit(code === 'EPIPE' ? undefined : 1),
    );
}
