/**
 * `natswarm run`. The leader creates the container and holds it. This process attaches to it, lets it start, and removes it after its
 * exit. Meanwhile it renews the run's lease, without which the leader removes the run.
 */
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '../../client/client.ts';
import { showWarning, withProgress } from '../../client/progress.ts';
import { userMessage } from '../../client/user-message.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { Attendant, type Progress, promptMs } from './attendant.ts';
import { attach, type StreamOptions } from './streams.ts';

export interface RunFlags {
  readonly host?: string;
  readonly interactive?: boolean;
  readonly tty?: boolean;
  readonly entrypoint?: string;
}

/** The exit code if natswarm fails, as for `docker run`. */
const ownFailureCode = 125;
/** How long the command waits for the leader after the container's exit, ms: first for the result, and then for the removal. */
const leaderWaitMs = 3_000;
const forwardedSignals = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR2'] as const;
/** The signals that end the command when they arrive for the third time, as with `docker run`. */
const stopSignals: readonly string[] = ['SIGINT', 'SIGTERM'];

/** Ends the command with a message and a particular exit code. */
class RunFailure extends Error {
  readonly exitCode: number;

  constructor(message: string, exitCode = ownFailureCode) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** Runs the command, and exits the process with the container's exit code. */
export async function runInService(
  service: string,
  command: readonly string[],
  flags: RunFlags,
): Promise<void> {
  try {
    process.exitCode = await runAndRemove(service, command, flags);
  } catch (error) {
    process.stderr.write(`natswarm: ${userMessage(error)}\n`);
    process.exitCode = error instanceof RunFailure ? error.exitCode : ownFailureCode;
  }
  process.stdout.write('', () => process.stderr.write('', () => process.exit()));
}

async function runAndRemove(
  service: string,
  command: readonly string[],
  { host, interactive = false, tty = false, entrypoint }: RunFlags,
): Promise<number> {
  if (interactive && tty && !process.stdin.isTTY)
    throw new Error('the input device is not a TTY: leave out -t');
  const streams = { stdin: interactive || (!tty && !process.stdin.isTTY), tty };
  const client = await Client.at(host);
  const { ID: id, Warnings = [] } = await client.call('container.run', {
    id: service,
    command,
    attach: true,
    ...streams,
    ...(entrypoint !== undefined && { entrypoint }),
  });
  for (const warning of Warnings) showWarning(printableLine(warning));
  const run = new Run(client, id, streams);
  try {
    return await Promise.race([run.toExit(), run.interruption()]);
  } finally {
    if (process.stdin.isRaw) process.stdin.setRawMode(false);
    // If this fails, the leader removes the run when its lease expires.
    await new Client(client.host, timeoutSignal(leaderWaitMs))
      .call('container.remove', { id })
      .catch(() => undefined);
  }
}

/** Throws if the leader's result says that the container did not start, or did not end by itself. */
function requireOwnExit({ Result }: Progress): void {
  if (Result?.Outcome === 'not-started')
    throw new RunFailure(`the container did not start: ${Result.Cause}`, Result.ExitCode);
  if (Result?.Outcome === 'lost' || Result?.Cancelled)
    throw new RunFailure(
      `the command was interrupted (${Result.Cause}), and may have done part of its work`,
    );
}

/** One run, from the creation of its container to its exit. */
class Run {
  readonly #client: Client;
  readonly #streams: StreamOptions;
  readonly #attendant: Attendant;
  /** The container's name, once it may start. */
  #container: string | undefined;

  constructor(client: Client, id: string, streams: StreamOptions) {
    this.#client = client;
    this.#streams = streams;
    this.#attendant = new Attendant(client, id);
  }

  /** Resolves with the container's exit code, once all its output is written. */
  async toExit(): Promise<number> {
    const created = await withProgress(
      'waiting for the container',
      this.#attendant.until(({ State }) => State === 'ready', promptMs),
    );
    requireOwnExit(created);
    const { Container: container = '' } = created;
    const { exit, output } = await attach(this.#client.host, container, this.#streams);
    this.#container = container;
    this.#attendant.mayStart = true;
    // Only the leader knows of a container that fails to start, or whose node is lost.
    const [code] = await Promise.race([Promise.all([exit, output]), this.#follow(exit)]);
    // A container that is stopped, as by a drain, may exit with code 0.
    const concluded = this.#attendant.until(() => false, promptMs);
    const progress = await Promise.race([concluded, sleep(leaderWaitMs)]);
    if (progress) requireOwnExit(progress);
    return code;
  }

  /** Starts the container, and attends it for as long as this process lives. Rejects if the run ends without an exit of its own. */
  async #follow(exit: Promise<number>): Promise<never> {
    const attendant = this.#attendant;
    await attendant.until(({ State }) => State === 'running', promptMs);
    if (this.#streams.tty) this.#followTerminalSize();
    const progress = await attendant.until(() => false);
    requireOwnExit(progress);
    // A task can also fail just before the start of its container, and then the engine reports no exit.
    const { Outcome, ExitCode, Cause } = progress.Result ?? {};
    const mayNeverExit = Outcome === 'failed' && ExitCode === undefined;
    if (mayNeverExit && (await Promise.race([exit, sleep(leaderWaitMs)])) === undefined)
      throw new RunFailure(`the container failed: ${Cause}`);
    // A slow reader may still need the container's output.
    return attendant.forever();
  }

  #followTerminalSize(): void {
    const { stdout } = process;
    if (!stdout.isTTY) return;
    const resize = (): void => {
      // The container may just have exited.
      this.#send(`resize?h=${stdout.rows}&w=${stdout.columns}`).catch(() => undefined);
    };
    stdout.on('resize', resize);
    resize();
  }

  #send(action: string): Promise<unknown> {
    return this.#client.sendRequest('POST', `/containers/${this.#container}/${action}`);
  }

  /** Passes signals on to the container. Rejects if it cannot receive one, and at the third request to stop. */
  interruption(): Promise<never> {
    let stops = 0;
    return new Promise((_, reject) => {
      for (const signal of forwardedSignals)
        process.on(signal, () => {
          const exitCode = 128 + constants.signals[signal];
          const abort = (): void =>
            reject(new RunFailure(`received ${signal}, so the container is removed`, exitCode));
          if (stopSignals.includes(signal)) stops += 1;
          if (this.#container === undefined || stops >= 3) abort();
          else this.#send(`kill?signal=${signal}`).catch(abort);
        });
    });
  }
}
