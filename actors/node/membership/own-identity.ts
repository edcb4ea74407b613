import { joinHostPort } from '../../../domain/endpoint.ts';
import { isManager, type NodeIdentity } from '../identity.ts';
import type { NodeDisk } from '../ports.ts';

/** The node's identity on its disk. Read once, as every ping needs it. */
export class OwnIdentity {
  readonly #disk: NodeDisk;
  #identity: NodeIdentity | undefined;
  #isLocked = false;

  constructor(disk: NodeDisk) {
    this.#disk = disk;
  }

  load(): void {
    this.#identity = this.#disk.identity();
    this.#isLocked =
      this.#identity !== undefined && isManager(this.#identity) && this.#disk.isLocked();
  }

  /** Undefined outside a swarm. */
  get current(): NodeIdentity | undefined {
    return this.#identity;
  }
  /** Nothing of this manager runs before it is unlocked. */
  get isLocked(): boolean {
    return this.#isLocked;
  }

  write(identity: NodeIdentity): void {
    this.#disk.writeIdentity(identity);
    this.#identity = identity;
  }
  wipe(): void {
    this.#disk.wipe();
    this.#isLocked = false;
    this.#identity = undefined;
  }

  /** The managers that this node knows, itself first if it is one; `addr` is the join listener's. */
  managers(): readonly { readonly nodeId: string; readonly addr: string }[] {
    const identity = this.#identity;
    if (identity === undefined) return [];
    const known = isManager(identity) ? this.#disk.peers() : this.#disk.managers();
    const others = known.filter(({ nodeId }) => nodeId !== identity.nodeId);
    const { nodeId, advertiseHost: host, advertisePort: port } = identity;
    return [
      ...(isManager(identity) ? [{ nodeId, addr: joinHostPort({ host, port }) }] : []),
      ...others.map((other) => ({ nodeId: other.nodeId, addr: other.addr })),
    ];
  }
}
