import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { connect, isIP, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import type { Upstreams } from './ports.ts';
import { readMessages, withLength } from './stream.ts';

const port = 53;
/** Time without a response after which the next name server is queried, too, ms. */
const staggerMs = 1_000;
const serversMax = 8;

/**
 * Forwards a query to other name servers: to the next one when one refuses or is silent for a while. Messages are unchanged
 * except for a new random ID, which others would need to forge a response.
 * @returns the first response that is not a refusal, the first refusal if all refuse, and undefined without responses
 */
export async function queryUpstreams(
  { servers, sources, timeoutMs }: Upstreams,
  message: Buffer,
  transport: 'udp' | 'tcp',
): Promise<Buffer | undefined> {
  const query = Buffer.from(message);
  query.writeUInt16BE(randomInt(0x1_0000), 0);
  const end = new AbortController();
  const timer = setTimeout(() => end.abort(), timeoutMs);
  let refusal: Buffer | undefined;
  const queryServer = async (server: HostPort): Promise<Buffer> => {
    const reply = await (transport === 'udp' ? queryByUdp : queryByTcp)(server, query, end.signal);
    if (reply === undefined) throw new Error('no answer');
    // Restore the client's query ID, which is in the first two bytes.
    message.copy(reply, 0, 0, 2);
    if (!isRefusal(reply)) return reply;
    refusal ??= reply;
    throw new Error('refused');
  };
  const known = servers.flatMap(hostPortOf).slice(0, serversMax);
  // The stagger is short enough to leave time for the last server.
  const silenceMs = Math.min(staggerMs, timeoutMs / (known.length + 1));
  const pending: Promise<Buffer>[] = [];
  try {
    for (const server of known) {
      // After a stall, the time may be up already. Nothing would close the socket of another query.
      if (end.signal.aborted) break;
      const last = queryServer({ ...server, localAddress: sources?.get(server.host) });
      pending.push(last);
      const silence = pause(silenceMs, undefined, { signal: end.signal });
      // Wait until any server so far responds, this one fails, or it has been silent for too long. The last two move on to the next.
      const found = await Promise.race([Promise.any(pending), last, silence]).catch(
        () => undefined,
      );
      if (found !== undefined) return found;
    }
    return await Promise.any(pending).catch(() => refusal);
  } finally {
    clearTimeout(timer);
    end.abort();
  }
}

interface HostPort {
  readonly host: string;
  readonly port: number;
  readonly localAddress?: string | undefined;
}

/** Parses a name server's address. It returns nothing for a host name, whose lookup would take a thread that file I/O needs. */
function hostPortOf(server: string): readonly HostPort[] {
  const [, host = server, explicitPort] = /^([\d.]+):(\d{1,5})$/.exec(server) ?? [];
  const found = {
    host: withZone(host),
    port: explicitPort === undefined ? port : Number(explicitPort),
  };
  return isIP(found.host) !== 0 && found.port > 0 && found.port < 0x1_0000 ? [found] : [];
}

/** Replaces a numeric zone, as in systemd's `fe80::1%2`, with the device's name, because Node.js does not accept an index. */
function withZone(host: string): string {
  const [, address = '', zone] = /^(.+%)(\d+)$/.exec(host) ?? [];
  if (zone === undefined) return host;
  const device = Object.entries(networkInterfaces()).find(([, own]) =>
    own?.some((one) => one.family === 'IPv6' && one.scopeid === Number(zone)),
  );
  return device === undefined ? host : `${address}${device[0]}`;
}

const headBytes = 12;
const replyBit = 0x80;

const isReplyTo = (query: Buffer, reply: Buffer): boolean =>
  reply.length >= headBytes &&
  reply.readUInt16BE(0) === query.readUInt16BE(0) &&
  (reply.readUInt8(2) & replyBit) !== 0;

/** Server failure, not implemented, refused (RFC 1035): another server may have the name. */
const refusals: ReadonlySet<number> = new Set([2, 4, 5]);
/** Flags of the second and third byte: authoritative answer, recursion available. */
const authoritativeBit = 0x04;
const recursionBit = 0x80;

/** Reports whether a reply is a refusal. As in glibc, that includes an empty one from a server neither authoritative nor recursive. */
function isRefusal(reply: Buffer): boolean {
  // The numbers of answer records and of additional records are at the offsets 6 and 10.
  const isLame =
    (reply.readUInt8(2) & authoritativeBit) === 0 &&
    (reply.readUInt8(3) & recursionBit) === 0 &&
    reply.readUInt16BE(6) === 0 &&
    reply.readUInt16BE(10) === 0;
  const code = reply.readUInt8(3) & 0xf;
  return refusals.has(code) || (code === 0 && isLame);
}

function queryByUdp(
  { host, port, localAddress }: HostPort,
  query: Buffer,
  scope: AbortSignal,
): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
    let isOpen = true;
    const end = (reply?: Buffer): void => {
      if (!isOpen) return;
      isOpen = false;
      socket.close();
      resolve(reply);
    };
    scope.addEventListener('abort', () => end(), { once: true });
    socket.on('message', (reply) => {
      if (isReplyTo(query, reply)) end(reply);
    });
    // No route, or an ICMP error: the next server may be reachable.
    socket.on('error', () => end());
    socket.on('connect', () => {
      if (!isOpen) return;
      socket.send(query, (error) => {
        if (error !== null) end();
      });
    });
    if (localAddress !== undefined) socket.bind(0, localAddress);
    socket.connect(port, host);
  });
}

function queryByTcp(
  { host, port, localAddress }: HostPort,
  query: Buffer,
  scope: AbortSignal,
): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, localAddress });
    const end = (reply?: Buffer): void => {
      socket.destroy();
      resolve(reply);
    };
    scope.addEventListener('abort', () => end(), { once: true });
    readMessages(socket, (reply) => {
      if (isReplyTo(query, reply)) end(reply);
    });
    socket.on('error', () => end());
    socket.on('close', () => end());
    socket.write(withLength(query));
  });
}
