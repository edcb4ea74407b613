// Nodes of a cluster, as far as images need them: certificates, folders and listeners of their own.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BlobStore } from '../../../../storage/images/blob-store.ts';
import type { Blob } from '../../../../storage/images/blob.ts';
import { type ImageListener, listenForImages } from '../../../../storage/images/image-listener.ts';
import { digestOf } from '../../../../storage/images/manifest.ts';
import { memberReader } from '../../../../storage/images/member.ts';
import type { ImageSource } from '../../../../domain/orchestration/images/offer.ts';
import { Authority, createCluster, generateKeys, privateKeyToPem } from '../../../../pki/mod.ts';
import type { Role } from '../../../../pki/mod.ts';

const nowMs = Date.now();
export const newCluster = (clusterId = 'cluster'): Authority =>
  new Authority(createCluster({ clusterId, nowMs }));
export const cluster = newCluster();

/** The certificates of one participant. */
export function identity(nodeId: string, role: Role = 'worker', of: Authority = cluster) {
  const { publicKey, privateKey } = generateKeys();
  const cert = of.signNode({ nodeId, role, publicKey, nowMs, validityMs: 3_600_000 });
  const tls = { cert, key: privateKeyToPem(privateKey), ca: of.rootCertPem };
  const texts = { node: tls.cert, key: tls.key, root: tls.ca };
  return { tls: () => tls, memberOf: memberReader({ certificate: (kind) => texts[kind] }) };
}

export const imageId = `sha256:${'1'.repeat(64)}`;
export const ticket = 'a'.repeat(64);

/** A node that gives one image, which is just one part. */
export class Member {
  readonly nodeId: string;
  readonly dir = mkdtempSync(join(tmpdir(), 'natswarm-images-'));
  readonly store = new BlobStore(join(this.dir, 'store'));
  listener: ImageListener | undefined;
  blob: Blob | undefined;

  constructor(nodeId: string) {
    this.nodeId = nodeId;
  }

  /** @param digest as it is called, whatever the bytes are */
  async give(bytes: Buffer, digest = digestOf(bytes), bytesPerS = 0): Promise<ImageSource> {
    const blob = await this.store.hold(digest, bytes.length);
    writeFileSync(blob.file, bytes);
    blob.fill();
    this.blob = blob;
    this.listener = await listenForImages({
      ...identity(this.nodeId),
      host: '127.0.0.1',
      port: 0,
      find: (id, given) =>
        id === imageId && given === ticket
          ? { root: async () => blob, part: (one) => (one === digest ? blob : undefined) }
          : undefined,
      bytesPerS,
      report: () => undefined,
    });
    return this.source(this.listener.port);
  }

  source(port: number): ImageSource {
    const platform = { architecture: 'amd64', os: 'linux' };
    const { nodeId } = this;
    const offer = { id: imageId, key: 'b'.repeat(64), platform, createdAt: 0, port, ticket };
    return { ...offer, nodeId, name: `host-${nodeId}`, addr: '127.0.0.1' };
  }

  async close(): Promise<void> {
    await this.listener?.close();
    rmSync(this.dir, { recursive: true, force: true });
  }
}
