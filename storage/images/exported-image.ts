import { limits } from '../../domain/common/limits.ts';
import { systemClock } from '../../lib/clock.ts';
import { background, type Report } from '../../lib/report.ts';
import type { BlobStore } from './blob-store.ts';
import type { Blob } from './blob.ts';
import type { SharedImage } from './image-listener.ts';
import { type PackedImage, UnknownOrigin } from './pack-image.ts';

interface ExportPorts {
  readonly store: Pick<BlobStore, 'get'>;
  /** Exports the image from the engine into the store. */
  readonly pack: () => Promise<PackedImage>;
  /** Reports whether the image is known not to come from a registry. A deploy may show that after an export was refused. */
  readonly isOfSwarm: () => boolean;
  readonly report: Report;
}

/** An image of this node's engine. It is exported when another node wants it, and again when its parts are no longer on the disk. */
export class ExportedImage implements SharedImage {
  readonly #ports: ExportPorts;
  #packing: Promise<PackedImage> | undefined;
  #packed: PackedImage | undefined;
  /** The last failure. It is cached, because an export is expensive and other nodes repeat their requests. */
  #failure: { readonly at: number; readonly error: unknown } = {
    at: Number.NEGATIVE_INFINITY,
    error: undefined,
  };

  /** @param packed the image's blobs, if they are already on the disk */
  constructor(ports: ExportPorts, packed?: PackedImage) {
    this.#ports = ports;
    this.#packed = packed;
  }

  /** True if the export was refused because the image may come from a registry, whose access control sharing it would bypass. */
  get mayBeOfRegistry(): boolean {
    return this.#failure.error instanceof UnknownOrigin && !this.#ports.isOfSwarm();
  }

  async root(): Promise<Blob | undefined> {
    const { root } = await this.#pack();
    return this.#ports.store.get(root);
  }

  /**
   * Returns one of the image's blobs, and starts an export if needed. The requesting node may know the digest without having requested the
   * root: from an earlier daemon here, or from another node.
   */
  part(digest: string): Blob | undefined {
    const { store, report } = this.#ports;
    background(this.#pack(), report, 'image_not_sent');
    return this.#packed?.digests.has(digest) === true ? store.get(digest) : undefined;
  }

  /** Resolves with the image's blobs in the store, and exports the image unless all of them are still there. */
  async #pack(): Promise<PackedImage> {
    const { store, pack } = this.#ports;
    if (this.#packed !== undefined) {
      const isHere = [...this.#packed.digests].every((digest) => store.get(digest)?.isVerified);
      if (isHere) return this.#packed;
    }
    const { at, error } = this.#failure;
    const isRecent = systemClock.now() - at < limits.pullRememberedMs;
    // A refusal for an unknown origin is repeated until the origin is known. Any other failure is repeated only for a while.
    if (error instanceof UnknownOrigin ? this.mayBeOfRegistry : isRecent) throw error;
    this.#packing ??= pack().finally(() => {
      this.#packing = undefined;
    });
    try {
      this.#packed = await this.#packing;
      return this.#packed;
    } catch (reason) {
      this.#failure = { at: systemClock.now(), error: reason };
      throw reason;
    }
  }
}
