import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeImages } from '../actors/agent/ports/images.ts';
import { EngineClient } from '../engine/engine-client.ts';
import type { NodeIdentity } from '../actors/node/identity.ts';
import { errorText } from '../domain/errors.ts';
import { pause, systemClock } from '../lib/clock.ts';
import type { Report } from '../lib/report.ts';
import { storedList } from '../storage/stored-list.ts';
import type { Config } from './config.ts';
import { listenHost, tlsOf } from './wiring.ts';
import type { NodeFiles } from './node/node-files.ts';
import { BlobStore } from '../storage/images/blob-store.ts';
import { followImages } from '../storage/images/engine-changes.ts';
import { EngineImages } from '../storage/images/image-exchange.ts';
import { type ImageListener, listenForImages } from '../storage/images/image-listener.ts';
import { memberReader } from '../storage/images/member.ts';

interface ImagesWiring {
  readonly config: Pick<Config, 'engineSocket' | 'stateDir' | 'imagePort' | 'imageMbPerS'>;
  readonly files: NodeFiles;
}

const sweepEveryMs = 60_000;

/** Images that the node gives to others and gets from them while its agent runs. */
export function nodeImages(
  { config, files }: ImagesWiring,
  { nodeId, listenAddr }: NodeIdentity,
  report: Report,
  scope: AbortSignal,
): NodeImages {
  const dir = join(config.stateDir, 'images');
  const store = new BlobStore(dir);
  const tls = () => tlsOf(files);
  const memberOf = memberReader(files);
  let listener: ImageListener | undefined;
  const engine = new EngineClient(config.engineSocket);
  const port = (): number | undefined => listener?.port;
  const images = new EngineImages({
    engine,
    store,
    fetched: storedList(files.path('fetched-images.json')),
    port,
    nodeId,
    tls,
    memberOf,
    report,
    scope,
  });
  const listen = async (): Promise<void> => {
    if (config.imagePort === 0) return;
    try {
      listener = await listenForImages({
        host: listenHost(listenAddr),
        port: config.imagePort,
        tls,
        memberOf,
        find: (id, ticket) => images.find(id, ticket),
        bytesPerS: config.imageMbPerS * 1e6,
        report,
      });
    } catch (error) {
      const todo = 'free the port, or choose another one with --image-port';
      report('images_not_served', { error: errorText(error), todo }, 'warn');
    }
  };
  const serve = async (serving: AbortSignal): Promise<void> => {
    await listen();
    const takeCertificate = (): void => listener?.renew();
    const forget = files.onCertificates(takeCertificate);
    try {
      // it may have changed since the listener began
      takeCertificate();
      for (; !serving.aborted; await pause(systemClock, sweepEveryMs, serving))
        await store
          .sweep()
          .catch((error: unknown) => report('image_parts_left', { error }, 'warn'));
    } finally {
      forget();
      await listener?.close();
      listener = undefined;
    }
  };
  const close = (): Promise<void> => {
    engine.close();
    return rm(dir, { recursive: true, force: true });
  };
  return Object.assign(images, { serve, watch: followImages.bind(undefined, engine), close });
}
