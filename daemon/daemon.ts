/**
 * The main function of `natswarm daemon`. `runDaemon` sets up the process: its log, signals and exit code. `serve` then
 *
 * 1. locks the state and run directories, and starts DNS for containers, which must not wait for anything else;
 * 2. waits for Docker Engine;
 * 3. starts the node's actors under a supervisor, and opens the API;
 * 4. on a stop signal, hands over the leadership and stops everything. Containers keep running.
 */
import { setPriority } from 'node:os';
import { join } from 'node:path';
import type { Executor } from '../actors/agent/ports/executor.ts';
import { shellWord } from '../domain/common/shell.ts';
import { createDockerExecutor } from '../engine/docker-executor.ts';
import { dockerNetworks } from '../engine/docker-networks.ts';
import { SwarmNode } from '../actors/node/swarm-node.ts';
import { errorText } from '../domain/common/errors.ts';
import { aborted, systemClock } from '../lib/clock.ts';
import { StorageTasks } from '../storage/volumes/storage-tasks.ts';
import { EngineClient } from '../engine/engine-client.ts';
import { Registry } from '../supervisors/registry.ts';
import { background, type Report } from '../lib/report.ts';
import { Supervisor } from '../supervisors/supervisor.ts';
import { jointRestarts, trees } from '../supervisors/trees.ts';
import type { Config } from './config.ts';
import { pullTracker } from './wire-images.ts';
import { NodeFiles } from './node/node-files.ts';
import { nodePorts } from './node/wire-node.ts';
import { isShuttingDown } from './systemd.ts';
import { version } from './version.ts';
import { awaitEngine } from './await-engine.ts';
import { pathWithBundledRestic } from './bundled-programs.ts';
import { claimDirectory } from './directory.ts';
import { type EngineFacts, engineFacts } from '../engine/engine-facts.ts';
import { readExitRecord } from './exit-record.ts';
import { apiSockets, takeInheritedSockets, withMovedEngine } from './inherited-sockets.ts';
import { actorLog, createLogger, type Logger } from './log.ts';
import { GatewayBypass } from './dns/gateway-bypass.ts';
import { NameServer } from './dns/name-server.ts';
import { storedList } from '../storage/stored-list.ts';
import { nodeApi, serveApi } from './serve-api.ts';
import { startTraces } from './traces.ts';
import { pointToState } from './state-pointer.ts';
import { trimMemory } from './trim-memory.ts';

/** Limit for a clean shutdown, ms. Containers continue in either case. */
const stopLimitMs = 9_000;

export interface DaemonParts {
  /** Replaces the Docker Engine: benchmarks run simulated containers. */
  readonly executor?: Executor;
  /** Where tests find the daemon's actors to make them crash. */
  readonly registry?: Registry;
}

/** Priority of this process and its children: heartbeats must not wait on a machine whose containers use all CPUs. */
const niceness = -5;

/** Runs the daemon until SIGTERM or SIGINT. Sets the process' exit code; never rejects. */
export async function runDaemon(config: Config, parts: DaemonParts = {}): Promise<void> {
  const logger = createLogger(config.logLevel);
  process.env['PATH'] = pathWithBundledRestic(process.env['PATH']);
  // The reader of stderr may have exited, which must not crash the daemon.
  process.stderr.on('error', () => undefined);
  raisePriority();
  trimMemory();
  const scope = stopSignal(logger);
  process.on('uncaughtException', (error) => {
    logger.fatal({ error: error.stack ?? String(error) }, 'uncaught');
    process.exit(70);
  });
  try {
    const traces = actorLog(logger, { actor: 'traces' });
    const endTraces = await startTraces(config.traceEndpoint, traces);
    await serve(config, parts, logger, scope);
    await endTraces();
    logger.info({}, 'stopped');
    process.exit(0);
  } catch (error) {
    logger.fatal({ error: errorText(error) }, 'cannot_run');
    process.stderr.write(`natswarm: ${errorText(error)}\n`);
    process.exit(1);
  }
}

function raisePriority(): void {
  try {
    setPriority(niceness);
  } catch {
    // A container may lack the permission. The daemon then runs with the normal priority.
  }
}

/** Installs the handlers of SIGTERM and SIGINT, and returns a signal that aborts when one of them arrives. */
function stopSignal(logger: Logger): AbortSignal {
  const scope = new AbortController();
  const stop = (signal: NodeJS.Signals): void => {
    logger.info({ signal }, 'stopping');
    scope.abort();
    // Force an exit after the limit, because leftover handles would keep the process alive.
    setTimeout(() => process.exit(1), stopLimitMs).unref();
    // A second signal ends the process at once. `once` would remove this listener too early: during a write, write-file-atomic
    // listens as well, and kills the process if it finds no other listener.
    setImmediate(() => process.off(signal, stop));
  };
  process.on('SIGTERM', stop).on('SIGINT', stop);
  return scope.signal;
}

