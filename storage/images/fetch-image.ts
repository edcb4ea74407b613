import { EngineError } from '../../actors/agent/ports/executor.ts';
import type { ImageProgress } from '../../actors/agent/ports/images.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { limits } from '../../domain/common/limits.ts';
import { background, type Report } from '../../lib/report.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import type { BlobStore } from './blob-store.ts';
import type { Blob } from './blob.ts';
import { inspectImage, pullImage, variantsOf } from '../../engine/engine-images.ts';
import { serveEngine } from './engine-registry.ts';
import type { SharedImage } from './image-listener.ts';
import { loadLayers } from './load-layers.ts';
import { digestOf, type Manifest, manifestFrom } from './manifest.ts';
import type { PackedImage } from './pack-image.ts';
import type { ImagePeer } from './peer.ts';
import type { ImagePeers } from './peers.ts';

export interface FetchPorts {
  readonly engine: Pick<EngineClient, 'send' | 'open'>;
  readonly store: BlobStore;
  readonly report: Report;
}

const progressEveryMs = 500;

/** Fetches one image from other nodes into this node's engine. Meanwhile, it serves the pieces that have arrived to further nodes. */
export class ImageFetch implements SharedImage {
  readonly #ports: FetchPorts;
  readonly #peers: ImagePeers;
  readonly #onProgress: (progress: ImageProgress) => void;
  readonly #scope: AbortSignal;
  readonly #manifests = new Map<string, Manifest>();
  /** The sizes of the blobs that the manifests name, by digest. */
  readonly #sizes = new Map<string, number>();
  /** The blobs that this fetch protects from eviction until it ends. */
  readonly #held = new Set<Blob>();
  #root: Manifest | undefined;
  /** The first error of the temporary registry. It explains a failed pull better than the engine's own error. */
  #failure = '';

  constructor(
    ports: FetchPorts,
    peers: ImagePeers,
    onProgress: (progress: ImageProgress) => void,
    scope: AbortSignal,
  ) {
    this.#ports = ports;
    this.#peers = peers;
    this.#onProgress = onProgress;
    this.#scope = scope;
  }

  /** True once the root manifest has arrived, so that other nodes can fetch from here. */
  get isStarted(): boolean {
    return this.#root !== undefined;
  }

  async root(): Promise<Blob | undefined> {
    return this.#root && this.#ports.store.get(this.#root.digest);
  }

  part(digest: string): Blob | undefined {
    return this.#sizes.has(digest) ? this.#ports.store.get(digest) : undefined;
  }

