// Node.js starts a program by forking itself, which in the daemon costs several times as much CPU as a short program does. A launcher is
// a small shell that stays, and forks in its place. It reads arguments and input as data, and never evaluates them.

import { randomUUID } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { type Child, type Outcome, outputMax, runProcess, startProcess } from '../lib/process.ts';

/**
 * The launcher's shell script. A request consists of lines: PATH, the program's input, the number of words in the command, and then one
 * line per word. After the program exits, the script prints the end mark and the exit code to both stdout and stderr.
 */
const script = `IFS=; read -r mark
while read -r PATH && read -r input && read -r count; do
  set --
  while [ $# -lt "$count" ]; do read -r word || exit; set -- "$@" "$word"; done
  printf %b "$input" 2>/dev/null | exec "$@"
  code=$? input=
  echo "$mark$code"; echo "$mark$code" >&2
done`;

/** A shell reads its input byte by byte, so a longer request is slower than a fork. */
const requestLengthMax = 4_096;
/** The maximum number of launchers. While all of them are busy, further programs are started directly. */
export const launchersMax = 4;
/** A shell's exit codes for a program that it could not start. */
const notStarted = [126, 127];

class Launcher {
  /** A random text that the shell prints after each program, to mark the end of its output. */
  readonly #mark = randomUUID();
  readonly #child: Child = startProcess(['/bin/sh', '-c', script], { detached: true });
  isBusy = false;

  constructor() {
    const { stdin, stdout, stderr } = this.#child;
    // The shell must not keep this process alive. It cannot outlive this process either, because it exits when its stdin closes.
    for (const handle of [this.#child, stdin, stdout, stderr]) (handle as Socket).unref();
    stdout.setEncoding('utf8');
    stdin.write(`${this.#mark}\n`);
  }

  get isAlive(): boolean {
    return this.#child.stdin.writable && this.#child.stdout.readable;
  }

  async run(request: string, timeoutMs: number): Promise<Outcome> {
    const { stdin, stdout, stderr } = this.#child;
    let isTimedOut = false;
    const timer = setTimeout(() => {
      isTimedOut = true;
      this.#kill();
    }, timeoutMs);
    this.isBusy = true;
    stdin.write(request);
    const [out, err] = await Promise.all([this.#read(stdout), this.#read(stderr)]);
    clearTimeout(timer);
    this.isBusy = false;
    const signal = out.code === null ? 'SIGKILL' : null;
    return { stdout: out.text, stderr: err.text.trim(), code: out.code, signal, isTimedOut };
  }

  /** Reads up to the mark. The code is null if the launcher has ended first. */
  #read(stream: Readable): Promise<{ text: string; code: number | null }> {
    return new Promise((resolve) => {
      let text = '';
      let tail = '';
      const finish = (): void => {
        stream.off('data', take).off('close', finish);
        const [output = '', code] = text.split(this.#mark);
        resolve({ text: output, code: code?.endsWith('\n') ? Number(code) : null });
      };
      const take = (chunk: string): void => {
        text += chunk;
        tail = (tail + chunk).slice(-2 * this.#mark.length);
        if (tail.endsWith('\n') && tail.includes(this.#mark)) finish();
        else if (text.length > outputMax) this.#kill();
      };
      stream.on('data', take).on('close', finish);
    });
  }

  /** Kills the launcher's process group, which includes its program. */
  #kill(): void {
    const { pid, stdout, stderr } = this.#child;
    for (const stream of [stdout, stderr]) stream.destroy();
    try {
      if (pid !== undefined) process.kill(-pid, 'SIGKILL');
    } catch {
      // The group has already ended.
    }
  }
}

let launchers: Launcher[] = [];

/** Returns a launcher that is not busy, and starts a new one if the limit allows. Returns undefined if all are busy. */
function idleLauncher(): Launcher | undefined {
  launchers = launchers.filter(({ isAlive }) => isAlive);
  if (launchers.length < launchersMax && launchers.every(({ isBusy }) => isBusy))
    launchers.push(new Launcher());
  return launchers.find(({ isBusy }) => !isBusy);
}

/** Runs a program like `runProcess`, but cheaper. It must leave no process behind, which would share its outputs with later programs. */
export async function launch(
  command: readonly string[],
  { input = '', timeoutMs }: { readonly input?: string | undefined; readonly timeoutMs: number },
): Promise<Outcome> {
  const escaped = input.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');
  const lines = [process.env['PATH'] ?? '', escaped, `${command.length}`, ...command];
  const request = `${lines.join('\n')}\n`;
  // The protocol has one value per line, so only short requests in printable ASCII use a launcher.
  const fits = request.length <= requestLengthMax && lines.every((line) => /^[\t -~]*$/.test(line));
  const outcome = fits ? await idleLauncher()?.run(request, timeoutMs) : undefined;
  // A direct start reports why a program cannot be started.
  if (outcome === undefined || notStarted.includes(outcome.code ?? 0))
    return runProcess(command, { input, timeoutMs });
  return outcome;
}
