import { readFile } from 'node:fs/promises';

export interface MountedFiles {
  readonly point: string;
  /** The file system type, such as `ext4`. */
  readonly type: string;
  /** An identifier that is equal in every mount namespace that has this mount. */
  readonly identity: string;
}

/** Returns the mounts that a process sees, or none if it has exited or may not be inspected. */
export async function mountsOfProcess(pid: number | 'self'): Promise<readonly MountedFiles[]> {
  const table = await readFile(`/proc/${pid}/mountinfo`, 'utf8').catch(() => '');
  return table
    .split('\n')
    .filter(Boolean)
    .map((line) => {
      const [device, root, point = ''] = line.split(' ').slice(2);
      return {
        point: point.replaceAll(/\\(\d{3})/g, (_, code: string) =>
          String.fromCharCode(Number.parseInt(code, 8)),
        ),
        type: line.split(' - ')[1]?.split(' ')[0] ?? '',
        identity: `${device} ${root} ${point}`,
      };
    });
}

/** Returns the mount points inside a directory. */
export async function mountsBelow(dir: string): Promise<readonly string[]> {
  const points = new Set((await mountsOfProcess('self')).map(({ point }) => point));
  return [...points].filter((point) => point.startsWith(`${dir}/`));
}