  /**
   * Fetches the image into the engine. Resolves with the temporary digest reference under which the engine has the image (`pulled`), and
   * with the blobs to serve to other nodes (`packed`; see `#packed`). Rejects with an `EngineError`.
   */
  async run(): Promise<{ readonly pulled: string; readonly packed: PackedImage | undefined }> {
    const following = new AbortController();
    const scope = firstToEnd([this.#scope, following.signal]);
    const watching = setInterval(() => this.#progress(), progressEveryMs);
    try {
      await this.#peers.search();
      background(this.#peers.follow(scope), this.#ports.report, 'image_not_sought');
      const root = await this.#peers.first((peer) => this.#rootOf(peer), this.#scope);
      await this.#storeManifest(root);
      this.#root = root;
      const pulled = await this.#pull(root.digest);
      await this.#loadSkippedLayers(pulled, root).catch((error: unknown) =>
        this.#ports.report('image_incomplete', { error }, 'warn'),
      );
      return { pulled, packed: this.#packed(root) };
    } finally {
      clearInterval(watching);
      following.abort();
      this.#peers.close();
      for (const blob of this.#held) this.#ports.store.release(blob);
    }
  }

  /**
   * Loads the layers that the pull skipped. The containerd store skips layers that it has unpacked from another compression, and can then
   * run the image, but not export it.
   */
  async #loadSkippedLayers(pulled: string, root: Manifest): Promise<void> {
    const { engine } = this.#ports;
    const image = await inspectImage(engine, pulled);
    // `variantsOf` lists the platforms whose content the engine has. If it lists any platform, no layer was skipped.
    if (image === undefined || (await variantsOf(engine, image)).length > 0) return;
    const skipped: Blob[] = [];
    for (const { digest } of [...this.#manifests.values()].flatMap(({ layers }) => layers)) {
      if ([...this.#held].some((blob) => blob.digest === digest)) continue;
      const blob = await this.#layer(digest);
      if (blob !== undefined) skipped.push(blob);
    }
    for (const blob of skipped) await this.#fill(blob);
    await loadLayers(engine, pulled, root, skipped, this.#scope);
  }

  /**
   * Returns the fetched image for serving to others. Returns undefined if the engine already had some layers, so that the image must be
   * exported first.
   */
  #packed(root: Manifest): PackedImage | undefined {
    const { store } = this.#ports;
    const isHere = ({ digest }: { readonly digest: string }): boolean =>
      store.get(digest)?.isVerified === true;
    const digests = [...this.#sizes.keys()].filter((digest) => isHere({ digest }));
    const layers = [...this.#manifests.values()].flatMap((manifest) => manifest.layers);
    return layers.every(isHere) ? { root: root.digest, digests: new Set(digests) } : undefined;
  }

  /** Fetches the root manifest from a node. Rejects unless it belongs to the image that the node has offered. */
  async #rootOf(peer: ImagePeer): Promise<Manifest> {
    const manifest = manifestFrom(await peer.manifest(this.#scope));
    const { id } = peer.source;
    // An image's ID is its manifest's digest in the containerd store, and its configuration's digest in the classic store.
    if (manifest === undefined || ![manifest.digest, manifest.config?.digest].includes(id))
      throw new Error('it sent the manifest of another image');
    return manifest;
  }

  async #storeManifest(manifest: Manifest): Promise<void> {
    const { digest, bytes, config, layers, manifests } = manifest;
    await this.#ports.store.put(digest, bytes);
    this.#sizes.set(digest, bytes.length);
    this.#manifests.set(digest, manifest);
    for (const part of [...(config === undefined ? [] : [config]), ...layers, ...manifests])
      this.#sizes.set(part.digest, part.size);
  }

  /**
   * Resolves with a manifest of the image, or undefined for any other digest. A manifest that a multi-platform index lists is fetched
   * only when the engine requests it, so the manifests of other platforms are never fetched.
   */
  async #manifest(digest: string): Promise<Manifest | undefined> {
    const known = this.#manifests.get(digest);
    const isListed = [...this.#manifests.values()].some(({ manifests }) =>
      manifests.some((one) => one.digest === digest),
    );
    if (known !== undefined || !isListed) return known;
    const manifest = await this.#peers.first(async (peer) => {
      const bytes = await peer.fetchSmallBlob(digest, limits.imageManifestBytesMax, this.#scope);
      const read = digestOf(bytes) === digest ? manifestFrom(bytes) : undefined;
      if (read === undefined) throw new Error('it sent another manifest');
      return read;
    }, this.#scope);
    await this.#storeManifest(manifest);
    return manifest;
  }

  /** Returns the store's blob for a digest that a manifest names, without fetching its bytes. It stays reserved until the fetch ends. */
  async #layer(digest: string): Promise<Blob | undefined> {
    const size = this.#sizes.get(digest);
    if (size === undefined) return undefined;
    const blob = await this.#ports.store.hold(digest, size);
    // `run` releases each blob only once, so a repeated request must not hold it twice.
    if (this.#held.has(blob)) this.#ports.store.release(blob);
    this.#held.add(blob);
    return blob;
  }

  async #fill(blob: Blob): Promise<void> {
    if (!blob.isVerified) await this.#peers.fetch(blob, this.#scope);
  }

  #progress(): void {
    const layers = [...this.#manifests.values()].flatMap((manifest) => manifest.layers);
    const total = layers.reduce((sum, { size }) => sum + size, 0);
    const percent = total === 0 ? 0 : Math.min(99, (100 * this.#peers.received) / total);
    this.#onProgress({ from: this.#peers.names, percent: Math.floor(percent) });
  }

  /** Makes the engine pull the image from a local registry that exists only for this pull. */
  async #pull(digest: string): Promise<string> {
    const { engine, report } = this.#ports;
    const registry = await serveEngine({
      manifest: (one) => this.#manifest(one),
      layer: (one) => this.#layer(one),
      fill: (blob) => this.#fill(blob),
      onFailure: (reason) => {
        this.#failure ||= reason;
      },
    });
    const fromImage = `${registry.repository}@${digest}`;
    try {
      const error = await pullImage(engine, fromImage, this.#scope);
      if (error === undefined) return fromImage;
      report('image_not_fetched', { error, reason: this.#failure });
      throw new EngineError(this.#failure || error, false);
    } finally {
      registry.close();
    }
  }
}
