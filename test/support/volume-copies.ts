// Files with every kind of metadata, and what /proc shows of the programs that copy them.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const setAttribute = (file: string, name: string, hex: string): string =>
  `python3 -c 'import os; os.setxattr("${file}", "${name}", bytes.fromhex("${hex}"))'`;
/** `cap_net_bind_service=ep` */
const fileCapability = '0100000200040000000000000000000000000000';

/** A script that fills its working directory. */
export const richFiles = (hasProtectedAttributes: boolean): string =>
  [
    `mkdir dir; echo a >dir/a; ln dir/a hard; ln -s /etc/shadow link; ln -s ../../up dir/up; mkfifo pipe; mknod device c 1 3`,
    `truncate -s 64M sparse; echo b >'-$(x) ü'; echo c >server`,
    'chown -h 999:70 . link dir dir/a server; chmod 6750 dir/a; chmod 2500 dir; chmod 700 .',
    setAttribute('hard', 'user.k', '76'),
    setAttribute('server', 'security.capability', fileCapability),
    ...(hasProtectedAttributes
      ? [
          setAttribute('dir', 'trusted.overlay.opaque', '79'),
          setAttribute('hard', 'security.NTACL', '01'),
        ]
      : []),
  ].join('\n');

export const richListing = String.raw`find . ! -type d -printf '%p %y %U:%G %m %n %s %l %T@\n' | sort
  stat -c '%u:%g %a %t:%T' . dir device; du -m sparse | tr 1 0
  python3 -c 'import os; print([sorted((k, os.getxattr(f, k)) for k in os.listxattr(f)) for f in ["dir", "hard", "server"]])'`;

export interface Confinement {
  /** Its bounding set. */
  readonly capabilities: string;
  readonly mayGainPrivileges: boolean;
  readonly hasNetwork: boolean;
  /** `PATH ro` or `PATH rw`, without the system's programs and the sandbox's own file systems. */
  readonly mounts: readonly string[];
}

const capabilityNames: Readonly<Record<number, string>> = {
  0: 'chown',
  1: 'dac_override',
  3: 'fowner',
  4: 'fsetid',
  6: 'setgid',
  27: 'mknod',
  31: 'setfcap',
};
const systemMount = /^(\/(usr|bin|lib|lib64|proc) ro|\/dev\/null rw) |^(\/ ro|\/tmp rw) sandbox$/;

const read = (pid: number, file: string): string => readFileSync(`/proc/${pid}/${file}`, 'utf8');

function descendantsOf(pid: number): readonly number[] {
  try {
    return readdirSync(`/proc/${pid}/task`)
      .flatMap((task) => read(pid, `task/${task}/children`).match(/\d+/g) ?? [])
      .flatMap((child) => [Number(child), ...descendantsOf(Number(child))]);
  } catch {
    // it has exited
    return [];
  }
}

function inspect(pid: number, parent: number): Confinement {
  const status = read(pid, 'status');
  const bits = BigInt(`0x${/CapBnd:\t(\w+)/.exec(status)?.[1]}`).toString(2);
  const mounts = read(pid, 'mounts')
    .trim()
    .split('\n')
    .map((line) => line.replace(/^(\S+) (\S+) \S+ (r[ow]).*/, '$2 $3 $1'));
  return {
    capabilities: bits
      .split('')
      .toReversed()
      .flatMap((bit, i) => (bit === '1' ? (capabilityNames[i] ?? i) : []))
      .join(' '),
    mayGainPrivileges: !status.includes('NoNewPrivs:\t1'),
    hasNetwork: readlinkSync(`/proc/${pid}/ns/net`) === readlinkSync(`/proc/${parent}/ns/net`),
    mounts: mounts
      .filter((line) => !systemMount.test(line))
      .map((line) => line.replace(/ \S+$/, '')),
  };
}

/** Inspects the first descendant of `parent` whose command line matches while `work` runs. Resolves when that has ended. */
export async function confinementOf(
  command: RegExp,
  work?: Promise<unknown>,
  parent = process.pid,
): Promise<Confinement> {
  const state = { hasEnded: false };
  const end = (): unknown => (state.hasEnded = true);
  work?.then(end, end);
  let found: Confinement | undefined;
  while (found === undefined && !state.hasEnded) {
    for (const pid of descendantsOf(parent))
      try {
        if (command.test(read(pid, 'cmdline').replaceAll('\0', ' ')))
          found ??= inspect(pid, parent);
      } catch {
        // it has exited
      }
    await sleep(5);
  }
  await work;
  if (found === undefined) throw new Error(`no process has matched ${command}`);
  return found;
}
