import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeIdentity } from '../../actors/node/identity.ts';
import type { OwnServer } from '../../actors/node/manager/ports.ts';
import { ServerError } from '../../bus/nats/errors.ts';
import type { ClusterOptions, NatsServer, WebSocketOptions } from '../../bus/nats/server.ts';
import { startServer } from '../../bus/nats/server.ts';
import { ServerReloads } from '../../bus/nats/server-reloads.ts';
import { serverFault } from '../../bus/nats/server-version.ts';
import { checkStore, removeStoreIndex, saveStoreChecksums } from '../../bus/nats/store-sums.ts';
import { nkeyFromSeed, publicKeyPin } from '../../pki/mod.ts';
import { systemClock } from '../../lib/clock.ts';
import type { Report } from '../../lib/report.ts';
import type { Config } from '../config.ts';
import { serverLog } from '../log.ts';
import { listenHost, type ManagerWiring, tlsOf } from '../wiring.ts';

// The advice that is logged for a damaged store: with other managers, and for a single manager.
const clusteredAdvice =
  'check this disk; damaged data is dropped and copied from the other managers';
const standaloneAdvice =
  'check this disk; if the log cannot be opened, continue from the journal: docker swarm init --force-new-cluster';

/** Starts this manager's nats-server on its store. The running server is notified of changed certificates and peers. */
export async function startOwnServer(
  wiring: ManagerWiring,
  identity: NodeIdentity,
  onReload: () => void,
  report: Report,
  scope: AbortSignal,
): Promise<OwnServer> {
  const { config, files, logger, users } = wiring;
  const { nodeId, generation, form, listenAddr } = identity;
  const isClustered = form === 'several';
  const storeDir = files.path('store', String(generation));
  await checkServer(config.natsServer, existsSync(files.path('store')), report);
  await inspectStore(storeDir, isClustered, report);
  const keys = files.mustKeys();
  const server = await startServer({
    binary: config.natsServer,
    runDir: config.runDir,
    storeDir,
    storeKey: Buffer.from(keys.dataKey, 'hex'),
    nodeId,
    host: listenHost(listenAddr),
    port: config.busPort,
    ...(config.wsPort > 0 && { websocket: webSocketOf(config) }),
    tls: tlsOf(files),
    issuer: nkeyFromSeed(keys.busIssuerSeed).publicKey,
    users,
    ...(isClustered && { cluster: clusterOf(wiring, identity) }),
    logger: serverLog(logger.child({ actor: 'bus-server', node: nodeId })),
    onReload,
    signal: scope,
  });
  report('bus_server_up', { pid: server.pid, address: server.address });
  const endReloads = reloadOnChange(wiring, identity, server, onReload, report);
  return {
    exited: server.exited.then(
      ({ signal, code }) => `nats-server ended (${signal ?? `code ${code}`})`,
    ),
    storeLost: server.storeLost,
    removed: server.removed,
    stop: async (graceMs) => {
      endReloads();
      await server.stop(graceMs);
      await saveStoreChecksums(storeDir).catch(({ message }: Error) =>
        report('log_copy_not_noted', { error: message }, 'warn'),
      );
    },
  };
}

/** Checks nats-server's version. If it is too old, this throws on a new manager. A manager that has a store only logs a warning. */
async function checkServer(binary: string, hasStore: boolean, report: Report): Promise<void> {
  const fault = await serverFault(binary);
  if (fault === undefined) return;
  if (!hasStore) throw new ServerError('too-old', fault);
  report('nats_server_old', { error: fault }, 'warn');
}

const webSocketOf = ({ wsPort: port, tlsDir }: Config): WebSocketOptions => ({
  port,
  ...(tlsDir !== '' && { tls: { cert: join(tlsDir, 'cert.pem'), key: join(tlsDir, 'key.pem') } }),
});

/** Reloads the server whenever its certificates or peers change. Returns a function that stops watching. */
function reloadOnChange(
  wiring: ManagerWiring,
  identity: NodeIdentity,
  server: NatsServer,
  onReload: () => void,
  report: Report,
): () => void {
  const { files } = wiring;
  const reloads = new ServerReloads({
    server,
    clock: systemClock,
    tls: () => tlsOf(files),
    cluster: () => clusterOf(wiring, identity),
    onReloaded: () => {
      report('bus_server_reloaded', {});
      onReload();
    },
    onFailed: ({ message }) => report('bus_server_not_reloaded', { error: message }, 'warn'),
  });
  const ends = [
    files.onCertificates(() => reloads.certificatesChanged()),
    identity.form === 'several' ? files.onPeers(() => reloads.peersChanged()) : () => undefined,
    () => reloads.end(),
  ];
  // Certificates and peers may have changed while the server was starting.
  reloads.peersChanged();
  return () => {
    for (const end of ends) end();
  };
}

/**
 * Checks the store for damage, and logs what it finds. For a clustered server, it also deletes the store's index.
 * A clustered server refetches the damaged part from the other servers. A standalone server keeps what is intact.
 */
async function inspectStore(storeDir: string, isClustered: boolean, report: Report): Promise<void> {
  const blocks = await checkStore(storeDir);
  if (blocks.length > 0)
    report(
      'log_copy_damaged',
      { blocks, todo: isClustered ? clusteredAdvice : standaloneAdvice },
      'warn',
    );
  if (isClustered) await removeStoreIndex(storeDir);
}

/** Returns the server's cluster options. Each generation of the log has its own cluster name, so servers of older ones cannot join. */
function clusterOf({ config, files }: ManagerWiring, identity: NodeIdentity): ClusterOptions {
  const peers = files.peers();
  const others = peers.filter(({ nodeId }) => nodeId !== identity.nodeId);
  return {
    name: `${identity.clusterId}-${identity.generation}`,
    host: listenHost(identity.listenAddr),
    port: config.routePort,
    routes: others.map(({ route }) => route),
    // Only this server's current key is pinned: a key whose certificate is still pending does not matter here.
    pinnedCerts: [publicKeyPin(files.certificate('node')), ...others.flatMap(({ pins }) => pins)],
  };
}
