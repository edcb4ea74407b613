import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Server as NetServer, Socket } from 'node:net';
import { join } from 'node:path';
import { EngineClient } from '../engine/engine-client.ts';
import { limits } from '../domain/common/limits.ts';
import { AccessLog } from './access-log.ts';
import type { Deps, Routes } from './call.ts';
import { Recorder } from './events/recorder.ts';
import { CutStreams } from './proxy/cut-streams.ts';
import { FrontRequest, takeOver } from './proxy/hijack.ts';
import { EngineIdentity } from './identity.ts';
import { asLastKnown, LastState } from './last-state.ts';
import { listenUnix, type SocketOptions, socketPathOf } from './listeners/listen.ts';
import type { MetricsPorts } from './metrics/ports.ts';
import { Readers } from './http/readers.ts';
import { createRelay } from './listeners/relay.ts';
import { ApiRouter } from './router.ts';
import { containerRoutes } from './routes/container.ts';
import { configActions, secretActions } from './routes/dependency.ts';
import { forwardRoutes } from './routes/forward.ts';
import { imageTagRoutes } from './routes/image-tag.ts';
import { logRoutes } from './routes/log.ts';
import { metricsRoutes } from './routes/metrics.ts';
import { networkRoutes } from './routes/network.ts';
import { nodeRoutes } from './routes/node.ts';
import { keyRoutes } from './routes/keys.ts';
import { objectRoutes } from './routes/objects.ts';
import { operationRoutes } from './routes/operations.ts';
import { registryRoutes } from './routes/registry.ts';
import { serviceRoutes } from './routes/service.ts';
import { stateLogRoutes } from './routes/state-log.ts';
import { swarmRoutes } from './routes/swarm.ts';
import { refreshEngineIdentity, systemRoutes } from './routes/system.ts';
import { taskActions } from './routes/task.ts';
import { treeRoutes } from './routes/tree.ts';
import { usageRoutes } from './routes/usage.ts';
import { volumeRoutes } from './routes/volume.ts';
import { volumeArchiveRoutes } from './routes/volume-archive.ts';
import { watchRoutes } from './routes/watch.ts';
import { Turns } from './turns.ts';
import type { ReadTlsInfo } from './view/cluster.ts';

export interface ApiOptions
  extends Pick<Deps, 'swarm' | 'runDir' | 'signClient' | 'wallNow' | 'log'>,
    Partial<Pick<Deps, 'userOf' | 'trackImage' | 'trace' | 'open'>> {
  readonly engineSocket: string;
  readonly tlsInfo: ReadTlsInfo;
  readonly metrics?: MetricsPorts;
  /** The maximum number of connections on each socket. */
  readonly connectionsMax?: number;
}

/** The Docker Engine API. It handles requests about the swarm, and forwards the rest to the engine. */
export interface Api {
  /** The routes' dependencies, exposed because the requests of bus clients call the same functions. */
  readonly deps: Deps;
  /** Listens on another Unix socket, `unix:///path`. Rejects if it is taken. */
  listen(address: string, options?: SocketOptions): Promise<void>;
  /** Listens on a private socket for connections that are forwarded from TCP. Call `listen` first. */
  listenRelay(path: string): Promise<void>;
  /** Ends streams and accepts no more requests; requests that still run after `graceMs` are interrupted. */
  close(graceMs: number): Promise<void>;
}

/** How long the head of a request may take to arrive, ms. */
const headMs = 60_000;
/** How long an idle connection is kept, ms: some clients cannot retry on a closed one. */
const idleMs = 600_000;

/**
 * After opening a task's log, the API pauses for this multiple of the time that the opening took. Opening a log costs the task's node and
 * engine more than it costs this manager.
 */
const logPauseFactor = 9;

const engineAt = (path: string): EngineClient =>
  new EngineClient(path, `Cannot connect to the Docker Engine at unix://${path}. Is it running?`);

/** Creates the API with all of its routes. It accepts no connections until `listen` is called. */
export function createApi(options: ApiOptions): Api {
  const { swarm, runDir, signClient, wallNow, log, metrics, open = [] } = options;
  const closing = new AbortController();
  const engine = engineAt(options.engineSocket);
  const userOf = options.userOf ?? (() => Promise.resolve(undefined));
  const deps: Deps = {
    swarm,
    engine,
    runDir,
    identity: new EngineIdentity(),
    recorder: new Recorder(wallNow),
    readers: new Readers(log),
    cutStreams: new CutStreams(join(runDir, 'execs'), log),
    accessLog: new AccessLog({ swarm, engine, userOf, log, now: () => performance.now() }),
    turns: new Turns(),
    logTurns: new Turns(logPauseFactor),
    readTlsInfo: options.tlsInfo,
    signClient,
    userOf,
    trackImage: options.trackImage ?? (() => Promise.resolve(() => Promise.resolve())),
    wallNow,
    log,
    open,
    ...(options.trace !== undefined && { trace: options.trace }),
    closing: closing.signal,
  };
  const lastState = new LastState(readsOf({ ...deps, swarm: asLastKnown(swarm) }));
  const router = new ApiRouter(deps, routesOf(deps, metrics), lastState);
  const unwatch = swarm.watch((changes) => deps.recorder.take(changes));
  const servers: Server[] = [];
  const relays: NetServer[] = [];
  const sockets = new Set<Socket>();
  const connectionsMax = options.connectionsMax ?? limits.apiConnectionsMax;

  return {
    deps,
    async listen(address, socketOptions = {}) {
      const server = frontServer(deps, router, sockets, connectionsMax);
      await refreshEngineIdentity(deps);
      await listenUnix(server, socketPathOf(address), socketOptions);
      servers.push(server);
    },
    async listenRelay(path) {
      const [front] = servers;
      if (front === undefined) throw new Error('the API does not listen yet');
      const relay = createRelay(front, connectionsMax);
      await listenUnix(relay, path, { mode: 0o600, group: 'root' });
      relays.push(relay);
    },
    async close(graceMs) {
      closing.abort();
      unwatch();
      const closed = [...relays, ...servers].map((server) => closeServer(server));
      const cut = setTimeout(() => {
        for (const socket of sockets) socket.destroy();
      }, graceMs);
      await Promise.all(closed);
      clearTimeout(cut);
      deps.engine.close();
    },
  };
}

