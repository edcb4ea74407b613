import type { RunningManager } from '../../actors/node/manager/ports.ts';
import type { LogEntry } from '../../bus/log-entry.ts';
import type { Archive, Bus, Unsubscribe } from '../../bus/ports.ts';
import type { Applied } from '../../domain/store/changes.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Report } from '../../lib/report.ts';
import type { Deps } from '../call.ts';
import type { EventFeed, PlacedEvent } from './event-feed.ts';

/** The part of this node's manager that operations use. */
export interface ClientsManager extends Omit<RunningManager, 'watch'> {
  watch(
    listener: (changes: readonly Applied[], record: Pick<LogEntry, 'at' | 'causes'>) => void,
  ): Unsubscribe;
}

/** The dependencies of the code that serves bus clients on a manager. */
export interface ClientFrontOptions {
  readonly bus: Pick<Bus, 'subscribe' | 'request' | 'onConnection'>;
  /** Sends an event to all subscribers of its subject. */
  readonly publish: (
    subject: string,
    body: object,
    headers: Readonly<Record<string, string>>,
  ) => void;
  readonly manager: ClientsManager;
  /** The newest changes, up to the manager's present state. */
  readonly feed: EventFeed;
  /** The changes that this manager has seen. */
  readonly archive: Archive<PlacedEvent>;
  /** The dependencies of this daemon's API routes. */
  readonly api: Deps;
  readonly wallNow: () => number;
  readonly clock: Clock;
  readonly log: Report;
  readonly nodeId: string;
  readonly version: string;
}
