// Workers of the benchmarks `reconnect` and `scale`: many agents in one process, as they are but for their containers, which are
// simulated, and their files, which are in memory. Each has joined by itself and has a connection of its own.

import { randomBytes } from 'node:crypto';
import process from 'node:process';
import { newestLevel } from '../../domain/store/format/levels.ts';
import { Agent } from '../../actors/agent/agent.ts';
import { StorageHandler } from '../../actors/agent/storage-handler.ts';
import { BusConnection } from '../../bus/nats/bus.ts';
import { connectLink, type NatsLink } from '../../bus/nats/link.ts';
import { type LeaderTerm, membershipFrom } from '../../bus/protocol.ts';
import { subjects } from '../../bus/subjects.ts';
import { joinThrough, tokenFrom } from '../../daemon/node/join-cluster.ts';
import { idFromBytes } from '../../domain/common/ids.ts';
import { createRequest, generateKeys, privateKeyToPem } from '../../pki/mod.ts';
import { systemClock } from '../../lib/clock.ts';
import { Registry } from '../../supervisors/registry.ts';
import { SimulatedEngine } from '../../simulation/container-engine.ts';
import { simulatedExecutor } from '../../simulation/executor.ts';

export interface WorkersOrder {
  /** `host:port` of the manager's join listener. */
  readonly addr: string;
  readonly token: string;
  readonly workers: number;
  readonly inFlight: number;
}
/** Sent with each session that a leader has taken: how many of the agents obey this leader. */
export interface Obedience {
  readonly epoch: number;
  readonly agents: number;
  /** What went wrong since the last message, and how often. */
  readonly events: Readonly<Record<string, number>>;
}
/** The answer to the order `count`: what the agents have sent and received on their present connections. */
export interface Traffic {
  readonly messages: number;
  readonly bytes: number;
}

type JoinAsk = Omit<Parameters<typeof joinThrough>[2], 'token'>;

const joinTriesMax = 10;
const forever = new AbortController().signal;
const links: NatsLink[] = [];
const obedient = new Map<number, number>();
const events = new Map<string, number>();

function report(event: string, fields: object): void {
  const { error = '' } = fields as { error?: unknown };
  const key = `${event} ${error instanceof Error ? error.message : String(error)}`.slice(0, 120);
  events.set(key, (events.get(key) ?? 0) + 1);
}

function obeys({ epoch }: LeaderTerm): void {
  const agents = (obedient.get(epoch) ?? 0) + 1;
  obedient.set(epoch, agents);
  process.send?.({ epoch, agents, events: Object.fromEntries(events) } satisfies Obedience);
  events.clear();
}

/** Joins, and again where a busy manager answers too late. */
async function join(addr: string, token: string, ask: JoinAsk): ReturnType<typeof joinThrough> {
  for (let tries = 1; ; tries++)
    try {
      return await joinThrough(addr, tokenFrom(token), { ...ask, token }, forever);
    } catch (error) {
      if (tries === joinTriesMax) throw error;
      report('join', { error });
    }
}

async function work({ addr, token }: WorkersOrder): Promise<void> {
  const { privateKey } = generateKeys();
  const ask = {
    request: createRequest(privateKey),
    availability: 'active',
    labels: {},
    addr: '',
    featureLevel: newestLevel,
  };
  const issued = await join(addr, token, ask);
  const { nodeId, certificate, roots } = issued;
  const identity = { cert: certificate, key: privateKeyToPem(privateKey), ca: roots };
  const onError = (error: Error, subject = ''): void => report(`bus ${subject}`, { error });
  const link = await connectLink(
    {
      servers: issued.managers.map((manager) => manager.bus),
      name: `agent ${nodeId}`,
      tls: () => identity,
      inboxPrefix: subjects.inboxPrefix(nodeId),
    },
    onError,
  );
  links.push(link);
  const bus = new BusConnection(link, onError);
  heedManagers(bus, nodeId);
  const engine = new SimulatedEngine({ clock: systemClock, random: Math.random });
  let obeyed: LeaderTerm = { generation: 0, epoch: 0 };
  const epochStore = { load: () => obeyed, save: (term: LeaderTerm) => (obeyed = term) };
  const ports = { storage: undefined, clock: systemClock, terms: epochStore, scope: forever };
  const storage = new StorageHandler(ports);
  bus.subscribe(subjects.node(nodeId, 'storage'), (message) => void storage.handle(message));
  const agent = new Agent({
    nodeId,
    bus,
    executor: simulatedExecutor(engine),
    clock: systemClock,
    wallNow: Date.now,
    random: Math.random,
    newId: () => idFromBytes(randomBytes(16)),
    epochStore,
    engineGraceMs: 60_000,
    onLeaderTerm: obeys,
    log: report,
    registry: new Registry(),
  });
  agent.start();
}

function heedManagers(bus: BusConnection, nodeId: string): void {
  bus.subscribe(subjects.node(nodeId, 'membership'), ({ body }) => {
    const managers = membershipFrom(body)?.managers ?? [];
    if (managers.length > 0) bus.setServers(managers.map((manager) => manager.bus));
  });
}

async function start(order: WorkersOrder): Promise<void> {
  let left = order.workers;
  await Promise.all(
    Array.from({ length: order.inFlight }, async () => {
      while (left > 0) {
        left -= 1;
        await work(order);
      }
    }),
  );
}

function traffic(): Traffic {
  const all = links.filter((link) => link.isConnected()).map((link) => link.connection().stats());
  return {
    messages: all.reduce((sum, { inMsgs, outMsgs }) => sum + inMsgs + outMsgs, 0),
    bytes: all.reduce((sum, { inBytes, outBytes }) => sum + inBytes + outBytes, 0),
  };
}

process.on('disconnect', () => process.exit(0));
process.on('message', (order: WorkersOrder | 'count') => {
  if (order === 'count') process.send?.(traffic());
  else
    start(order).catch((error: unknown) => {
      process.stderr.write(`${String(error)}\n`);
      process.exit(1);
    });
});
