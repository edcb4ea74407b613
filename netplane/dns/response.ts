import * as dns from 'dns-packet';
import { type Answer, decode, encode, type Packet, type Question } from 'dns-packet';
import { addressText } from '../../domain/common/address.ts';
import type { NameSource } from './ports.ts';

/** Responses are not cached: a client that resolves the name for each connection always receives the current tasks. */
const ttl = 0;
/** Responses never leave the machine, so UDP clients receive as much as they accept, up to the usual limit (RFC 6891). */
const udpBytesMax = 4_096;
/** The limit of clients without EDNS. */
const plainUdpBytesMax = 512;
const tcpBytesMax = 0xffff;

/** Response codes (RFC 1035). */
const rcode = { formatError: 1, serverFailure: 2, noSuchName: 3, notImplemented: 4 } as const;

const pointers = { ipv4: '.in-addr.arpa', ipv6: '.ip6.arpa' } as const;

/** Returns the IP address that the name of a reverse lookup encodes, or undefined for other names. */
function addressIn(name: string): string | undefined {
  const partsBefore = (end: string): readonly string[] =>
    name.slice(0, -end.length).split('.').toReversed();
  if (name.endsWith(pointers.ipv4)) return partsBefore(pointers.ipv4).join('.');
  if (!name.endsWith(pointers.ipv6)) return undefined;
  const digits = partsBefore(pointers.ipv6).join('');
  return addressText(digits.replace(/(.{4})(?!$)/g, '$1:'));
}

/** The result of a query: a response, or a request to other name servers. */
export type DnsResult =
  | { readonly kind: 'respond'; readonly bytes: Buffer }
  /** The query must be forwarded. `otherwise` is the response to send if the upstream servers do not know the name. */
  | { readonly kind: 'forward'; readonly otherwise?: Buffer };

/**
 * Answers a query for the cluster's names.
 * @param client address of the client, which determines the visible names
 * @param order a random number in [0, 1), which rotates the addresses because most clients use the first
 * @returns undefined if the message is not a query
 */
export function resolveQuery(
  source: NameSource,
  client: string,
  bytes: Buffer,
  transport: 'udp' | 'tcp',
  order: () => number,
): DnsResult | undefined {
  const query = queryFrom(bytes);
  if (query === undefined) return undefined;
  const reply = (answers: readonly Answer[], code = 0): DnsResult => ({
    kind: 'respond',
    bytes: response(query, answers, code, transport),
  });
  const [question, ...others] = query.questions ?? [];
  if (question === undefined || others.length > 0) return reply([], rcode.formatError);
  if (opcodeOf(query) !== 0) return reply([], rcode.notImplemented);
  const name = question.name.toLowerCase();
  const address = question.type === 'PTR' ? addressIn(name) : undefined;
  if (address !== undefined) {
    const known = source.reverse(client, address);
    if (known !== undefined) return reply([record(question, 'PTR', known)]);
  }
  const found = source.resolve(client, name);
  if (found === undefined) return { kind: 'forward' };
  // The name is the cluster's, so it is not forwarded even though it has no address now.
  if (found.addresses.length === 0) return reply([], rcode.noSuchName);
  // Record types that the name does not have are empty, which is not an error.
  const recordsOf = (type: 'A' | 'AAAA', addresses: readonly string[]): readonly Answer[] =>
    question.type === type || (question.type as string) === 'ANY'
      ? (found.isOrdered ? addresses : rotated(addresses, order)).map((data) =>
          record(question, type, data),
        )
      : [];
  const answers = [...recordsOf('A', found.addresses), ...recordsOf('AAAA', found.ipv6 ?? [])];
  // `yields` means that an external name has priority, so that a container on another node cannot take a name like `github.com`.
  if (found.yields !== true) return reply(answers);
  return { kind: 'forward', otherwise: response(query, answers, 0, transport) };
}

/** Reports whether an upstream server's response confirms the name, that is, has no error code. */
export const isKnown = (bytes: Buffer): boolean => (bytes.readUInt8(offsets.flags + 1) & 0xf) === 0;

