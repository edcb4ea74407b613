import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { listenTcp, type ServerTls } from '../api/listeners/listen-tcp.ts';
import { listenMetrics } from '../api/metrics/listen.ts';
import type { LocalSwarm } from '../api/ports.ts';
import { type Api, createApi } from '../api/server.ts';
import { errorText } from '../domain/common/errors.ts';
import { tlsInfo } from '../pki/mod.ts';
import type { Report } from '../lib/report.ts';
import { stopwatches } from '../lib/stopwatch.ts';
import { tracer } from '../lib/tracer.ts';
import { httpUrl, isTcp } from './api-url.ts';
import { type Config, internalSocketOf } from './config.ts';
import { superviseDashboard } from './supervise-dashboard.ts';
import { certificateTools } from './manager/certificate-tools.ts';
import type { NodeFiles } from './node/node-files.ts';
import type { ApiSocket } from './inherited-sockets.ts';
import { readNodeMetrics } from './node-metrics.ts';
import { socketUsers } from './socket-user.ts';
import { externalCas } from './wiring.ts';
import { pullTracker } from './wire-images.ts';

/** How long requests may continue when the daemon ends, ms. */
const graceMs = 1_000;

/** Creates the Docker API for this node and its engine. It does not listen yet. */
export function nodeApi(swarm: LocalSwarm, config: Config, files: NodeFiles, log: Report): Api {
  const tools = certificateTools({
    now: Date.now,
    connect: externalCas(files),
    onCaFailure: (url, error) => log('external_ca_failed', { url, error: String(error) }, 'warn'),
  });
  // The TCP addresses at which the API is served without TLS, and so is open to anyone.
  const insecureHosts = config.tlsDir === '' ? config.hosts.filter(isTcp) : [];
  return createApi({
    swarm,
    open: insecureHosts.map((url) => url.replace('tcp://', '')),
    engineSocket: config.engineSocket,
    runDir: config.runDir,
    log,
    wallNow: Date.now,
    userOf: socketUsers(),
    trackImage: pullTracker(config, files, log, 'build'),
    metrics: { node: () => readNodeMetrics(config.stateDir, files), stopwatches },
    trace: (name, origin) => tracer.begin(name, origin),
    tlsInfo: (root) => tlsInfo(root, root),
    signClient: (cluster, clientId, request) =>
      tools.sign(cluster, clientId, 'client', tools.request(request)),
  });
}

/** Serves the API on these Unix sockets and on the configured TCP addresses. Returns a function that stops serving. */
export async function serveApi(
  api: Api,
  config: Config,
  sockets: readonly ApiSocket[],
  log: Report,
): Promise<() => Promise<void>> {
  const socketPath = internalSocketOf(config);
  await api.listen(`unix://${socketPath}`, { mode: 0o600, group: 'root' });
  const closeRemotes = await serveRemotes(api, config, log);
  const endMetrics = await serveMetrics(config.metricsAddr, socketPath);
  const endDashboard = superviseDashboard(config, socketPath, log);
  // These sockets come last, because a client that gets a response on them may assume that the daemon listens everywhere.
  for (const { path, ...options } of sockets) await api.listen(path, options);
  return async () => {
    await api.close(graceMs);
    closeRemotes();
    endMetrics();
    endDashboard();
  };
}

async function serveMetrics(address: string, socketPath: string): Promise<() => void> {
  if (address === '') return () => undefined;
  return listenMetrics(placeOf(`tcp://${address}`), socketPath);
}

function placeOf(url: string): { readonly host: string; readonly port: number } {
  const { hostname, port } = new URL(httpUrl(url));
  // URLs have brackets around IPv6 addresses and omit port 80
  return { host: hostname.replace(/^\[(.*)\]$/, '$1'), port: Number(port || 80) };
}

/** Listens on the `tcp://` hosts, and relays their requests to the API through an internal socket. Returns a function that stops. */
async function serveRemotes(
  api: Api,
  { hosts, runDir, tlsDir }: Config,
  log: Report,
): Promise<() => void> {
  const remote = hosts.filter(isTcp);
  if (remote.length === 0) return () => undefined;
  const socketPath = join(runDir, 'relay.sock');
  await api.listenRelay(socketPath);
  const tls = tlsDir === '' ? undefined : await readTls(tlsDir);
  const ends: (() => void)[] = [];
  for (const url of remote) ends.push(await listenTcp({ ...placeOf(url), tls, socketPath, log }));
  return () => {
    for (const end of ends) end();
  };
}

async function readTls(dir: string): Promise<ServerTls> {
  const read = (name: string): Promise<string> =>
    readFile(join(dir, name), 'utf8').catch((error: unknown) => {
      throw new Error(`"tls-dir": ${errorText(error)}`);
    });
  const [ca, cert, key] = await Promise.all([read('ca.pem'), read('cert.pem'), read('key.pem')]);
  return { ca, cert, key };
}
