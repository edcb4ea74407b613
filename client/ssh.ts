import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline, Transform } from 'node:stream';
import { entryIn } from '../domain/maps.ts';
import { within } from '../lib/async.ts';
import { type Child, outcomeOf as processOutcome, startProcess } from '../lib/process.ts';
import {
  destinationOf,
  loginFailure,
  printable,
  type SshAddress,
  shellCommand,
  sshArguments,
} from './ssh-address.ts';

export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The exit code of ssh for its own errors. */
export const sshFailed = 255;
const outputLengthMax = 1_000_000;

/** Waits for a process, and returns the end of its output. */
export async function outcomeOf(child: Child, input?: Buffer): Promise<Outcome> {
  const { code, stdout, stderr } = await processOutcome(child, input);
  return {
    code: code ?? sshFailed,
    stdout: printable(stdout.slice(-outputLengthMax)),
    stderr: printable(stderr),
  };
}

const startSsh = (args: readonly string[], detached: boolean, scope?: AbortSignal): Child =>
  startProcess(['ssh', ...args], {
    detached,
    scope,
    killSignal: 'SIGTERM',
    stderrMax: outputLengthMax,
  });

/** After the login and its prompts, the master moves to the background, where Ctrl+C does not reach it. */
const masterOptions = [
  'ControlMaster=yes',
  'ControlPersist=yes',
  'ClearAllForwardings=yes',
  'ForwardAgent=no',
  'RemoteCommand=none',
  'RequestTTY=no',
  'LogLevel=ERROR',
  'ConnectTimeout=30',
  'ServerAliveInterval=15',
].map((option) => `-o${option}`);

/** Its input closes when this process exits, even by SIGKILL. */
const cleanup = 'read -r _; ssh -F /dev/null -S "$1/control" -O exit master; rm -rf "$1"';

/** Printed before each remote command. What precedes it comes from the login shell's startup files. */
const marker = 'natswarm-output-follows';

/** Drops everything up to the end of the marker's line. */
export function afterMarker(): Transform {
  const line = `${marker}\n`;
  let skipped: Buffer | undefined = Buffer.alloc(0);
  return new Transform({
    transform(chunk: Buffer, _, done): void {
      if (skipped === undefined) return done(null, chunk);
      const data = Buffer.concat([skipped.subarray(-line.length), chunk]);
      const at = data.indexOf(line);
      skipped = at < 0 ? data : undefined;
      done(null, at < 0 ? undefined : data.subarray(at + line.length));
    },
  });
}

export interface LoginOptions {
  /** Fails instead of prompting for a password, a passphrase or a host key. */
  readonly isBatch?: boolean;
  readonly signal?: AbortSignal;
}

const connections = new Map<string, Promise<SshConnection>>();

/** A multiplexed OpenSSH connection that lasts as long as this process. */
export class SshConnection {
  // TMPDIR may be too long for a socket path
  readonly #dir = mkdtempSync('/tmp/natswarm-ssh-');
  readonly #control = ['-S', join(this.#dir, 'control')];
  #sockets = 0;
  #loginOutput = '';

  /** Logs in once per destination. A failed login may be tried again. */
  static to(address: SshAddress, options: LoginOptions = {}): Promise<SshConnection> {
    const destination = destinationOf(address);
    return entryIn(connections, destination, () =>
      new SshConnection().#logIn(address, options).catch((error: unknown) => {
        connections.delete(destination);
        throw error;
      }),
    );
  }

  /** The next login to this destination opens a new connection. */
  static forget(address: SshAddress): void {
    connections.delete(destinationOf(address));
  }

  async #logIn(address: SshAddress, { isBatch = false, signal }: LoginOptions): Promise<this> {
    const guard = startProcess(['/bin/sh', '-c', cleanup, 'sh', this.#dir], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    guard.unref();
    (guard.stdin as Socket).unref();
    const options = [...this.#control, ...masterOptions, ...(isBatch ? ['-oBatchMode=yes'] : [])];
    const args = [...options, ...sshArguments(address), `echo ${marker}`];
    // BatchMode does not apply to a jump host, but a detached process has no terminal to prompt on
    const login = outcomeOf(startSsh(args, isBatch, signal));
    // a jump host's process may outlast ssh
    const { code, stdout, stderr } = await (signal ? within(signal, login) : login);
    this.#loginOutput = stdout;
    if (code === 0) return this;
    throw new Error(
      `cannot connect to ${destinationOf(address)}: ${loginFailure(address, stdout + stderr)}`,
    );
  }

  /** Whether the login shell prints text of its own, which the docker CLI mistakes for a response. */
  get hasGreeting(): boolean {
    return this.#loginOutput.indexOf(marker) > 0;
  }

  /** Starts a remote command. Its output excludes the login shell's. */
  start(argv: readonly string[]): Child {
    const command = shellCommand(argv);
    // sshd runs a forced command
    if (!this.#loginOutput.includes(marker)) return this.#client('master', command);
    const child = this.#client('master', `echo ${marker}; exec ${command}`);
    return Object.assign(child, { stdout: pipeline(child.stdout, afterMarker(), () => undefined) });
  }

  /** Like `start`, through sudo without a password. */
  sudo(argv: readonly string[]): Child {
    return this.start(['sudo', '-n', '--', ...argv]);
  }

  /** Returns a local socket that sshd forwards to a remote one, if its settings allow that. */
  async forward(remote: string): Promise<string> {
    const path = this.#newSocket();
    await outcomeOf(this.#client('-O', 'forward', '-L', `${path}:${remote}`, 'master'));
    return path;
  }

  /** Like `forward`, but runs the remote docker CLI for each connection: slower, but works through sudo. */
  async relay(remote: string, start = this.start.bind(this)): Promise<string> {
    const path = this.#newSocket();
    const server = createServer({ allowHalfOpen: true }, (client) => {
      const child = start(['docker', '--host', `unix://${remote}`, 'system', 'dial-stdio']);
      child.on('error', () => client.destroy());
      client.pipe(child.stdin).on('error', () => undefined);
      pipeline(child.stdout, client, () => client.resume());
      client.on('close', () => child.kill());
    });
    await once(server.listen(path).unref(), 'listening');
    return path;
  }

  #newSocket(): string {
    this.#sockets += 1;
    return join(this.#dir, `${this.#sockets}.sock`);
  }

  /** Without the `ProxyCommand`, ssh would open another connection when the master is gone. */
  #client(...args: readonly string[]): Child {
    const options = ['-F', '/dev/null', '-oProxyCommand=false', ...this.#control];
    return startSsh([...options, ...args], true);
  }
}
