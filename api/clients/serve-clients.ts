import type { Unsubscribe } from '../../bus/ports.ts';
import { subjects } from '../../bus/subjects.ts';
import { TokenBucket } from '../../domain/common/bucket.ts';
import { clientOf, revokedBy } from '../../domain/orchestration/sessions/client-identity.ts';
import { limits } from '../../domain/common/limits.ts';
import { background } from '../../lib/report.ts';
import { past } from '../watch/past.ts';
import { ClientBounds } from './bounds.ts';
import { watchConsumers } from './consumer-watch.ts';
import { Consumers } from './consumers.ts';
import { Discovery } from './discovery.ts';
import { EventNotifier } from './event-notifier.ts';
import { LogRequests } from './log-requests.ts';
import { MissedEvents } from './missed.ts';
import type { ClientFrontOptions } from './ports.ts';
import { ClientRequests } from './requests.ts';

/** The NATS queue group in which the managers share the clients' requests. */
const queue = 'natswarm-clients';
/** Rate limit for NATS service discovery, shared by all clients because the sender is unknown. A response has about 10 KB. */
const discoveryRate = { burst: 200, perS: 50 } as const;
const discoveryBytesMax = 4_096;

const floodText = `it sent more than ${limits.clientMessagesPerS} messages or ${limits.clientBytesPerS / 2 ** 20} MiB per second, or did not wait for responses, and continued after it was refused`;
const floodTodo = `fix this program; it cannot reach the bus for ${limits.clientBarredMs / 1_000} s`;

/**
 * Serves bus clients until the returned function is called. Every manager handles requests and records events; only the leader publishes
 * events.
 */
export function serveClients(options: ClientFrontOptions): Unsubscribe {
  const { bus, manager, feed, nodeId, version, wallNow, clock, log } = options;
  const now = (): number => clock.now();
  const scope = new AbortController();
  const events = new EventNotifier(options, feed);
  const missed = new MissedEvents(options, feed);
  const startedAt = new Date(wallNow());
  const discovery = new Discovery({ nodeId, version, queue, startedAt });
  const consumers = new Consumers(options, missed);
  const logs = new LogRequests(options);
  const requests = new ClientRequests(options, missed, discovery, consumers, logs);
  background(watchConsumers(options, missed, scope.signal), log, 'consumers_not_watched');
  /** Temporarily bans a client that keeps flooding the bus after `bounds` has refused its messages. */
  const cutOff = (id: string): void => {
    const client = clientOf(manager.view(), id)?.spec.Name ?? id;
    log('program_cut_off', { client, id, why: floodText, todo: floodTodo }, 'warn');
    background(manager.command('client.bar', { id }), log, 'client_not_cut_off');
  };
  const bounds = new ClientBounds({
    now,
    openRequestsOf: (id) => requests.openRequestsOf(id),
    cutOff,
  });
  const discoveryRequests = new TokenBucket(discoveryRate, now());
  const cleanups = [
    () => scope.abort(),
    () => consumers.stop(),
    // This lets the HTTP routes, such as the dashboard's, read this manager's event history.
    past.open((query) => missed.all(query)),
    bus.subscribe(subjects.clients, (message) => requests.handle(message), {
      queue,
      bytesMax: limits.requestBodyBytesMax,
      admits: (subject, size) => bounds.admit(subjects.clientOf(subject).client, size),
    }),
    bus.subscribe(subjects.manager(nodeId, 'missed'), (message) => {
      missed
        .handleManagerRequest(message)
        .catch((error: unknown) => log('manager_not_answered', { error }, 'warn'));
    }),
    bus.subscribe(subjects.manager(nodeId, 'logs'), (message) => {
      background(logs.handleForwarded(message), log, 'manager_not_answered');
    }),
    bus.subscribe(subjects.services, (message) => discovery.respond(message), {
      bytesMax: discoveryBytesMax,
      admits: () => (discoveryRequests.take(1, now()) ? 'accept' : 'drop'),
      // Respond only to clients, because a node could mistake a response in its inbox for another one.
      mayRespondTo: (id) => clientOf(manager.view(), id) !== undefined,
    }),
    bus.onConnection((isConnected) => {
      if (isConnected) events.repeat();
    }),
    manager.watch((changes, record) => {
      consumers.take(events.notify(changes, record));
      for (const id of revokedBy(manager.view(), changes)) {
        bounds.forget(id);
        if (clientOf(manager.view(), id) === undefined) requests.forget(id);
      }
    }),
  ];
  return () => {
    for (const end of cleanups) end();
  };
}
