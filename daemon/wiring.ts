import { randomBytes } from 'node:crypto';
import type { NodeIdentity } from '../actors/node/identity.ts';
import type { Deps } from '../api/call.ts';
import { type BusConnection, type BusOptions, connectBus } from '../bus/nats/bus.ts';
import type { BusTls } from '../bus/nats/dialer.ts';
import { connectLink, type NatsLink } from '../bus/nats/link.ts';
import { localAddress } from '../bus/nats/server.ts';
import type { OwnUsers } from '../bus/nats/users.ts';
import { subjects } from '../bus/subjects.ts';
import { idFromBytes } from '../domain/common/ids.ts';
import { limits } from '../domain/common/limits.ts';
import { cfsslConnect } from '../pki/adapters/cfssl.ts';
import type { CfsslConnect } from '../pki/mod.ts';
import type { Report } from '../lib/report.ts';
import type { Config } from './config.ts';
import type { NodeFiles } from './node/node-files.ts';
import type { Logger } from './log.ts';

/** Connects the parts of a manager with its machine. */
export interface ManagerWiring {
  readonly config: Config;
  readonly files: NodeFiles;
  readonly logger: Logger;
  /** Returns the dependencies of the daemon's API routes. */
  readonly api: () => Deps;
  /** The daemon's own users on its server. */
  readonly users: OwnUsers;
}

export const newId = (): string => idFromBytes(randomBytes(16));

/** Connects to the bus, and reports failures and recoveries. */
export async function openBus(
  options: Omit<BusOptions, 'onError'>,
  report: Report,
): Promise<BusConnection> {
  const onError = (error: Error, subject: string): void =>
    // A failed connection attempt is no warning: it is retried, and fails for a while at every start.
    // The subject of such an attempt is empty.
    subject === ''
      ? report('bus_not_reached', { error })
      : report('bus_failed', { error, subject }, 'warn');
  const bus = await connectBus({ ...options, onError });
  report('bus_reached', {});
  bus.onConnection((connected) => {
    if (connected) report('bus_reached', {});
  });
  return bus;
}

/** Connects this manager's daemon to the bus through its own nats-server. */
export const ownBus = (
  { config, files, users }: ManagerWiring,
  identity: NodeIdentity,
  name: string,
  report: Report,
  signal: AbortSignal,
): Promise<BusConnection> =>
  openBus(
    {
      servers: [busAddress(config, identity)],
      name: `${name} ${identity.nodeId}`,
      tls: () => tlsOf(files),
      user: users.bus,
      inboxPrefix: subjects.inboxPrefix(identity.nodeId),
      signal,
    },
    report,
  );

export const busAddress = (
  { busPort }: Pick<Config, 'busPort'>,
  { listenAddr }: Pick<NodeIdentity, 'listenAddr'>,
): string => localAddress({ host: listenHost(listenAddr), port: busPort });

/** Reads the node's certificate, key and roots. Callers do so for each connection, so that a renewed certificate is used. */
export const tlsOf = (files: NodeFiles): BusTls => ({
  cert: files.certificate('node'),
  key: files.certificate('key'),
  ca: files.certificate('root'),
});

export const externalCas = (files: NodeFiles): CfsslConnect =>
  cfsslConnect({
    identity: () => ({
      certificatePem: files.certificate('node'),
      keyPem: files.certificate('key'),
    }),
    timeoutMs: limits.externalCaMs,
    responseBytesMax: limits.externalCaResponseBytesMax,
  });

/** Opens a plain NATS connection to this manager's own nats-server, as one of the daemon's internal users. */
export function ownLink(
  { config, files, logger }: ManagerWiring,
  identity: NodeIdentity,
  user: OwnUsers[keyof OwnUsers],
  name: string,
  scope: AbortSignal,
): Promise<NatsLink> {
  const report = logger.child({ actor: name, node: identity.nodeId });
  return connectLink(
    {
      servers: [busAddress(config, identity)],
      name: `${name} ${identity.nodeId}`,
      tls: () => tlsOf(files),
      user,
    },
    (error) => report.debug({ error: error.message }, 'bus_link_failed'),
    scope,
  );
}

export const listenHost = (listenAddr: string): string =>
  listenAddr.slice(0, listenAddr.lastIndexOf(':')).replaceAll(/[[\]]/g, '');
