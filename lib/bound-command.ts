/**
 * The kernel kills the child with the thread that started it (PR_SET_PDEATHSIG). If the parent died before the child requested that, the
 * child notices it by its new parent.
 */
const guard = '[ "$PPID" = "$1" ] || exit 1; shift; exec "$@"';

/** Returns a command line that makes a program exit with `parent`, the process that will start it. */
export function boundCommand(
  command: readonly string[],
  parent: number,
): readonly [program: string, ...args: string[]] {
  return ['setpriv', '--pdeathsig', 'KILL', 'sh', '-c', guard, 'sh', String(parent), ...command];
}
