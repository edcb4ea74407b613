import { limits } from '../../domain/common/limits.ts';
import { authTimeoutSeconds } from './config.ts';
import type { NatsLink } from './link.ts';

/* Lists and closes ("kicks") the connections of a nats-server through its system requests CONNZ and KICK. */

const timeoutMs = 2_000;

/** A connection in nats-server's list; the fields that are used here. */
export interface ListedConnection {
  readonly cid: number;
  readonly ip: string;
  readonly start: string;
  /** The user's name or public key. Only a request with `auth` returns it. */
  readonly authorized_user?: string;
}

/** Selects connections: all, those of one user or those of one account. */
export interface ConnectionsWanted {
  readonly auth?: true;
  readonly user?: string;
  readonly acc?: string;
}

interface ServerResponse {
  readonly data?: {
    readonly connections?: readonly ListedConnection[];
    /** The number of matching connections, including those beyond the limit. */
    readonly total?: number;
  };
}

/** Returns the ID of the server that `system`, a link of the system account, is connected to, or '' while it is unknown. */
export const serverOf = (system: NatsLink): string => system.connection().info?.server_id ?? '';

/** Returns the matching connections of the link's server, oldest first. Rejects with `BusError` if it does not respond. */
export async function connectionsOf(
  system: NatsLink,
  wanted: ConnectionsWanted,
  connectionsMax: number,
): Promise<readonly ListedConnection[]> {
  const response = await requestServer(system, 'CONNZ', {
    ...wanted,
    sort: 'cid',
    limit: connectionsMax,
  });
  return response.data?.connections ?? [];
}

/** Returns how many connections the link's server has. Rejects with `BusError` if it does not respond. */
export const countConnections = async (system: NatsLink): Promise<number> =>
  (await requestServer(system, 'CONNZ', { limit: 1 })).data?.total ?? 0;

/** Closes connections of the link's server, one after the other. Rejects with `BusError` if it does not respond. */
export async function kick(system: NatsLink, cids: readonly number[]): Promise<void> {
  for (const cid of cids) await requestServer(system, 'KICK', { cid });
}

/** Closes thousands of connections without awaiting each response. Resolves when the server has received all requests. */
export async function kickMany(system: NatsLink, cids: readonly number[]): Promise<void> {
  const connection = system.connection();
  const subject = subjectOf(system, 'KICK');
  // the server ignores requests without a reply subject; its responses are not needed
  for (const cid of cids)
    connection.publish(subject, JSON.stringify({ cid }), { reply: '_unread' });
  await connection.flush();
}

/**
 * Closes the server's connections that are older than `system`, except those of `exemptUsers`. Rejects with `BusError` when the
 * server does not respond.
 */
export async function kickOlderThanLink(
  system: NatsLink,
  exemptUsers: readonly string[],
): Promise<void> {
  const ownCid = system.connection().info?.client_id ?? Number.POSITIVE_INFINITY;
  const all = await connectionsOf(system, { auth: true }, limits.busConnectionsMax);
  const old = all.filter(
    ({ cid, authorized_user: user = '' }) => cid < ownCid && !exemptUsers.includes(user),
  );
  await kickMany(
    system,
    old.map(({ cid }) => cid),
  );
}

const subjectOf = (system: NatsLink, verb: 'CONNZ' | 'KICK'): string =>
  `$SYS.REQ.SERVER.${serverOf(system)}.${verb}`;

async function requestServer(
  system: NatsLink,
  verb: 'CONNZ' | 'KICK',
  body: object,
): Promise<ServerResponse> {
  const data = Buffer.from(JSON.stringify(body));
  return (await system.request(subjectOf(system, verb), data, timeoutMs)).json<ServerResponse>();
}

/** The delay of `cutOff`'s second pass, ms. By then, every connection that was being authenticated during the first is listed. */
const secondPassDelayMs = authTimeoutSeconds * 1_000 + 500;
/** For how long after a revocation another manager may not know of it yet and still admit a connection, ms. */
const lagMs = 1_000;

/**
 * Closes all connections of a node or a client to the server that `system` is connected to, so that it has to authenticate again.
 * Returns how many connections were closed. It also schedules a second pass, which closes the connections that were still being
 * authenticated during the first pass. Rejects with `BusError` when the server does not respond.
 * @param system link of the system account
 */
export async function cutOff(
  system: NatsLink,
  id: string,
  connectionsMax: number,
): Promise<number> {
  const now = Date.now();
  const closed = await closeOlder(system, id, connectionsMax, now);
  const secondPass = (): void => {
    closeOlder(system, id, connectionsMax, now + lagMs).catch(() => undefined);
  };
  setTimeout(secondPass, secondPassDelayMs).unref();
  return closed;
}

/** Closes a node's or client's connections that began by the time `before`, and returns their number. The callout names users by ID. */
async function closeOlder(
  system: NatsLink,
  id: string,
  connectionsMax: number,
  before: number,
): Promise<number> {
  const all = await connectionsOf(system, { auth: true, user: id }, connectionsMax);
  const old = all.filter(({ start }) => Date.parse(start) <= before);
  await kick(
    system,
    old.map(({ cid }) => cid),
  );
  return old.length;
}
