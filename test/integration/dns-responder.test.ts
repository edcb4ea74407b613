// The DNS responder of a node, asked by a real resolver (c-ares) and by hand.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { Resolver } from 'node:dns/promises';
import { connect } from 'node:net';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { decode, encode, type Packet, streamDecode, streamEncode } from 'dns-packet';
import type { NameSource } from '../../netplane/dns/ports.ts';
import { queryUpstreams } from '../../netplane/dns/forward.ts';
import { DnsResponder } from '../../netplane/dns/responder.ts';

const host = '127.0.0.1';
const many = Array.from({ length: 200 }, (_, i) => `10.0.1.${i + 1}`);
/** `full` fills 512 bytes to the last one: 12 of the head, 10 of the question, 30 answers of 16 and one byte to spare. */
const first = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => `10.1.${i >> 8}.${i & 0xff}`);
const named: Readonly<Record<string, readonly string[]>> = {
  'full.web01': first(30),
  'over.web01': first(31),
  huge: first(5_000),
  web: ['10.0.1.2'],
  'tasks.web': ['10.0.1.3', '10.0.1.4'],
  many,
  nobody: [],
  'example.net': ['10.0.1.8'],
  'db.example': ['10.0.1.9'],
};

/** Another name server, which the first one asks. */
const outside = new DnsResponder({
  names: {
    resolve: (_, name) =>
      ['example.org', 'example.net'].includes(name)
        ? { addresses: ['192.0.2.1'] }
        : { addresses: [] },
    reverse: () => undefined,
    upstreams: () => ({ servers: [], timeoutMs: 5_000 }),
  },
  random: Math.random,
  port: 0,
});
/** One that says no to everything. */
const refusing = createSocket('udp4');
refusing.on('message', (message, { port, address }) => {
  message.writeUInt8(0x80, 2);
  message.writeUInt8(5, 3);
  refusing.send(message, port, address);
});
let upstreams: readonly string[] = [];
let timeoutMs = 5_000;
const failures: string[] = [];
const names: NameSource = {
  resolve: (client, name) => {
    if (name === 'broken') throw new Error('no table');
    const addresses = client === host ? named[name] : undefined;
    if (name === 'dual') return { addresses: ['10.0.1.2'], ipv6: ['fd00::2'] };
    return addresses && { addresses, ...(/^example|example$/.test(name) && { yields: true }) };
  },
  reverse: (_, address) => (['10.0.1.2', 'fd00::2'].includes(address) ? 'web.shop' : undefined),
  upstreams: () => ({ servers: upstreams, timeoutMs }),
};
const inside = new DnsResponder({
  names,
  random: Math.random,
  port: 0,
  report: (event, fields) => failures.push(`${event} ${JSON.stringify(fields)}`),
});

/** Each query gets its own: after a few fast responses, c-ares shortens the timeout to about a second. */
function resolver(): Resolver {
  const fresh = new Resolver({ timeout: 20_000, tries: 1 });
  fresh.setServers([`${host}:${String(inside.portOf(host))}`]);
  return fresh;
}

beforeAll(async () => {
  await outside.listen(host);
  await inside.listen(host);
  refusing.bind(0, host);
  await once(refusing, 'listening');
});
beforeEach(() => {
  // the first does not answer at all
  upstreams = ['127.0.0.1:9', `${host}:${String(outside.portOf(host))}`];
});
afterAll(async () => {
  refusing.close();
  await Promise.all([inside.stop(), outside.stop()]);
});

async function askByHand(query: Packet | Buffer): Promise<Packet & { readonly bytes: number }> {
  const socket = createSocket('udp4');
  socket.send(Buffer.isBuffer(query) ? query : encode(query), inside.portOf(host), host);
  const [reply] = (await once(socket, 'message')) as [Buffer];
  socket.close();
  return { ...decode(reply), bytes: reply.length };
}
const question = (name: string, type: 'A' | 'AAAA' = 'A'): Packet => ({
  type: 'query',
  id: 7,
  questions: [{ name, type }],
});

