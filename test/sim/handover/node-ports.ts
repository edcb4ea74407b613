import type { AgentPorts } from '../../../actors/node/agent/agent-part.ts';
import type { NodeIdentity } from '../../../actors/node/identity.ts';
import type { Issued } from '../../../actors/node/membership/certificate/issued.ts';
import type { CertificateDisk } from '../../../actors/node/membership/certificate/node-renewal.ts';
import type { NodeDisk, NodePorts, SwarmEntrances } from '../../../actors/node/ports.ts';
import { newestLevel } from '../../../domain/store/format/levels.ts';
import { Registry } from '../../../supervisors/registry.ts';
import type { Report } from '../../../lib/report.ts';
import { simulatedExecutor } from '../../../simulation/executor.ts';
import { guardExecutor } from '../world/guards.ts';
import { certificateFrom, requestText, tlsOf } from '../world/pki.ts';
import type { Machine } from './machine.ts';
import { managerPorts } from './manager-ports.ts';
import { newCluster } from './new-cluster.ts';

/** How long a manager has for its answer, as a daemon's; a join hears from its connection that a message is lost; ms. */
const limitMs = { join: 30_000, renewal: 30_000 } as const;
const lifeMs = 90 * 24 * 3_600_000;

/** The machine for the node's life in a swarm. */
export function nodePorts(machine: Machine): NodePorts {
  const { world, host, process, random } = machine;
  const registry = new Registry();
  const reportOf =
    (actor: string): Report =>
    (event, fields) => {
      if (process.alive) world.hear(host, actor, event, fields);
    };
  return {
    disk: nodeDisk(machine),
    entrances: entrances(machine),
    agent: agentPorts(machine),
    manager: () => managerPorts(machine, registry, reportOf),
    certificates: () => certificateDisk(machine),
    renew: (addr, request, scope) =>
      machine.ask('renewal', limitMs.renewal, addr, scope, (other, certificate) =>
        other.certificates.renew(request, certificate),
      ),
    hostWarning: () => '',
    fail: (error) => {
      if (process.alive) world.fail(error);
    },
    clock: process.clock,
    wallNow: () => world.wallNow(),
    random: () => random.next(),
    newId: () => random.id(),
    registry,
    reportOf,
  };
}

function nodeDisk(machine: Machine): NodeDisk {
  const { world, host } = machine;
  const { disk } = host;
  return {
    recover: () => undefined,
    identity: () => machine.files.identity,
    writeIdentity: (identity) =>
      machine.step(`identity ${placeText(identity)}`, () => machine.write({ identity })),
    certifiedRole: () => machine.files.certificate?.role,
    managers: () => machine.files.managers,
    writeManagers: (managers) => machine.write({ managers }),
    peers: () => machine.files.peers,
    enter: ({ grant }) =>
      machine.step('enter', () =>
        machine.writeCertificates({
          certificate: certificateFrom(grant.certificate),
          roots: grant.roots,
          managers: grant.managers,
        }),
      ),
    isLocked: () => machine.isLocked(),
    wipe: () => {
      if (machine.process.alive) disk.wipe();
      world.changed();
    },
    wipeManager: () =>
      machine.step('wipe manager', () => {
        disk.wipeManager();
        world.changed();
      }),
  };
}

const placeText = ({ role, generation, form, joining, founding }: NodeIdentity): string =>
  JSON.stringify({ role, generation, form, joining, founding });

function entrances(machine: Machine): SwarmEntrances {
  const { host, random } = machine;
  const addresses = { listenAddr: '', advertiseHost: host.address, advertisePort: '2377' };
  const notSimulated = (): never => {
    throw new Error('this is not simulated');
  };
  return {
    addresses: () => Promise.resolve(addresses),
    prepareCluster: () => {
      const { cluster, certificate, changes } = newCluster(host, random.id());
      machine.writeCertificates({ certificate, roots: cluster.rootCa.certPem });
      return Promise.resolve({
        identity: { nodeId: host.id, clusterId: cluster.id, ...addresses, generation: 1 },
        firstObjects: () => Promise.resolve(changes),
      });
    },
    initFault: (error) => error,
    unlock: (key) => (machine.unlock(key) ? undefined : 'wrong'),
    force: notSimulated,
    archiveGeneration: notSimulated,
    forcedChanges: notSimulated,
    join: ({ joinToken: token, availability }) => {
      // a node's ID comes from the key that it joins with: a machine that stays the same node has the same one each time
      const key = `first key of ${host.id}`;
      const request = requestText(host.id, key);
      const ask = {
        token,
        request,
        availability,
        labels: {},
        addr: host.address,
        featureLevel: newestLevel,
      };
      return async (addr, scope) => ({
        key,
        grant: await machine.ask('join', limitMs.join, addr, scope, (other) =>
          other.certificates.admit(ask, host.address),
        ),
      });
    },
    rejoin: notSimulated,
  };
}

function certificateDisk(machine: Machine): CertificateDisk<Issued> {
  const { host, random } = machine;
  return {
    held: () => {
      const { issuer = '', role = 'worker' } = machine.files.certificate ?? {};
      const notBefore = machine.world.wallNow();
      const by = { subject: issuer, publicKey: issuer };
      return { notBefore, notAfter: notBefore + lifeMs, role, issuer: by };
    },
    hasBegun: () => machine.files.pendingKey !== undefined,
    begin: () => {
      const key = machine.files.pendingKey ?? random.id();
      machine.write({ pendingKey: key });
      return { key, request: requestText(host.id, key) };
    },
    isPending: ({ key }) => machine.files.pendingKey === key,
    take: (_, { certificate, roots }) =>
      machine.step('certificate', () => {
        const { pendingKey: __, ...files } = machine.files;
        host.disk.files = files;
        machine.writeCertificates({ certificate: certificateFrom(certificate), roots });
      }),
    takeOwn: () => false,
  };
}

function agentPorts(machine: Machine): AgentPorts {
  const { world, host, process } = machine;
  return {
    files: {
      terms: {
        load: () => machine.files.terms,
        save: (terms) => machine.write({ terms }),
      },
      managers: () => machine.files.managers,
      writeManagers: (managers) => machine.write({ managers }),
      writeRoots: (roots) => {
        if (roots !== machine.files.roots) machine.writeCertificates({ roots });
      },
      certifiedRole: () => machine.files.certificate?.role,
      tls: () => tlsOf(machine.files.certificate ?? { issuer: '' }),
      onCertificates: (listener) => machine.onCertificates(listener),
    },
    executor: guardExecutor(simulatedExecutor(host.engine), process),
    connect: async (_, servers, __, scope) => {
      await process.guard(Promise.resolve());
      const bus = world.network.connect(process, world.idsAt(servers));
      host.agentBus = bus;
      const setServers = (next: readonly string[]): void => {
        if (host.agentBus !== bus) return;
        host.agentServers = world.idsAt(next);
        world.changed();
      };
      setServers(servers);
      const agentBus = Object.assign(bus, { setServers });
      await machine.until(() => bus.isConnected(), scope);
      return agentBus;
    },
    ownServer: () => host.told.bus,
    movedAddresses: () => Promise.resolve(undefined),
    settings: { engineGraceMs: 60_000, featureLevel: newestLevel },
  };
}
