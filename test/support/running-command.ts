import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';

/** A command whose output a test watches while it runs. */
export class RunningCommand implements AsyncDisposable {
  stdout = '';
  stderr = '';
  /** Resolves with the exit code. */
  readonly ended: Promise<unknown>;
  readonly child: ChildProcessWithoutNullStreams;

  constructor([program = '', ...args]: readonly string[]) {
    this.child = spawn(program, args, { env: { PATH: process.env['PATH'] } });
    this.child.stdout.setEncoding('utf8').on('data', (text: string) => (this.stdout += text));
    this.child.stderr.setEncoding('utf8').on('data', (text: string) => (this.stderr += text));
    this.ended = once(this.child, 'close').then(([code]) => code);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.child.kill('SIGKILL')) await once(this.child, 'exit');
  }
}