test('names of the cluster have their addresses, and no others', async () => {
  expect(await resolver().resolve4('web', { ttl: true })).toEqual([
    { address: '10.0.1.2', ttl: 0 },
  ]);
  expect((await resolver().resolve4('tasks.web')).toSorted()).toEqual(['10.0.1.3', '10.0.1.4']);
  await expect(resolver().resolve6('web')).rejects.toMatchObject({ code: 'ENODATA' });
  expect(await resolver().resolve6('dual')).toEqual(['fd00::2']);
  expect(await resolver().resolve4('dual')).toEqual(['10.0.1.2']);
  await expect(resolver().resolve4('nobody')).rejects.toMatchObject({ code: 'ENOTFOUND' });
});

test('each of several addresses is told first at times', async () => {
  const first = new Set<string | undefined>();
  while (first.size < 2) first.add((await resolver().resolve4('tasks.web'))[0]);
  expect(first).toEqual(new Set(['10.0.1.3', '10.0.1.4']));
});

test('addresses have names', async () => {
  expect(await resolver().reverse('10.0.1.2')).toEqual(['web.shop']);
  expect(await resolver().reverse('fd00::2')).toEqual(['web.shop']);
});

test('other names are asked of the next name server that answers', async () => {
  expect(await resolver().resolve4('example.org')).toEqual(['192.0.2.1']);
  await expect(resolver().resolve4('example.com')).rejects.toMatchObject({ code: 'ENOTFOUND' });
});

test('where nobody can be asked the answer says so at once', async () => {
  upstreams = [];
  await expect(resolver().resolve4('example.org')).rejects.toMatchObject({ code: 'ESERVFAIL' });
});

test('a name that may be one outside leads there, and else to the container that has it', async () => {
  expect(await resolver().resolve4('example.net')).toEqual(['192.0.2.1']);
  expect(await resolver().resolve4('db.example')).toEqual(['10.0.1.9']);
  await expect(resolver().resolve6('db.example')).rejects.toMatchObject({ code: 'ENODATA' });
  upstreams = [];
  expect(await resolver().resolve4('db.example')).toEqual(['10.0.1.9']);
});

test.each([
  ['to which there is no way', 'fe80::1'],
  ['of a device that is not here', 'fe80::1%none'],
  ['with a name instead of an address', 'dns.invalid'],
  ['with a port that is none', `${host}:99999`],
  ['that refuses', () => `${host}:${refusing.address().port}`],
])('a name server %s is passed over', async (_, server) => {
  const address = typeof server === 'string' ? server : server();
  upstreams = [address, `${host}:${String(outside.portOf(host))}`];
  expect(await resolver().resolve4('example.org')).toEqual(['192.0.2.1']);
  upstreams = [address];
  expect((await askByHand(question('example.org'))).answers).toEqual([]);
});

test('a client that waits for a second only has the answer of the last server, too', async () => {
  const silent = createSocket('udp4').bind(0, host).unref();
  await once(silent, 'listening');
  const first = `${host}:${silent.address().port}`;
  upstreams = [first, first, `${host}:${String(outside.portOf(host))}`];
  timeoutMs = 1_000;
  expect(await resolver().resolve4('example.org')).toEqual(['192.0.2.1']);
  timeoutMs = 5_000;
});

test('no server is asked after the timeout, even if the process has stalled until then', async () => {
  const silent = createSocket('udp4').bind(0, host).unref();
  await once(silent, 'listening');
  const first = `${host}:${silent.address().port}`;
  const servers = [first, first, `${host}:${String(outside.portOf(host))}`];
  const answer = queryUpstreams({ servers, timeoutMs: 40 }, encode(question('example.org')), 'udp');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  expect(await answer).toBeUndefined();
});

