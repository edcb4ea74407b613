import { ImageHandler } from '../../../actors/agent/image-handler.ts';
import type { ImageExchange } from '../../../actors/agent/ports/images.ts';
import { Prefetcher } from '../../../actors/agent/prefetcher.ts';
import { ProbeHandler } from '../../../actors/agent/probe-handler.ts';
import { StorageHandler } from '../../../actors/agent/storage-handler.ts';
import { prefetchRequestFrom } from '../../../bus/image-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import { Fault } from '../../../domain/common/errors.ts';
import { limits } from '../../../domain/common/limits.ts';
import { probePort } from '../../../domain/orchestration/network/swarm-ports.ts';
import { pause } from '../../../lib/clock.ts';
import { statusOf } from '../workload/specs.ts';
import type { Cluster } from './cluster.ts';
import type { SimHost } from './daemon.ts';
import { guardExecutor } from './guards.ts';
import { simulatedExecutor } from '../../../simulation/executor.ts';
import type { SimImages } from './images.ts';
import { reachesTask } from './probes.ts';
import type { SimBus } from '../../../simulation/network.ts';
import type { SimProcess } from '../../../simulation/process.ts';

const loadEveryMs = 10_000;

interface NodeServices {
  readonly cluster: Cluster;
  readonly host: SimHost;
  readonly bus: SimBus;
  readonly process: SimProcess;
  readonly images: ImageExchange | undefined;
}

/** Answers managers' requests for images and addresses, and reports the node's load, until `scope` ends. */
export function serveManagers(
  { cluster, host, bus, process, images }: NodeServices,
  scope: AbortSignal,
): () => void {
  const { id, engine } = host;
  const prober = new ProbeHandler(async (taskId, { url }) => {
    const container = engine.get(taskId);
    if (container?.state !== 'running') throw new Error('connection refused');
    if (url.endsWith(`:${probePort}/`)) {
      if (reachesTask(cluster, host, new URL(url).hostname))
        throw new Error('connect ECONNREFUSED');
      await pause(process.clock, limits.probeMs, scope);
      throw new Fault('Internal', 'no answer', 'manager', 'no-answer');
    }
    return { status: statusOf(container.task.spec.ContainerSpec.Image), text: '' };
  });
  const handler = images && new ImageHandler(images, scope);
  const executor = guardExecutor(simulatedExecutor(engine), process);
  const prefetcher = new Prefetcher({ executor, images, clock: process.clock, scope });
  const terms = { load: () => ({ generation: 0, epoch: 0 }) };
  const storage = new StorageHandler({
    storage: host.volumes?.(process),
    clock: process.clock,
    terms,
    scope,
  });
  const ends = [
    bus.subscribe(subjects.node(id, 'storage'), (message) => void storage.handle(message)),
    bus.subscribe(
      subjects.node(id, 'image'),
      (message) => void (prefetchRequestFrom(message.body) ? prefetcher : handler)?.handle(message),
    ),
    bus.subscribe(subjects.node(id, 'probe'), (message) => {
      if (host.answersProbeRequests) void prober.handle(message);
    }),
  ];
  const report = async (): Promise<void> => {
    for (; !scope.aborted; await pause(process.clock, loadEveryMs, scope))
      bus.publish(subjects.agent(id, 'load'), { cpu: engine.load(), memory: 0, disk: 0 });
  };
  if (engine.isMeasured) void report();
  return () => {
    for (const end of ends) end();
  };
}

/** As one incarnation of a daemon sees them: what it fetches when it dies comes all the same, unseen. */
export const guardImages = (images: SimImages, process: SimProcess): ImageExchange => ({
  list: () => process.guard(images.list()),
  names: () => process.guard(images.names()),
  fetched: () => process.guard(images.fetched()),
  remove: () => process.guard(images.remove()),
  has: (name, key) => process.guard(images.has(name, key)),
  locate: (name, pins) => process.guard(images.locate(name, pins)),
  offers: (name, pins) => process.guard(images.offers(name, pins)),
  fetch: (name, sources, onProgress, scope) =>
    process.guardWork(scope, (own) => images.fetch(name, sources, onProgress, own)),
});
