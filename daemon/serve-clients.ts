import { Manager } from '../actors/manager/manager.ts';
import type { ManagerOptions } from '../actors/manager/ports.ts';
import type { RunningManager } from '../actors/node/manager/ports.ts';
import { EventFeed, type PlacedEvent } from '../api/clients/event-feed.ts';
import { serveClients } from '../api/clients/serve-clients.ts';
import { FileArchive } from '../bus/journal/archive.ts';
import type { BusConnection } from '../bus/nats/bus.ts';
import { systemClock } from '../lib/clock.ts';
import type { Report } from '../lib/report.ts';
import { serveKeyRequests, sshdSettings } from './manager/authorized-keys.ts';
import { internalSocketOf } from './config.ts';
import { version } from './version.ts';
import type { ManagerWiring } from './wiring.ts';

/** For each manager that serves no clients yet, a function that hands over its events. */
const earlyEvents = new WeakMap<RunningManager, () => EventFeed | undefined>();

/**
 * Opens a manager, and collects the events of the records that it applies before it serves clients, so that they can be archived then.
 * That includes the journal's last records, which it replays: the event archive is written in the background, so a crash may have
 * lost their events.
 */
export async function openManager(options: ManagerOptions): Promise<Manager> {
  let feed: EventFeed | undefined;
  let isEarly = true;
  const manager = await Manager.open(options, (changes, { at, causes }, view) => {
    if (!isEarly) return;
    feed ??= new EventFeed(options.generation, view.index - 1);
    feed.take(changes, view.index, at, causes, view);
  });
  earlyEvents.set(manager, () => {
    isEarly = false;
    earlyEvents.delete(manager);
    return feed;
  });
  return manager;
}

/** Serves bus clients' requests and sends them events while a manager runs here. Returns a function that stops that. */
export function startServingClients(
  { api, config, files }: ManagerWiring,
  manager: RunningManager,
  bus: BusConnection,
  nodeId: string,
  log: Report,
): () => Promise<void> {
  const { index } = manager.view();
  const feed = earlyEvents.get(manager)?.() ?? new EventFeed(manager.generation, index);
  const archive = new FileArchive<PlacedEvent>({
    dir: files.path('events'),
    key: Buffer.from(files.mustKeys().dataKey, 'hex'),
    bytesMax: config.eventsKeptMb * 1024 * 1024,
    ...(config.eventsKeptDays > 0 && { ageMsMax: config.eventsKeptDays * 86_400_000 }),
    index: feed.from,
    onFault: (error) => log('event_archive_failed', { error }, 'warn'),
  });
  archive.add(feed.since(0), index);
  const end = serveClients({
    bus,
    publish: (subject, body, headers) => bus.publishJson(subject, body, headers),
    manager,
    feed,
    archive,
    api: api(),
    wallNow: Date.now,
    clock: systemClock,
    log,
    nodeId,
    version,
  });
  const socket = internalSocketOf(config);
  const keyPorts = { read: () => manager.read(), socket, settings: sshdSettings };
  const endKeys = serveKeyRequests(bus, nodeId, keyPorts, log);
  return () => {
    end();
    endKeys();
    return archive.close();
  };
}
