import type { ManagerOptions } from '../../actors/manager/ports.ts';
import type { ManagerPorts } from '../../actors/node/manager/ports.ts';
import { createOwnUsers } from '../../bus/nats/users.ts';
import {
  queryExternalCa,
  caTools,
  formatUnlockKey,
  makeJoinToken,
  newJoinSecret,
  newKey,
} from '../../pki/mod.ts';
import { systemClock } from '../../lib/clock.ts';
import type { Registry } from '../../supervisors/registry.ts';
import type { Report } from '../../lib/report.ts';
import { actorLog } from '../log.ts';
import { externalCas, type ManagerWiring, newId, tlsOf } from '../wiring.ts';
import { spaceOf } from '../../storage/disk-space.ts';
import { probeWrite } from '../../storage/probe-write.ts';
import { readNodeMetrics } from '../node-metrics.ts';
import { managerPlace } from '../node/found-cluster.ts';
import { replaceExpiredCertificate } from '../node/own-certificate.ts';
import { newStartId } from '../node/start-files.ts';
import { volumeControllers } from '../../storage/csi/volume-controllers.ts';
import { certificateTools } from './certificate-tools.ts';
import { managerClient } from './manager-client.ts';
import { managerFiles } from './manager-files.ts';
import { networkPlugins } from '../../engine/plugins/network-plugins.ts';
import { secretPlugins } from '../../engine/plugins/secret-plugins.ts';
import { hostProber } from './probe-host.ts';
import { recordLevel } from './record-level.ts';

/** Imports the code that only a manager needs, on first use. */
const load = () => import('./manager-code.ts');

/** Wires a manager's ports to this machine's files, nats-server and network. */
export function managerPorts(
  options: Omit<ManagerWiring, 'users'> & { readonly registry: Registry },
  nodeId: string,
): ManagerPorts {
  const wiring: ManagerWiring = { ...options, users: createOwnUsers() };
  const { config, files, logger, registry } = options;
  const toolsOf = (report: Report) =>
    certificateTools({
      now: Date.now,
      connect: externalCas(files),
      onCaFailure: caFailure(report),
    });
  return {
    files: managerFiles(files),
    client: managerClient(() => tlsOf(files)),
    renewExpiredCertificate: (identity, report) =>
      replaceExpiredCertificate(files, identity, report),
    startServer: async (...args) => (await load()).startOwnServer(wiring, ...args),
    connect: async (...args) => (await load()).connectManager(wiring, ...args),
    openAccess: async (...args) => (await load()).openAccess(wiring, ...args),
    async openManager(given) {
      const manager = await (await load()).openManager(given);
      recordLevel(manager, files, config.featureLevel, given.report);
      return manager;
    },
    certificateTools: toolsOf,
    listen: async (...args) => (await load()).runJoinListener(files, ...args),
    announcement: (identity) => managerPlace(identity, config),
    leading: (report) => ({
      newJoinToken: (_role, rootPem) => makeJoinToken(rootPem, newJoinSecret()),
      newUnlockKey: () => formatUnlockKey(newKey()),
      signClient: clientSigner(toolsOf(report)),
      probeHost: hostProber(config.imagePort),
      siteCertificates: () => import('../../pki/adapters/acme.ts'),
      recoveryStore: () => import('../../storage/recovery/state-store.ts'),
      sendAlert: async (to, message) => (await import('./alert-sender.ts')).sendAlert(to, message),
      ownMetrics: () => readNodeMetrics(config.stateDir, files),
      secretDrivers: secretPlugins(() => options.api().engine),
      networkDrivers: networkPlugins(() => options.api().engine),
      volumeControllers: volumeControllers(() => options.api().engine),
      ca: {
        tools: caTools(Date.now),
        queryExternalCa: (request) =>
          queryExternalCa(externalCas(files), request, Date.now, caFailure(report)),
      },
    }),
    space: spaceOf,
    probeWrite,
    dirs: { state: config.stateDir, stores: files.path('store') },
    featureLevel: config.featureLevel,
    clock: systemClock,
    wallNow: Date.now,
    random: Math.random,
    newId,
    newStartId,
    registry,
    reportOf: (part) => actorLog(logger, { actor: part, node: nodeId }),
  };
}

const clientSigner =
  (tools: ReturnType<typeof certificateTools>): NonNullable<ManagerOptions['signClient']> =>
  async (cluster, name, request) =>
    tools.sign(cluster, name, 'client', tools.request(request));

const caFailure =
  (report: Report) =>
  (url: string, error: unknown): void =>
    report('external_ca_failed', { url, error: String(error) }, 'warn');
