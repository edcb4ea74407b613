import { readFileSync, readlinkSync } from 'node:fs';
import type { Executor } from '../../actors/agent/ports/executor.ts';
import type { StandInNetworks } from '../../actors/agent/ports/networks.ts';
import type { AgentPorts } from '../../actors/node/agent/agent-part.ts';
import { isManager } from '../../actors/node/identity.ts';
import type { NodePorts, SwarmEntrances } from '../../actors/node/ports.ts';
import { subjects } from '../../bus/subjects.ts';
import { EngineClient } from '../../engine/engine-client.ts';
import { parseUnlockKey } from '../../pki/mod.ts';
import { systemClock, timeoutSignal } from '../../lib/clock.ts';
import { memberReader } from '../../storage/images/member.ts';
import { LocalVolumes } from '../../storage/volumes/local-volumes.ts';
import type { PeerPorts } from '../../storage/volumes/rsync.ts';
import type { Registry } from '../../supervisors/registry.ts';
import { connectLocally } from '../connect-here.ts';
import { actorLog } from '../log.ts';
import { probeTask } from '../probe-task.ts';
import { storedList } from '../../storage/stored-list.ts';
import { taskCredentials } from '../task-credentials.ts';
import { taskDirIn, taskFileStore } from '../task-file-store.ts';
import { TaskNamespace } from '../task-namespace.ts';
import type { NameServer } from '../dns/name-server.ts';
import { netplanes } from '../wire-netplane.ts';
import { busAddress, type ManagerWiring, newId, openBus, tlsOf } from '../wiring.ts';
import { nodeImages } from '../wire-images.ts';
import { managerPorts } from '../manager/wire-manager.ts';
import { isShuttingDown } from '../systemd.ts';
import { certificateFiles } from './certificate-files.ts';
import { nodeVolumes } from '../../storage/csi/node-volumes.ts';
import { forcedChanges, forceGeneration } from './force-new-cluster.ts';
import { generateCluster, managerPlace } from './found-cluster.ts';
import { archiveGeneration } from './generation.ts';
import { asInitFault } from './init-fault.ts';
import { joinAttempt } from './join-attempt.ts';
import { renewThrough } from './join-cluster.ts';
import { runDirProblem } from './key-lock.ts';
import { loadReader } from './node-load.ts';
import { requestsNoAddresses, movedAddresses, ownAddresses } from './own-addresses.ts';
import { ownCertificate } from './own-certificate.ts';
import { rejoin } from './rejoin.ts';

export interface NodeWiring extends Omit<ManagerWiring, 'users'> {
  readonly executor: Executor;
  readonly registry: Registry;
  /** Address ranges of the engine's own networks, in CIDR form. */
  readonly engineSubnets: () => Promise<readonly string[]>;
  /** Absent with simulated containers. */
  readonly networks?: StandInNetworks;
  readonly nameServer: NameServer;
}

/** Wires the ports of the node's membership, agent and manager actors to this machine's files, engine and network. */
export function nodePorts(wiring: NodeWiring): NodePorts {
  const { config, files, logger, registry } = wiring;
  return {
    disk: files,
    entrances: entrances(wiring),
    agent: agentPorts(wiring),
    manager: (nodeId) => managerPorts(wiring, nodeId),
    certificates: (identity, ownView) =>
      certificateFiles(files, () => {
        const view = ownView();
        return view && ownCertificate(view, identity, files.certificate('key'));
      }),
    renew: (addr, request, scope) => renewThrough(addr, tlsOf(files), request, scope),
    // Only a manager with autolock warns about an unsuitable run directory. '' means no warning.
    hostWarning: () => (files.locks() ? (runDirProblem(config.runDir) ?? '') : ''),
    // Rethrow it as an uncaught error, so that the daemon logs it and exits. Its service manager then restarts it.
    fail: (error) => {
      setImmediate(() => {
        throw error;
      });
    },
    clock: systemClock,
    wallNow: Date.now,
    random: Math.random,
    newId,
    registry,
    reportOf: (actor, node) => actorLog(logger, node === undefined ? { actor } : { actor, node }),
  };
}

