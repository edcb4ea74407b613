import { pathOfMount, pathWithin } from '../read/project-path.ts';
import type { ComposeProject } from '../translate/stack-file.ts';

/** Describes the bind mounts from the client's directories, which remote nodes lack. */
export function clientMounts(
  { services = {} }: ComposeProject,
  clientDirs: readonly string[],
  obstacles: ReadonlyMap<string, string> = new Map(),
): readonly string[] {
  return Object.entries(services).flatMap(([name, { volumes = [] }]) =>
    volumes.flatMap((mount) => {
      const path = pathOfMount(mount);
      const isOnClient = clientDirs.some((dir) => pathWithin(dir, mount) !== undefined);
      if (!isOnClient || mount['x-on-pinned-node']) return [];
      if (obstacles.has(path)) return `${name}: ${path}: ${obstacles.get(path)}`;
      return mount.read_only
        ? `${name}: ${path} (read-only): use a config or a secret, or copy it into the image`
        : `${name}: ${path} (writable): use a named volume, or mount a small file read-only to send it as a config`;
    }),
  );
}
