import { mkdirSync } from 'node:fs';
import { pathOfMount } from '../read/project-path.ts';
import type { ComposeProject } from '../translate/stack-file.ts';

/** Creates missing folders that services mount from this machine, as Compose does. */
export function createBindSources({ services = {} }: ComposeProject): void {
  for (const { volumes = [] } of Object.values(services))
    for (const mount of volumes) {
      const { type, source, bind, 'x-on-pinned-node': isElsewhere } = mount;
      if (type !== 'bind' || source === undefined || bind === undefined) continue;
      if (bind.create_host_path === false || isElsewhere) continue;
      try {
        mkdirSync(pathOfMount(mount), { recursive: true });
      } catch {
        // Either the source is a file, or the tasks will report that it is missing.
      }
    }
}