/** Returns the operations by which a node enters a swarm: init, join, rejoin, unlock and a forced new cluster. */
function entrances({ config, files, executor, engineSubnets }: NodeWiring): SwarmEntrances {
  return {
    addresses: async (requested, before) =>
      before !== undefined && requestsNoAddresses(requested)
        ? before
        : ownAddresses(config, engineSubnets, requested),
    prepareCluster: (request) =>
      generateCluster(request, config, files, {
        addresses: () => ownAddresses(config, engineSubnets, request),
        describe: () => executor.describe(timeoutSignal(describeLimitMs)),
      }),
    initFault: asInitFault,
    unlock: (text) => {
      const parsed = parseUnlockKey(text);
      if (!parsed.ok) return 'malformed';
      return files.unlock(parsed.key) ? undefined : 'wrong';
    },
    force: (identity) => forceGeneration(files, identity),
    archiveGeneration: (generation) => {
      archiveGeneration(files, generation, Date.now());
    },
    forcedChanges: (view, identity, { spec }) =>
      forcedChanges(view, identity.nodeId, managerPlace(identity, config), spec),
    join: (request, advertiseHost) => joinAttempt(request, advertiseHost, config),
    rejoin: (identity, request, scope) => rejoin(files, identity, request, scope),
  };
}
/** How long the engine may take to describe itself during `swarm init`. */
const describeLimitMs = 10_000;

function agentPorts(wiring: NodeWiring): AgentPorts {
  const { config, files, executor, engineSubnets, networks } = wiring;
  // the node has no certificates before it joins
  const peers: PeerPorts = {
    tls: () => tlsOf(files),
    memberOf: (socket) => memberReader(files)(socket),
  };
  const storage = new LocalVolumes(new EngineClient(config.engineSocket), peers);
  return {
    files,
    executor,
    ...(networks !== undefined && { netplane: netplanes({ ...wiring, networks }) }),
    fileStore: taskFileStore(config.runDir),
    ...(networks !== undefined && {
      volumes: (report) =>
        nodeVolumes(wiring.api().engine, report, storedList(files.path('volumes.json'))),
      images: (identity, report, scope) =>
        nodeImages({ ...wiring, storage }, identity, report, scope),
      storage,
    }),
    connectTo: (to) =>
      to && 'volume' in to ? storage.open(to) : connectLocally(config.engineSocket, to),
    probe: (...args) => probeTask(config.engineSocket, ...args),
    connect: (identity, servers, report, signal) =>
      openBus(
        {
          servers,
          name: `agent ${identity.nodeId}`,
          tls: () => tlsOf(files),
          inboxPrefix: subjects.inboxPrefix(identity.nodeId),
          isRemote: !isManager(identity),
          isManager: isManager(identity),
          signal,
        },
        report,
      ),
    ownServer: (identity) => busAddress(config, identity),
    movedAddresses: (before) => movedAddresses(config, engineSubnets, before),
    load: loadReader(config.stateDir),
    hasServiceMetrics: config.serviceMetrics,
    settings: {
      engineGraceMs: config.engineGraceMs,
      featureLevel: config.featureLevel,
      isShuttingDown,
      credentialStore: taskCredentials((taskId) => taskDirIn(config.runDir, taskId)),
      publishedTask: (taskId) => new TaskNamespace(config.engineSocket, taskId),
      proxyHost: async () => {
        const { TraefikHost } = await import('../proxy/proxy-host.ts');
        return new TraefikHost((taskId) => taskDirIn(config.runDir, taskId), config.engineSocket);
      },
      // Nodes in containers share the kernel's boot ID, so the network namespace is added.
      boot: `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()} ${readlinkSync('/proc/self/ns/net')}`,
    },
  };
}