/** Starts the daemon's parts, serves until `scope` aborts, and then stops the parts in order. Rejects if the supervisor gives up. */
async function serve(
  given: Config,
  parts: DaemonParts,
  logger: Logger,
  scope: AbortSignal,
): Promise<void> {
  const inherited = takeInheritedSockets();
  const config = withMovedEngine(given, inherited.api);
  logSettings(config, logger);
  const sockets = apiSockets(config, inherited.api);
  const files = new NodeFiles(config.stateDir);
  await claimDirectory('state-dir', config.stateDir);
  await claimDirectory('run-dir', config.runDir);
  const report = actorLog(logger, { actor: 'daemon' });
  const nameServer = new NameServer(config, inherited.dns, actorLog(logger, { actor: 'netplane' }));
  // Records where the state directory is, for the installers.
  pointToState(config.stateDir, report);
  const executor = await connectEngine(config, parts, files, logger, scope);
  if (executor === undefined) return;
  // The bypass lets standalone containers reach their own `--dns` servers without delay while natswarm is down.
  // Steps that need a real Docker Engine are skipped if `parts.executor` replaces it.
  const bypass = new GatewayBypass(new EngineClient(config.engineSocket), report);
  if (parts.executor === undefined) background(bypass.follow(scope), report, 'dns_bypass_not_set');
  const { registry = new Registry() } = parts;
  // The supervisor escalates when it gives up restarting its actors. That rejects this promise, and the daemon exits.
  const { promise: escalated, reject: escalate } = Promise.withResolvers<never>();
  const reportNode: Report = (event, fields, level) =>
    report(event, { node: node.local().nodeId, ...fields }, level);
  const supervisor = new Supervisor({
    clock: systemClock,
    report: reportNode,
    registry,
    restarts: jointRestarts(trees.daemon.flags, Math.random, (reason) => escalate(reason)),
  });
  const engineSubnets = async (): Promise<readonly string[]> =>
    (await engineFacts(config.engineSocket, scope)).subnets;
  // The node and the API need each other, so the node gets a function that returns the API, which is created below.
  const node = new SwarmNode(
    nodePorts({
      api: () => api.deps,
      config,
      files,
      executor,
      logger,
      registry,
      engineSubnets,
      nameServer,
      ...(parts.executor === undefined && {
        networks: dockerNetworks(config.engineSocket, scope),
      }),
    }),
    supervisor,
  );
  const log = actorLog(logger, { actor: 'api' });
  const api = nodeApi(node, config, files, log);
  handleNodeSignals(node, report);
  node.start();
  const closeApi = await serveApi(api, config, sockets, log);
  logger.info({ hosts: config.hosts, sockets, swarm: node.local().state }, 'ready');
  await Promise.race([aborted(scope), escalated]);
  // Hand over first, because stopping the actors takes longer than the other managers' clients should wait.
  await Promise.all([node.handOver(), closeApi()]);
  await supervisor.stopAll();
  await Promise.all([nameServer.drain(), bypass.beforeStop()]);
}

function handleNodeSignals(node: SwarmNode, report: Report): void {
  // SIGHUP renews the node's certificate.
  const renew = (): void => node.renew();
  process.on('SIGHUP', renew);
  // `beforeEngineStops` sends SIGUSR2. If the machine is shutting down, the node ends its session with the leader. The daemon keeps
  // running, to serve DNS to the containers while they stop.
  const endSession = async (): Promise<void> => {
    if (await isShuttingDown()) await node.endSession();
  };
  process.on('SIGUSR2', () => background(endSession(), report, 'session_not_ended'));
}

/** Creates the executor and waits for the engine. Resolves with undefined if the scope aborts before the engine responds. */
async function connectEngine(
  config: Config,
  parts: DaemonParts,
  files: NodeFiles,
  logger: Logger,
  scope: AbortSignal,
): Promise<Executor | undefined> {
  const report = actorLog(logger, { actor: 'engine' });
  const storageTasks = new StorageTasks(
    new EngineClient(config.engineSocket),
    storedList(join(config.runDir, 'frozen.json')),
  );
  const executor =
    parts.executor ??
    createDockerExecutor({
      storageController: storageTasks.controller,
      isShuttingDown,
      recordedExits: readExitRecord,
      socketPath: config.engineSocket,
      scope,
      isOffline: config.preferOfflineImage,
      allowed: config.allowed,
      registryRetryMs: config.registryRetryMs,
      trackPull: pullTracker(config, files, report, 'registry'),
      pluginUses: storedList(files.path('plugins.json')),
      report,
    });
  const facts = await awaitEngine(config.engineSocket, executor, logger, scope);
  if (facts === undefined) return undefined;
  refuseSwarmMode(facts, config);
  if (parts.executor === undefined)
    background(storageTasks.cleanUp(scope), report, 'backup_leftovers_remain');
  return executor;
}

function logSettings(config: Config, logger: Logger): void {
  const { unknownVariables, ...settings } = config;
  logger.info({ version, ...settings }, 'starting');
  for (const name of unknownVariables) logger.warn({ name }, 'unknown_variable');
}

function refuseSwarmMode(facts: EngineFacts, config: Config): void {
  if (facts.swarmState === 'inactive') return;
  throw new Error(
    `the Docker Engine at ${config.engineSocket} runs its own swarm mode (${facts.swarmState}). ` +
      'Two orchestrators cannot share an engine. To keep its services, start with "natswarm migrate plan". To drop them: ' +
      `"docker -H unix://${shellWord(config.engineSocket)} swarm leave --force", then start natswarm again.`,
  );
}
