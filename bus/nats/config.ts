import { assert } from '../../domain/common/assert.ts';
import { limits } from '../../domain/common/limits.ts';
import { roleUnits } from '../../pki/mod.ts';
import { subjects } from '../subjects.ts';
import type { OwnUsers } from './users.ts';

/**
 * The NATS accounts of a manager's server. Nodes and bus clients connect to `bus`. Only the daemon itself can use the others: `log` for
 * the state log, `system` for monitoring, and `auth` for the auth callout, by which the server has the daemon check each connection.
 */
export const accounts = { bus: 'bus', log: 'log', system: 'system', auth: 'auth' } as const;

/** Environment variable that hands the key of the store to the server. */
export const storeKeyVariable = 'NATSWARM_STORE_KEY';

/** The routes between managers. */
export interface ClusterOptions {
  /** The cluster name, which includes the log's generation. A server with another name is refused, so two histories never mix. */
  readonly name: string;
  /** Address that the route port listens on. */
  readonly host: string;
  readonly port: number;
  /** `host:port` of the other managers' route ports. This server's address is not in the list. */
  readonly routes: readonly string[];
  /** The `publicKeyPin` of every manager's certificate, including this one's. During a key change, both keys are listed. */
  readonly pinnedCerts: readonly string[];
}

export interface WebSocketOptions {
  readonly port: number;
  /** The files of a certificate that browsers trust. Defaults to the server's certificate, which a reverse proxy in front may trust. */
  readonly tls?: { readonly cert: string; readonly key: string };
}

export interface ConfigOptions {
  readonly serverName: string;
  /** Address that the client port listens on. */
  readonly host: string;
  readonly port: number;
  /** The listener for browsers. It is disabled if this is absent. */
  readonly websocket?: WebSocketOptions;
  readonly storeDir: string;
  readonly tlsFiles: { readonly cert: string; readonly key: string; readonly ca: string };
  /** Public account key that signs the responses to the auth callout. */
  readonly issuer: string;
  /** Public user keys of the daemon itself. */
  readonly users: { readonly [K in keyof OwnUsers]: string };
  /** Connections at a time; `limits.busConnectionsMax` by default. */
  readonly connectionsMax?: number;
  /** Absent on a standalone server. A store cannot switch between standalone and clustered: it would lose its streams. */
  readonly cluster?: ClusterOptions;
}

/** Thousands of nodes may return at once, and each waits for its turn: 5 s were too short on a busy machine. */
const tlsTimeoutSeconds = 10;
/** This is short so that clients retry soon while the auth callout is not served yet. */
export const authTimeoutSeconds = 2;
/** A placeholder that is replaced by a reference to `storeKeyVariable`. The reference must be unquoted, which JSON cannot express. */
const storeKeyMark = '@store-key@';
/**
 * A limit that is never reached, as the log is compacted and the disk is monitored. Without it, nats-server limits itself to three
 * quarters of the space that is free at its start. After a start on a full disk it would store nothing, even once space is freed.
 */
const storeBytesMax = 2 ** 40;

/** A route (a connection between two managers' servers) is closed after three silent ping intervals. Raft notices a lost peer earlier. */
const routePing = { interval: '2s', outstandingMax: 2 } as const;
/** The user name on routes. `verify_and_map` matches it with the DNS name in a manager's certificate, which only the CA can issue. */
const routeUser = roleUnits.manager;

/**
 * Returns the text of nats-server's configuration, as JSON. It contains no secret: the daemon's users are public keys, the store's key
 * is in the environment, and TLS keys are in separate files.
 */
export function serverConfig(options: ConfigOptions): string {
  const { users } = options;
  const config = {
    server_name: options.serverName,
    host: options.host,
    port: options.port,
    // The headers of a message count too.
    max_payload: limits.serverPayloadBytesMax + 64 * 1024,
    max_connections: options.connectionsMax ?? limits.busConnectionsMax,
    write_deadline: '10s',
    ping_interval: '10s',
    ping_max: 2,
    logtime: false,
    tls: {
      cert_file: options.tlsFiles.cert,
      key_file: options.tlsFiles.key,
      ca_file: options.tlsFiles.ca,
      verify: true,
      timeout: tlsTimeoutSeconds,
    },
    // browsers have no certificate in TLS: the callout makes them prove their key
    ...(options.websocket && { websocket: webSocketConfig(options, options.websocket) }),
    jetstream: {
      store_dir: options.storeDir,
      cipher: 'aes',
      key: storeKeyMark,
      sync_interval: 'always',
      max_file_store: storeBytesMax,
    },
    accounts: {
      [accounts.bus]: {
        users: [{ nkey: users.bus }],
        // This limit applies to each connection. The server ignores limits in a callout's JWT.
        limits: { max_subscriptions: limits.busSubscriptionsMax },
        mappings: subjects.mappings,
      },
      [accounts.log]: { jetstream: 'enabled', users: [{ nkey: users.log }] },
      [accounts.system]: { users: [{ nkey: users.system }] },
      // The auth callout has a separate account, so that callout requests can only come from the server.
      [accounts.auth]: { users: [{ nkey: users.auth }] },
    },
    system_account: accounts.system,
    authorization: {
      timeout: authTimeoutSeconds,
      auth_callout: {
        issuer: options.issuer,
        account: accounts.auth,
        auth_users: [users.log, users.system, users.bus, users.auth],
      },
    },
    ...(options.cluster === undefined ? {} : { cluster: clusterConfig(options, options.cluster) }),
  };
  return `${JSON.stringify(config, undefined, 2)}\n`.replace(
    `"${storeKeyMark}"`,
    () => `$${storeKeyVariable}`,
  );
}

/** Formats the store's key for `storeKeyVariable`. It is quoted, because NATS parses the value as configuration. */
export const storeKeyValue = (key: Uint8Array): string => `"${Buffer.from(key).toString('hex')}"`;

const webSocketConfig = (
  { host, tlsFiles }: ConfigOptions,
  { port, tls: { cert, key } = tlsFiles }: WebSocketOptions,
): object => ({
  host,
  port,
  tls: { cert_file: cert, key_file: key },
  handshake_timeout: `${tlsTimeoutSeconds}s`,
});

/** Returns the `cluster` section. `insecure` skips the host name check, as our certificates have none; pinned keys identify servers. */
function clusterConfig({ tlsFiles }: ConfigOptions, cluster: ClusterOptions): object {
  // without pins nats-server would accept any server
  assert(cluster.pinnedCerts.length > 0, 'cluster routes require pinned keys');
  return {
    name: cluster.name,
    host: cluster.host,
    port: cluster.port,
    routes: cluster.routes.map((address) => `nats-route://${address}`),
    no_advertise: true,
    compression: 'off',
    ping_interval: routePing.interval,
    ping_max: routePing.outstandingMax,
    authorization: { user: routeUser },
    tls: {
      cert_file: tlsFiles.cert,
      key_file: tlsFiles.key,
      ca_file: tlsFiles.ca,
      verify_and_map: true,
      insecure: true,
      pinned_certs: cluster.pinnedCerts,
      timeout: tlsTimeoutSeconds,
    },
  };
}
