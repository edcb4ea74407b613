import type { Manager } from '../actors/manager/manager.ts';
import { StackNode } from '../actors/manager/remote/stacks.ts';
import type { Deps } from '../api/call.ts';
import type { PlacedEvent } from '../api/clients/event-feed.ts';
import { EventFeed } from '../api/clients/event-feed.ts';
import { serveClients } from '../api/clients/serve-clients.ts';
import { Readers } from '../api/http/readers.ts';
import { EngineIdentity } from '../api/identity.ts';
import type { LocalSwarm } from '../api/ports.ts';
import { Turns } from '../api/turns.ts';
import type { Bus, Unsubscribe } from '../bus/ports.ts';
import { Fault } from '../domain/common/errors.ts';
import type { Runtime } from '../lib/runtime.ts';
import type { MemoryArchive } from './archive.ts';
import { withHeaders } from './client-connection.ts';

export interface SimulatedFront extends Pick<Runtime, 'clock' | 'wallNow' | 'report'> {
  readonly nodeId: string;
  readonly manager: Manager;
  readonly bus: Bus;
  readonly taskLogs?: LocalSwarm['taskLogs'];
  readonly archive: MemoryArchive<PlacedEvent>;
}

/** Serves bus clients with the real handlers, without an engine or certificates. Call it before the manager starts. */
export function serveSimulatedClients(front: SimulatedFront): Unsubscribe {
  const { nodeId, manager, bus, clock, wallNow, report: log } = front;
  const closing = new AbortController();
  const api: Partial<Deps> = {
    swarm: swarmOf(front),
    engine: withUnimplemented<Deps['engine']>({
      // services may use the swarm's networks only
      json: async (path) => (path === '/networks' ? [] : unsupported()),
    }),
    identity: new EngineIdentity(),
    readers: new Readers(log),
    turns: new Turns(),
    logTurns: new Turns(),
    signClient: unsupported,
    wallNow,
    log,
    closing: closing.signal,
  };
  const end = serveClients({
    bus,
    publish: (subject, body, headers) => bus.publish(subject, withHeaders(body, headers)),
    manager,
    feed: new EventFeed(manager.generation, manager.view().index),
    archive: front.archive.open(manager.view().index),
    api: api as Deps,
    wallNow,
    clock,
    log,
    nodeId,
    version: '0.0.0',
  });
  return () => {
    closing.abort();
    end();
  };
}

const swarmOf = ({ nodeId, manager, bus, taskLogs = unsupported }: SimulatedFront): LocalSwarm =>
  withUnimplemented<LocalSwarm>({
    local: () => ({
      state: 'active',
      nodeId,
      nodeAddr: '',
      manager: true,
      error: '',
      remoteManagers: [],
    }),
    command: async (name, body) => (await manager.command(name, body)).result,
    read: () => manager.read(),
    watch: (listener) => manager.watch(listener),
    taskLogs,
    leaderId: () => manager.leaderId(),
    leaderClockOffsetMs: () => manager.leaderClockOffsetMs(),
    realUse: () => manager.realUse,
    stackNode: (id) => new StackNode(bus, id),
    // no node has directories
    locate: async () => [],
    // no path is blocked
    probeTunnel: async () => ({ unreachable: [] }),
    // all images come from a registry
    resolveLocalImages: async () => ({ images: [], silent: [] }),
    images: async (ids) => ids.map((id) => ({ nodeId: id, images: [], left: 0 })),
  });

function unsupported(): never {
  throw new Fault(
    'Unimplemented',
    'the testing swarm does not support this operation: it has no Docker Engine, volumes or certificates',
  );
}

/** Completes a partial implementation: every missing method throws `Unimplemented`. */
const withUnimplemented = <T extends object>(given: Partial<T>): T =>
  new Proxy(given, { get: (_, name) => given[name as keyof T] ?? unsupported }) as T;
