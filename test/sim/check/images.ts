import type { Cluster } from '../world/cluster.ts';
import { Violation } from './violation.ts';

/** All containers of a service are of the image that it meant when it was written, wherever that was built. */
export class ImageCheck {
  readonly #cluster: Cluster;
  readonly #looked = new Set<string>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  look(): void {
    const { audit, hosts } = this.#cluster;
    for (const host of hosts)
      for (const [taskId, key] of host.images.used) {
        if (this.#looked.has(taskId)) continue;
        this.#looked.add(taskId);
        const meant = audit.store.task(taskId)?.spec.ContainerSpec.LocalImages?.[0]?.key;
        if (meant !== undefined && key !== meant)
          throw new Violation('image', `task ${taskId} on ${host.id} runs another image`);
      }
  }
}
