import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeImages } from '../actors/agent/ports/images.ts';
import { EngineClient } from '../engine/engine-client.ts';
import type { NodeIdentity } from '../actors/node/identity.ts';
import { errorText } from '../domain/common/errors.ts';
import { Rounds } from '../lib/async.ts';
import { pause, systemClock } from '../lib/clock.ts';
import { background, type Report } from '../lib/report.ts';
import { ImageCleanup } from '../storage/images/cleanup.ts';
import { storedList } from '../storage/stored-list.ts';
import type { LocalVolumes } from '../storage/volumes/local-volumes.ts';
import type { Config } from './config.ts';
import { listenHost, tlsOf } from './wiring.ts';
import type { NodeFiles } from './node/node-files.ts';
import { BlobStore } from '../storage/images/blob-store.ts';
import { followEvents } from '../engine/engine-changes.ts';
import { EngineImages } from '../storage/images/image-exchange.ts';
import { type ImageListener, listenForImages } from '../storage/images/image-listener.ts';
import { memberReader } from '../storage/images/member.ts';

interface ImagesWiring {
  readonly config: Pick<Config, 'engineSocket' | 'stateDir' | 'imagePort' | 'imageMbPerS'>;
  readonly files: NodeFiles;
  /** Volumes move through the same port. */
  readonly storage: Pick<LocalVolumes, 'sender' | 'port'>;
}

const sweepEveryMs = 60_000;
const listenEveryMs = 3_000;

const cleanupOf = (engine: EngineClient, files: NodeFiles, report: Report): ImageCleanup =>
  new ImageCleanup(engine, storedList(files.path('fetched-images.json')), report);

/** Records the images that tasks pull and that deploys build, for `natswarm image prune` and automatic cleanup. */
export function pullTracker(
  config: Pick<Config, 'engineSocket'>,
  files: NodeFiles,
  report: Report,
  origin: 'registry' | 'build',
): (image: string, buildMs?: number) => ReturnType<ImageCleanup['trackPull']> {
  const cleanup = cleanupOf(new EngineClient(config.engineSocket), files, report);
  if (origin === 'registry') return (image) => cleanup.trackPull(image, 'registry');
  // Without a build duration, the tag may name any image, so its origin is unknown.
  return (image, buildMs) =>
    cleanup.trackPull(image, buildMs === undefined ? undefined : 'swarm', buildMs);
}

/**
 * Wires image distribution: the node serves its images to other nodes, and fetches theirs. The agent runs two parts of the result:
 * - `serve` listens on the image port, retries while that port is taken, and regularly deletes leftover parts of images;
 * - `watch` reports each change of the engine's images or of the port.
 */
export function nodeImages(
  { config, files, storage }: ImagesWiring,
  { nodeId, listenAddr }: NodeIdentity,
  report: Report,
  scope: AbortSignal,
): NodeImages {
  const dir = join(config.stateDir, 'images');
  const store = new BlobStore(dir);
  const memberOf = memberReader(files);
  // The listener exists only while `serve` runs and has the port.
  let listener: ImageListener | undefined;
  const engine = new EngineClient(config.engineSocket);
  const cleanup = cleanupOf(engine, files, report);
  const peers = { port: () => listener?.port, nodeId, tls: () => tlsOf(files), memberOf };
  const images = new EngineImages({ engine, store, cleanup, ...peers, report, scope });
  const listen = (): Promise<ImageListener> =>
    listenForImages({
      ...peers,
      host: listenHost(listenAddr),
      port: config.imagePort,
      find: (id, ticket) => images.find(id, ticket),
      volumes: storage.sender,
      bytesPerS: config.imageMbPerS * 1e6,
      report,
    });
  // Signals that this node's images or its image port have changed. It does nothing until `watch` is called.
  let announce = (): void => undefined;
  // The last error of listening, so that a repeated one is logged only once.
  let lastListenError = '';
  const tryListen = async (): Promise<void> => {
    try {
      listener = await listen();
      // the certificate may have changed meanwhile
      listener.renew();
      storage.port = listener.port;
      announce();
    } catch (error) {
      const todo = 'free the port, or choose another one with --image-port';
      const text = errorText(error);
      if (text === lastListenError) return;
      lastListenError = text;
      report('images_not_served', { error: text, todo }, 'warn');
    }
  };
  const shouldListen = (): boolean => listener === undefined && config.imagePort !== 0;
  const serve = async (serving: AbortSignal): Promise<void> => {
    const forget = files.onCertificates(() => listener?.renew());
    try {
      while (!serving.aborted) {
        if (shouldListen()) await tryListen();
        await sweepParts(store, report);
        await pause(systemClock, shouldListen() ? listenEveryMs : sweepEveryMs, serving);
      }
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
  const removedTagCleanup = new Rounds(() => cleanup.forgetRemovedTags());
  const watch: NodeImages['watch'] = (onChange, until) => {
    announce = () => {
      onChange();
      background(removedTagCleanup.next(), report, 'image_not_recorded');
    };
    return followEvents(engine, { type: ['image'] }, announce, until);
  };
  return Object.assign(images, { serve, watch, close }, removalsOf(cleanup));
}

/** Returns the methods by which the leader has this node remove images. */
const removalsOf = (cleanup: ImageCleanup): Pick<NodeImages, 'cleanUp' | 'stackBuilds'> => ({
  cleanUp: (request) => cleanup.removeOne(request),
  stackBuilds: (request) => cleanup.stackBuilds(request),
});

/** Deletes the leftover parts of images. A failure is only logged. */
const sweepParts = (store: BlobStore, report: Report): Promise<unknown> =>
  store.sweep().catch((error: unknown) => report('image_parts_left', { error }, 'warn'));
