import type { RunningManager } from '../actors/node/manager/ports.ts';
import type { PlacedEvent } from '../api/clients/event-feed.ts';
import { serveClients } from '../api/clients/serve-clients.ts';
import { FileArchive } from '../bus/journal/archive.ts';
import type { BusConnection } from '../bus/nats/bus.ts';
import { systemClock } from '../lib/clock.ts';
import type { Report } from '../lib/report.ts';
import { version } from './version.ts';
import type { ManagerWiring } from './wiring.ts';

/** Answers clients of the bus and sends them events while a manager runs here. Returns how to end that. */
export function clientsOf(
  { api, config, files }: ManagerWiring,
  manager: RunningManager,
  bus: BusConnection,
  nodeId: string,
  log: Report,
): () => Promise<void> {
  const archive = new FileArchive<PlacedEvent>({
    dir: files.path('events'),
    key: Buffer.from(files.mustKeys().dataKey, 'hex'),
    bytesMax: config.eventsKeptMb * 1024 * 1024,
    ...(config.eventsKeptDays > 0 && { ageMsMax: config.eventsKeptDays * 86_400_000 }),
    index: manager.view().index,
    onFault: (error) => log('event_archive_failed', { error }, 'warn'),
  });
  const end = serveClients({
    bus,
    publish: (subject, body, headers) => bus.publishJson(subject, body, headers),
    manager,
    archive,
    api: api(),
    wallNow: Date.now,
    clock: systemClock,
    log,
    nodeId,
    version,
  });
  return () => {
    end();
    return archive.close();
  };
}
