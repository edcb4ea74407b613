// Debian's kernel under QEMU, with busybox, `ip` and `wg` in an initramfs. It has no disk and no network card.
// Needs the `qemu` tool of deploy/test-tools.sh.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Child, startProcess } from '../../lib/process.ts';
import type { RunProgram } from '../../netplane/run.ts';
import { tools } from './real-apps.ts';

const kernelDir = join(tools, 'kernel');
const silenceMaxMs = 180_000;

/** The shell reads its commands from a pipe, because it would prompt and echo on a terminal. `cat` would lock that pipe while it waits. */
const init = `#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/sbin:/bin
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs devtmpfs /dev
stty raw -echo
echo; echo "exit code 0"
dd bs=4096 | sh`;

const packInitramfs = String.raw`
mkdir root && cd root
mkdir -p bin sbin dev proc sys tmp run var/run etc/wireguard
printf '%s\n' "$1" >init && chmod +x init
cp -r "$2/lib" .
cp "$(command -v busybox)" bin/
cp "$(command -v ip)" "$(command -v wg)" sbin/
ldd sbin/* | grep -o '/[^ ]*' | grep '\.so' | sort -u | xargs cp -L --parents -t .
find . | busybox cpio -o -H newc >../initramfs`;

const quote = (word: string): string => `'${word.replaceAll("'", String.raw`'\''`)}'`;

export class QemuGuest {
  readonly #qemu: Child;
  readonly #console: AsyncIterator<string, undefined>;

  private constructor(initramfs: string) {
    this.#qemu = startProcess(
      [
        ['qemu-system-x86_64', '-accel', 'tcg', '-m', '256', '-nodefaults', '-no-reboot'],
        ['-display', 'none', '-serial', 'stdio', '-kernel', join(kernelDir, 'vmlinuz')],
        ['-initrd', initramfs, '-append', 'console=ttyS0 loglevel=1 panic=-1 no_timer_check'],
      ].flat(),
      { isBound: true },
    );
    this.#console = createInterface(this.#qemu.stdout)[Symbol.asyncIterator]();
  }

  /** Resolves when the guest accepts commands, and has the modules `wireguard` and `veth`. */
  static async boot(): Promise<QemuGuest> {
    const dir = mkdtempSync(join(tmpdir(), 'natswarm-qemu-'));
    try {
      execFileSync('sh', ['-ec', packInitramfs, 'sh', init, kernelDir], { cwd: dir });
      const guest = new QemuGuest(join(dir, 'initramfs'));
      await guest.#output('the boot');
      await guest.run(['modprobe', '-a', 'wireguard', 'veth']);
      return guest;
    } finally {
      rmSync(dir, { recursive: true });
    }
  }

  /** Runs a program as root. The guest has one console, so calls must not overlap. */
  readonly run: RunProgram = ([program, ...args], input = '') => {
    // a bare name would start the busybox applet
    const words = [program === 'ip' ? '/sbin/ip' : program, ...args].map(quote).join(' ');
    const line = `printf %s ${quote(input)} | ${words} 2>&1; printf '\\nexit code %s\\n' $?\n`;
    this.#qemu.stdin.write(line);
    return this.#output(words);
  };

  async stop(): Promise<void> {
    this.#qemu.kill('SIGKILL');
    await this.#qemu.ended;
  }

  async #output(of: string): Promise<string> {
    const lines: string[] = [];
    for (;;) {
      const watchdog = setTimeout(() => this.#qemu.kill('SIGKILL'), silenceMaxMs);
      const { value: line } = await this.#console.next();
      clearTimeout(watchdog);
      if (line === 'exit code 0') return lines.join('\n');
      if (line === undefined) lines.push((await this.#qemu.ended).stderr);
      if (line === undefined || line.startsWith('exit code '))
        throw new Error(`${of} failed in the guest: ${lines.join('\n')}`);
      lines.push(line);
    }
  }
}
