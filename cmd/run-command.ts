import tab from '@bomb.sh/tab/commander';
import { addCommands, program } from './program.ts';
import { exitOnBrokenPipe } from './reporting.ts';
import { commandFirst, dockerHint } from './docker-compat.ts';

/** Runs every command but the daemon. */
export async function runCommand(): Promise<void> {
  addCommands();
  // `natswarm complete bash` prints the shell's completion of all commands
  tab(program);
  exitOnBrokenPipe();
  const args = commandFirst(process.argv.slice(2));
  const hint = dockerHint(args);
  if (hint !== undefined) program.showHelpAfterError(false).error(hint);
  // the daemon parses process.argv again
  process.argv.splice(2, Infinity, ...args);
  await program.parseAsync();
}
