import { joinHostPort } from '../../../domain/common/endpoint.ts';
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

  /** Returns the identity, or undefined outside a swarm. */
  get current(): NodeIdentity | undefined {
    return this.#identity;
  }
  /** Reports whether this is a locked manager. Nothing of it runs before it is unlocked. */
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

  /** Returns the managers that this node knows, itself first if it is one. `addr` is the join listener's address. */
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
