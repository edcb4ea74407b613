import { afterEach, expect, test } from '@jest/globals';
import { randomBytes } from 'node:crypto';
import { once, setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, request, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Blob } from '../../../../storage/images/blob.ts';
import { digestOf } from '../../../../storage/images/manifest.ts';
import { ImagePeers } from '../../../../storage/images/peers.ts';
import type { ImageSource } from '../../../../domain/orchestration/images/offer.ts';
import { identity, imageId, Member, ticket } from './members.ts';

const members: Member[] = [];
const servers: Server[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    server.close();
  }
  for (const member of members.splice(0)) await member.close();
});

function member(nodeId: string): Member {
  const made = new Member(nodeId);
  members.push(made);
  return made;
}

const bytes = randomBytes(9_000_000);

/** Fetches the part from these nodes. */
async function fetched(
  sources: readonly ImageSource[],
): Promise<{ blob: Blob; peers: ImagePeers }> {
  const { store } = member('asker');
  const blob = await store.hold(digestOf(bytes), bytes.length);
  const options = {
    ...identity('asker'),
    nodeId: 'asker',
    sources: async () => sources,
    report: () => undefined,
  };
  const peers = new ImagePeers(options);
  try {
    await peers.search();
    const { signal } = new AbortController();
    setMaxListeners(0, signal);
    await peers.fetch(blob, signal);
    return { blob, peers };
  } finally {
    peers.close();
  }
}

test('a part comes in pieces, from several nodes', async () => {
  const { blob, peers } = await fetched([
    await member('n1').give(bytes),
    { ...(await member('n2').give(bytes)), isPart: true },
  ]);
  expect(readFileSync(blob.file).equals(bytes)).toBe(true);
  expect(peers.received).toBe(bytes.length);
});

test('a node that sends other bytes is left out', async () => {
  const wrong = Buffer.from(bytes);
  wrong[5_000_000] = (wrong[5_000_000] ?? 0) ^ 1;
  const bad = await member('bad').give(wrong, digestOf(bytes));
  const { blob } = await fetched([bad, await member('good').give(bytes)]);
  expect(readFileSync(blob.file).equals(bytes)).toBe(true);
  await expect(fetched([bad])).rejects.toThrow(
    'no node of the cluster could send it: host-bad sent data that does not match the image',
  );
});

test('a node sends no faster than it may', async () => {
  const perS = 6_000_000;
  const source = await member('slow').give(bytes, digestOf(bytes), perS);
  const began = performance.now();
  await fetched([source]);
  // the first second's bytes may come at once
  const leastMs = (1_000 * (bytes.length - perS)) / perS;
  expect(performance.now() - began).toBeGreaterThan(leastMs);
});

/** A member whose answers the test writes itself. As for a layer of many GB, it shows only which pieces of 4 MiB it has. */
async function liar(answer: (res: ServerResponse, range: string) => void): Promise<ImageSource> {
  const { tls } = identity('liar');
  const server = createServer({ ...tls(), requestCert: true }, (req, res) => {
    if (req.method === 'HEAD') res.writeHead(200, { 'natswarm-chunks': '111' }).end();
    else answer(res, req.headers.range ?? '');
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return member('liar').source((server.address() as AddressInfo).port);
}

test('a node that lists only chunks gives its pieces, too', async () => {
  const coarse = await liar((res, range) => {
    const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(range) ?? [];
    const part = bytes.subarray(Number(first), Number(last) + 1);
    res.writeHead(206, { 'content-length': part.length }).end(part);
  });
  const { blob } = await fetched([coarse]);
  expect(readFileSync(blob.file).equals(bytes)).toBe(true);
});

test('a node lists its chunks, because it omits the pieces of a layer of many GB', async () => {
  const { port } = await member('n1').give(bytes);
  const path = `/v2/${imageId.slice('sha256:'.length)}/blobs/${digestOf(bytes)}`;
  const options = { ...identity('asker').tls(), checkServerIdentity: () => undefined };
  const headers = { authorization: `Bearer ${ticket}` };
  const head = request({ ...options, host: '127.0.0.1', port, method: 'HEAD', path, headers });
  const [res] = (await once(head.end(), 'response')) as [IncomingMessage];
  expect(res.resume().headers['natswarm-chunks']).toBe('111');
});

test('a node that sends without end is cut off, and the others send the part', async () => {
  let sent = 0;
  const endless = await liar((res) => {
    const more = (): void => {
      while (!res.destroyed && res.write(Buffer.alloc(65_536))) sent += 65_536;
      if (!res.destroyed) res.once('drain', more);
    };
    res.writeHead(206);
    more();
  });
  const { blob } = await fetched([endless, await member('good').give(bytes)]);
  expect(readFileSync(blob.file).equals(bytes)).toBe(true);
  expect(sent).toBeLessThan(400_000_000);
});

test('a node that answers as another one gets no trust', async () => {
  const source = await member('n1').give(bytes);
  const good = await member('good').give(bytes);
  const { peers } = await fetched([{ ...source, nodeId: 'n2', name: 'n2' }, good]);
  expect(peers.received).toBe(bytes.length);
});
