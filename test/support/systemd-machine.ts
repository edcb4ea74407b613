// A machine that systemd runs, with Docker Engine's units as Debian has them. Nothing of it is left after `stop`. Needs root,
// `deploy/install` and `npm run build`.

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { unitFiles } from '../../daemon/systemd.ts';
import { builtEntry } from './daemon.ts';
import {
  BASH,
  type CommandResult,
  childrenOf,
  Engine,
  type RunOptions,
  run,
  until,
} from './engine.ts';
import { projectRoot } from './project-files.ts';
import { defaultStore } from './tier.ts';

export const canRunSystemd =
  existsSync('/lib/systemd/systemd') && existsSync('/sys/fs/cgroup/systemd');

const script = join(projectRoot, 'test/support/systemd-machine.sh');
const units = join(projectRoot, 'deploy/systemd');
const servers = '/usr/local/lib/natswarm/bin';
let counter = 0;

export class SystemdMachine {
  readonly #host: Engine;
  #systemd: ChildProcess | undefined;
  #mayReboot = false;

  /** Use `startSystemd`. */
  constructor(host: Engine) {
    this.#host = host;
  }

  /** @param plug creates `eth0`; by default it leads nowhere */
  async boot(plug?: () => Promise<void>, mayReboot = false): Promise<void> {
    this.#mayReboot = mayReboot;
    await this.#host.boot();
    await plug?.();
    const { netns, dir, enter } = this.#host;
    const [program = '', ...args] = enter;
    this.#systemd = spawn(program, [...args, script, netns, dir], {
      stdio: 'ignore',
      env: { ...process.env, MAY_REBOOT: mayReboot ? '1' : '', IMAGE_STORE: defaultStore },
    });
    this.#systemd.unref();
    // before systemd runs, systemctl ends well and prints nothing
    const isUp = async (): Promise<boolean> =>
      this.init() > 0 &&
      (await this.run('systemctl', 'is-active', 'machine.target')).stdout.trim() === 'active';
    await until(isUp, 10_000, 'systemd');
  }

  /** Put before a command, this runs it on the machine. */
  get entering(): readonly string[] {
    return ['nsenter', '-t', String(this.init()), ...'-m -n -u -i -p -C -r -w --'.split(' ')];
  }
  exec(argv: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    return run([...this.entering, ...argv], options);
  }
  run(...argv: readonly string[]): Promise<CommandResult> {
    return this.exec(argv);
  }
  /** Like `run`, for a command that has to work: gives its output, trimmed. */
  async must(...argv: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.exec(argv);
    if (code !== 0)
      throw new Error(`${argv.join(' ')}: ${code}: ${stderr.trim()} ${stdout.trim()}`);
    return stdout.trim();
  }
  async write(path: string, text: string, mode = '644'): Promise<void> {
    const script = 'mkdir -p "${1%/*}" && cat >"$1" && chmod "$2" "$1"';
    const { code, stderr } = await this.exec([...BASH, script, 'write', path, mode], {
      input: text,
    });
    if (code !== 0) throw new Error(`${path}: ${stderr}`);
  }

  async stop(): Promise<void> {
    await this.#host.stop();
    await rm(this.#host.dir, { recursive: true, force: true });
  }

  /** The processes between are nsenter and unshare, and for reboots a shell and another unshare. */
  protected init(): number {
    let pid = this.#systemd?.pid ?? 0;
    for (let depth = this.#mayReboot ? 4 : 2; depth > 0 && pid > 0; depth--)
      pid = childrenOf(pid)[0] ?? 0;
    return pid;
  }
}

/** Starts a machine with the engine's and natswarm's units, which do not run yet. The caller must stop it. */
export async function startSystemd(): Promise<SystemdMachine> {
  counter += 1;
  const dir = await mkdtemp(join(tmpdir(), 'natswarm-s-'));
  const machine = new SystemdMachine(new Engine(`natswarm-s-${process.pid}-${counter}`, dir, {}));
  try {
    await machine.boot();
    const command = `#!/bin/sh\nPATH=$PATH:${servers} exec ${process.execPath} ${builtEntry} "$@"\n`;
    await machine.write('/usr/local/bin/natswarm', command, '755');
    for (const unit of unitFiles)
      await machine.write(`/etc/systemd/system/${unit}`, await readFile(join(units, unit), 'utf8'));
    await machine.must('systemctl', 'daemon-reload');
  } catch (error) {
    await machine.stop();
    throw error;
  }
  return machine;
}