test('a network that is removed while a name is asked for takes only that answer with it', async () => {
  const silent = createSocket('udp4').bind(0, host).unref();
  await once(silent, 'listening');
  const own = new DnsResponder({ names, random: Math.random, port: 0 });
  await own.listen('127.0.0.2');
  upstreams = [`${host}:${silent.address().port}`];
  const client = createSocket('udp4').unref();
  client.send(encode(question('example.org')), own.portOf('127.0.0.2'), '127.0.0.2');
  const [asked, from] = (await once(silent, 'message')) as [Buffer, { readonly port: number }];
  await own.close('127.0.0.2');
  upstreams = [`${host}:${String(outside.portOf(host))}`];
  asked.writeUInt8(0x80, 2);
  silent.send(asked, from.port, host);
  // what came of it is over when a later question has its answer
  expect(await resolver().resolve4('example.org')).toEqual(['192.0.2.1']);
});

test('a question that something here fails at is reported, and the next one answered', async () => {
  const socket = createSocket('udp4');
  socket.send(encode(question('broken')), inside.portOf(host), host);
  expect((await askByHand(question('web'))).answers).toHaveLength(1);
  expect(failures).toEqual(['name_not_answered {"error":"no table"}']);
  socket.close();
});

test('an answer that is too long for UDP comes whole by TCP', async () => {
  expect((await resolver().resolve4('many')).toSorted()).toEqual(many.toSorted());
});

const withEdns = (name: string, udpPayloadSize: number): Packet => ({
  ...question(name),
  additionals: [
    {
      type: 'OPT',
      name: '.',
      udpPayloadSize,
      extendedRcode: 0,
      ednsVersion: 0,
      flags: 0,
      flag_do: false,
      options: [],
    },
  ],
});

test.each([
  ['full.web01', question('full.web01'), 30, false, 508],
  ['over.web01', question('over.web01'), 30, true, 508],
  ['many', question('many'), 30, true, 502],
  ['many, with too small a size', withEdns('many', 100), 29, true, 497],
  ['many, with room for some', withEdns('many', 1_232), 74, true, 1_217],
  ['many, with room for all', withEdns('many', 4_096), 200, false, 3_233],
  ['huge, with all the room', withEdns('huge', 65_535), 253, true, 4_081],
])('by UDP %s has as many answers as there is room for', async (_, query, count, isCut, bytes) => {
  const reply = await askByHand(query);
  expect(reply.answers).toHaveLength(count);
  expect(reply).toMatchObject({ id: 7, flag_tc: isCut, bytes });
  expect(new Set(reply.answers?.map(({ name }) => name)).size).toBe(1);
});

test('a service of more tasks than any message holds is found by TCP', async () => {
  expect((await resolver().resolve4('huge')).length).toBeGreaterThan(4_000);
});

test('several questions on one TCP connection are answered, however they are cut', async () => {
  const socket = connect(inside.portOf(host) ?? 0, host);
  const bytes = Buffer.concat([streamEncode(question('web')), streamEncode(question('many'))]);
  socket.write(bytes.subarray(0, 5));
  await once(socket, 'connect');
  socket.write(bytes.subarray(5));
  let held = Buffer.alloc(0);
  const replies: Packet[] = [];
  for await (const data of socket as AsyncIterable<Buffer>) {
    held = Buffer.concat([held, data]);
    while (held.length > 2 && held.length >= 2 + held.readUInt16BE(0)) {
      replies.push(streamDecode(held));
      held = held.subarray(2 + held.readUInt16BE(0));
    }
    if (replies.length === 2) break;
  }
  expect(replies.map(({ answers = [] }) => answers.length)).toEqual([1, many.length]);
});

test('what is no question is not answered, and harms nobody', async () => {
  const socket = createSocket('udp4');
  const port = inside.portOf(host);
  for (const junk of ['', 'x', 'no question at all', '\xff'.repeat(600)])
    socket.send(Buffer.from(junk, 'latin1'), port, host);
  // a name that points to itself
  const loop = encode(question('web'));
  loop.writeUInt16BE(0xc00c, 12);
  socket.send(loop, port, host);
  const reply = await askByHand(question('web'));
  expect(reply.answers).toHaveLength(1);
  socket.close();
});