/** Returns the routes whose reads fall back to the last known state when there is no leader. */
const readsOf = (deps: Deps): Routes => ({
  ...nodeRoutes(deps),
  ...serviceRoutes(deps),
  ...networkRoutes(deps),
  ...objectRoutes(deps, 'task', taskActions),
  ...objectRoutes(deps, 'secret', secretActions),
  ...objectRoutes(deps, 'config', configActions),
});

function routesOf(deps: Deps, metrics: MetricsPorts | undefined): Routes {
  return {
    ...swarmRoutes(deps),
    ...readsOf(deps),
    ...logRoutes(deps),
    ...stateLogRoutes(deps),
    ...treeRoutes(deps),
    ...usageRoutes(deps),
    ...imageTagRoutes(deps),
    ...watchRoutes(deps, metrics),
    ...systemRoutes(deps),
    ...(metrics && metricsRoutes(deps, metrics)),
    ...containerRoutes(deps),
    ...forwardRoutes(deps),
    ...volumeRoutes(deps),
    ...volumeArchiveRoutes(deps),
    ...operationRoutes(deps),
    ...registryRoutes(deps),
    ...keyRoutes(deps),
  };
}

/** Creates the HTTP server for one socket. Ordinary requests go to the router; upgrades and bulk transfers take over the connection. */
function frontServer(
  deps: Deps,
  router: ApiRouter,
  sockets: Set<Socket>,
  connectionsMax: number,
): Server {
  const server = createServer({
    IncomingMessage: FrontRequest,
    maxHeaderSize: limits.requestHeaderBytesMax,
    highWaterMark: limits.streamBufferBytes,
    headersTimeout: headMs,
    keepAliveTimeout: idleMs,
    // whole requests may take hours (builds); bodies that natswarm reads itself have their own limit
    requestTimeout: 0,
  });
  server.maxConnections = connectionsMax;
  server.on('connection', (socket) => {
    leaveBodiesOfUpgrades(socket);
    sockets.add(socket);
    socket.on('close', () => sockets.delete(socket));
  });
  const pendingRequests = new WeakMap<Socket, number>();
  /**
   * Routes a request, or closes a connection with too many pipelined ones. Node keeps reading while responses are pending, and each request
   * takes memory.
   */
  const take = (req: IncomingMessage, res: ServerResponse, wantsContinue: boolean): void => {
    const { socket } = req;
    const count = (pendingRequests.get(socket) ?? 0) + 1;
    pendingRequests.set(socket, count);
    res.once('close', () => pendingRequests.set(socket, (pendingRequests.get(socket) ?? 1) - 1));
    if (count > limits.pipelinedRequestsMax) socket.destroy();
    if (!socket.destroyed) router.handle(req, res, wantsContinue);
  };
  server.on('request', (req, res) => take(req, res, false));
  server.on('checkContinue', (req, res) => take(req, res, true));
  server.on('upgrade', (req, socket, head) => {
    takeOver(deps, req, socket as Socket, head).catch((error: unknown) => {
      deps.log(
        'request_failed',
        { method: req.method, path: req.url, message: String(error) },
        'warn',
      );
      socket.destroy();
    });
  });
  return server;
}

/** The parser of a server's connection, which Node's types omit. */
interface Parsed {
  readonly parser?: { onIncoming: (req: IncomingMessage, keepAlive: boolean) => number };
}

/** Stops Node's parser after the head of an upgrade request. Node would read the body itself, but a hijacked connection needs it unread. */
function leaveBodiesOfUpgrades(socket: Socket): void {
  const { parser } = socket as unknown as Parsed;
  if (parser === undefined) return;
  const { onIncoming } = parser;
  // Returning 2 makes the parser ignore the following bytes.
  parser.onIncoming = (req, keepAlive) => {
    const next = onIncoming(req, keepAlive);
    return (req as FrontRequest).upgrade ? 2 : next;
  };
}

/** Resolves when the last connection is closed. Idle ones are closed at once. */
function closeServer(server: Server | NetServer): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    if ('closeIdleConnections' in server) server.closeIdleConnections();
  });
}