/** Returns the SERVFAIL response to a query, for when no upstream server could be reached. */
export const serverFailureResponse = (bytes: Buffer): Buffer | undefined => {
  const query = queryFrom(bytes);
  return query && response(query, [], rcode.serverFailure, 'tcp');
};

function queryFrom(bytes: Buffer): Packet | undefined {
  try {
    const packet = decode(bytes);
    return packet.type === 'query' ? packet : undefined;
  } catch {
    return undefined;
  }
}

const opcodeOf = ({ flags = 0 }: Packet): number => (flags >> 11) & 0xf;

const record = ({ name }: Question, type: 'A' | 'AAAA' | 'PTR', data: string): Answer => ({
  name,
  type,
  ttl,
  data,
});

/** Offsets of flags, record counts (RFC 1035, 4.1.1) and the first name in a message. */
const offsets = { flags: 2, answers: 6, additionals: 10, name: 12 } as const;
/** A reference to the query's name, so that a record takes 16 bytes however long the name is (RFC 1035, 4.1.4). */
const sameName = Buffer.from([0xc0, offsets.name]);
const rootBytes = 1;

const encodeRecord = (answer: Answer): Buffer =>
  Buffer.concat([
    sameName,
    encode({ answers: [{ ...answer, name: '.' } as Answer] }).subarray(offsets.name + rootBytes),
  ]);

const ipv4Record = encodeRecord({ name: '.', type: 'A', ttl, data: '0.0.0.0' });

/** Encodes a record. Nearly all are IPv4 addresses, so those are filled into a template for speed. */
function recordBytes(answer: Answer): Buffer {
  if (answer.type !== 'A') return encodeRecord(answer);
  const bytes = Buffer.from(ipv4Record);
  bytes.set(answer.data.split('.').map(Number), bytes.length - 4);
  return bytes;
}

/** The encoded EDNS record (OPT), which is appended to the response if the query had one. */
const edns = encode({
  additionals: [
    {
      type: 'OPT',
      name: '.',
      udpPayloadSize: udpBytesMax,
      extendedRcode: 0,
      ednsVersion: 0,
      flags: 0,
      flag_do: false,
      options: [],
    },
  ],
}).subarray(offsets.name);

/** Encodes a response with as many records as fit, because some clients never retry a truncated query over TCP. */
function response(
  query: Packet,
  answers: readonly Answer[],
  code: number,
  transport: 'udp' | 'tcp',
): Buffer {
  const { id = 0, questions, additionals = [] } = query;
  const ednsRecord = additionals.find((one) => one.type === 'OPT');
  const flags =
    dns.AUTHORITATIVE_ANSWER |
    dns.RECURSION_AVAILABLE |
    ((query.flags ?? 0) & dns.RECURSION_DESIRED) |
    code;
  const head = encode({ type: 'response', id, flags, questions });
  const tail = ednsRecord === undefined ? [] : [edns];
  const ofClient = Math.max(plainUdpBytesMax, ednsRecord?.udpPayloadSize ?? 0);
  const bytesMax = transport === 'tcp' ? tcpBytesMax : Math.min(udpBytesMax, ofClient);
  const records = answers.map(recordBytes);
  let length = head.length + edns.length * tail.length;
  const sent = records.filter((record) => (length += record.length) <= bytesMax);
  if (sent.length < records.length)
    head.writeUInt16BE(head.readUInt16BE(offsets.flags) | dns.TRUNCATED_RESPONSE, offsets.flags);
  head.writeUInt16BE(sent.length, offsets.answers);
  head.writeUInt16BE(tail.length, offsets.additionals);
  return Buffer.concat([head, ...sent, ...tail]);
}

function rotated(addresses: readonly string[], order: () => number): readonly string[] {
  if (addresses.length < 2) return addresses;
  const start = Math.floor(order() * addresses.length);
  return [...addresses.slice(start), ...addresses.slice(0, start)];
}
