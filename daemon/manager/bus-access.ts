import type { NodeIdentity } from '../../actors/node/identity.ts';
import type { BusAccess, RunningManager } from '../../actors/node/manager/ports.ts';
import { provedKeys } from '../../actors/node/membership/certificate/proved-keys.ts';
import { subjectsOf } from '../../api/clients/subjects.ts';
import { relayActorRequests } from '../../bus/nats/actor-relay.ts';
import { type AuthOptions, bufferEarlyRequests, serveAuth } from '../../bus/nats/auth.ts';
import type { Unsubscribe } from '../../bus/ports.ts';
import { isBarred } from '../../domain/orchestration/sessions/flood.ts';
import { trustedRootsPem } from '../../domain/managers/ca/signing.ts';
import { clientOf } from '../../domain/orchestration/sessions/client-identity.ts';
import type { View } from '../../domain/store/view.ts';
import { cachedRoots, nkeyFromSeed, readCertificate } from '../../pki/mod.ts';
import type { Report } from '../../lib/report.ts';
import { startServingClients } from '../serve-clients.ts';
import { type ManagerWiring, ownBus, ownLink } from '../wiring.ts';
import type { NodeFiles } from '../node/node-files.ts';

/**
 * Opens the connections that control access to this manager's nats-server. The returned `serve` authenticates connections, serves bus
 * clients and relays actor requests. That needs a running manager, which knows the cluster's nodes.
 */
export async function openAccess(
  wiring: ManagerWiring,
  identity: NodeIdentity,
  report: Report,
  scope: AbortSignal,
): Promise<BusAccess> {
  const { files, users } = wiring;
  const link = await ownLink(wiring, identity, users.auth, 'auth', scope);
  // Authentication requests that arrive while no manager runs are buffered, because they would otherwise time out.
  let takeBufferedRequests = bufferEarlyRequests(link);
  // Bus clients get a separate connection, so that their traffic does not delay the manager's messages.
  const clients = await ownBus(wiring, identity, 'clients', report, scope);
  const relayLink = await ownLink(wiring, identity, users.bus, 'asks', scope);
  const root = cachedRootFile(files, scope);
  // Resolves when the event archive of the last `serve` is closed.
  let archiveClosed = Promise.resolve();
  const serve = (manager: RunningManager): Unsubscribe => {
    // Records the key with which a node has authenticated if the state has none for it, because earlier versions stored no keys.
    const recordProvedKey = provedKeys(manager);
    const endRelay = relayActorRequests(
      relayLink,
      (id) => clientOf(manager.view(), id) !== undefined,
    );
    const endClients = startServingClients(wiring, manager, clients, identity.nodeId, report);
    const options = authOptions(manager, { files, identity, root, recordProvedKey, report });
    const endAuth = serveAuth(link, options, takeBufferedRequests());
    return () => {
      endRelay();
      archiveClosed = endClients();
      endAuth();
      takeBufferedRequests = bufferEarlyRequests(link);
    };
  };
  return {
    serve,
    close: async () => {
      await archiveClosed;
      await Promise.all([relayLink.close(), clients.close(), link.close()]);
    },
  };
}

interface AuthSources {
  readonly files: NodeFiles;
  readonly identity: NodeIdentity;
  /** Returns the text of the node's root certificate file. */
  readonly root: () => string;
  readonly recordProvedKey: ReturnType<typeof provedKeys>;
  readonly report: Report;
}

/** Returns the rules for admitting connections. They consult the manager's current state for each connection. */
function authOptions(
  manager: RunningManager,
  { files, identity, root, recordProvedKey, report }: AuthSources,
): AuthOptions {
  return {
    onProved: (nodeId, pem) =>
      recordProvedKey(nodeId, () => readCertificate(pem).publicKeyDer.toString('base64')),
    issuer: nkeyFromSeed(files.mustKeys().busIssuerSeed),
    clusterId: identity.clusterId,
    roots: cachedRoots(() => trustedRoots(manager.view(), root())),
    isRevoked: (nodeId, role) => {
      const node = manager.view().node(nodeId);
      return node === undefined || (role === 'manager' && node.role !== 'manager');
    },
    // A node or client is barred for a while after it has sent too much.
    isBarred: (id) => {
      const member = manager.view().node(id) ?? clientOf(manager.view(), id);
      return member !== undefined && isBarred(member, Date.now());
    },
    // While there is a leader, this manager's state counts as up to date. A client that is missing from that state was removed.
    isCurrent: () => manager.leaderId() !== '',
    now: Date.now,
    ofClient: (clientId) => {
      const view = manager.view();
      const client = clientOf(view, clientId);
      return client && subjectsOf(client);
    },
    onDenied: (denial) => report('bus_connection_denied', denial, 'warn'),
  };
}

/** Returns a getter for the node's root certificate file. Every connection needs that file, so its text is cached until it changes. */
function cachedRootFile(files: NodeFiles, scope: AbortSignal): () => string {
  let pem = files.certificate('root');
  const forget = files.onCertificates(() => (pem = files.certificate('root')));
  scope.addEventListener('abort', forget, { once: true });
  return () => pem;
}

/**
 * Returns the trusted root certificates of both the cluster state and the node's file. Either may be outdated: the file until the node
 * is sent the new roots, and a new manager's state until it has caught up with the log.
 */
function trustedRoots(view: View, fromFile: string): string {
  const cluster = view.cluster();
  const fromState = cluster === undefined ? fromFile : trustedRootsPem(cluster);
  return fromState === fromFile ? fromFile : `${fromState}\n${fromFile}`;
}
