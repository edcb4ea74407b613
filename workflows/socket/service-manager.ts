import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { sync as writeFile } from 'write-file-atomic';
import { Client } from '../../client/client.ts';
import { anyError, retry } from '../../client/wait.ts';
import { readText } from '../../daemon/read-text.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { requestHost, engineHost } from '../../client/daemon-request.ts';
import { runProcess } from '../../lib/process.ts';
import type { ServiceMachine } from './take-socket.ts';

/** Timeouts, ms. They are long enough for an engine with many containers. */
const limitsMs = { systemctl: 180_000, response: 60_000 } as const;

/** Removes a file, and its drop-in directory if that is then empty. */
export function removeFile(path: string): void {
  rmSync(path, { force: true });
  const dir = dirname(path);
  if (dir.endsWith('.d') && existsSync(dir) && readdirSync(dir).length === 0) rmdirSync(dir);
}

/** Runs systemctl and returns its stdout. Rejects if it fails. */
export async function systemctl(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runProcess(['systemctl', ...args], {
    timeoutMs: limitsMs.systemctl,
    env: { ...process.env, LC_ALL: 'C' },
    // systemctl runs in its own session, because Ctrl-C must reach only this command, which then undoes its work.
    detached: true,
  });
  if (code !== 0) throw new Error(`systemctl ${args.join(' ')}: ${stderr || 'no answer'}`);
  return stdout;
}

function argumentsOf(pid: string): readonly string[] {
  const file = `/proc/${pid}/cmdline`;
  return existsSync(file) ? readFileSync(file, 'utf8').split('\0').slice(0, -1) : [];
}

/** Validates the file together with the running engine's flags, because the engine refuses a setting that is in both. */
async function validateEngine(configPath: string): Promise<void> {
  const pid = await systemctl('show', '--value', '--property=MainPID', 'docker.service');
  const running = argumentsOf(pid.trim());
  const isEngine = basename(running[0] ?? '') === 'dockerd';
  const command = isEngine ? running : ['dockerd', `--config-file=${configPath}`];
  // If dockerd cannot be run or does not finish, the file counts as valid.
  const exit = await runProcess([...command, '--validate'], { timeoutMs: limitsMs.response }).catch(
    () => undefined,
  );
  if (exit?.code) throw new Error(exit.stderr);
}

/** Reports whether a server answers Docker's `/_ping` on this socket. */
export const responds = (socketPath: string): Promise<boolean> =>
  requestHost(engineHost(socketPath), { method: 'GET', path: '/_ping' }).then(
    () => true,
    () => false,
  );

/** Runs `work` so that Ctrl+C and similar signals only abort its scope. It can then undo or complete its changes before exiting. */
export async function holdingSignals(work: (scope: AbortSignal) => Promise<void>): Promise<void> {
  const scope = new AbortController();
  const abort = (): void => scope.abort(new Error('interrupted'));
  const names = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  for (const name of names) process.on(name, abort);
  try {
    await work(scope.signal);
  } finally {
    for (const name of names) process.off(name, abort);
  }
  scope.signal.throwIfAborted();
}

/** Returns the `ServiceMachine` for this host. If `isAgreed` is true, every confirmation is accepted without a prompt. */
export const thisMachine = (isAgreed: boolean): ServiceMachine => ({
  read: (path) => (existsSync(path) ? readText(path) : ''),
  write(path, text) {
    if (text === '') return removeFile(path);
    mkdirSync(dirname(path), { recursive: true });
    writeFile(path, text);
  },
  systemctl,
  responds,
  commandOf: (pid) => argumentsOf(pid).join(' '),
  validateEngine,
  get<T>(socket: string, path: string) {
    const client = new Client(engineHost(socket), timeoutSignal(limitsMs.response));
    return retry(() => client.get<T>(path), {
      limitMs: limitsMs.response,
      isRetryable: anyError,
    }).catch((cause: unknown) => {
      throw new Error(
        `no response on ${socket}; check the logs with: journalctl -u docker -u natswarm`,
        { cause },
      );
    });
  },
  async confirm(warning) {
    if (isAgreed) return true;
    if (!process.stdin.isTTY) throw new Error(`${warning} To continue anyway, add --yes.`);
    const terminal = createInterface({ input: process.stdin, output: process.stderr });
    const response = await terminal.question(`${warning}\nContinue? [y/N] `);
    terminal.close();
    return /^y(es)?$/i.test(response.trim());
  },
  printLine: (line) => {
    process.stdout.write(`${line}\n`);
  },
});
