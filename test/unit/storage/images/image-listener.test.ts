import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { randomBytes } from 'node:crypto';
import { request, type RequestOptions } from 'node:https';
import { digestOf } from '../../../../storage/images/manifest.ts';
import type { ImageSource } from '../../../../domain/orchestration/images/offer.ts';
import { identity, imageId, Member, newCluster, ticket } from './members.ts';

const bytes = randomBytes(5_000_000);
const digest = digestOf(bytes);
const image = `/v2/${imageId.slice('sha256:'.length)}`;
const member = new Member('n1');
let source: ImageSource;

beforeAll(async () => {
  source = await member.give(bytes);
});
afterAll(() => member.close());

const node = identity('n2').tls();

interface Asked extends RequestOptions {
  readonly headers?: Readonly<Record<string, string>>;
}

/** Resolves with the status and the length of the body, or the error of the connection. */
const asked = ({ headers: more, ...options }: Asked): Promise<string> =>
  new Promise((resolve) => {
    const headers = { authorization: `Bearer ${ticket}`, ...more };
    const req = request(
      {
        ...node,
        host: '127.0.0.1',
        port: source.port,
        agent: false,
        ...options,
        headers,
        checkServerIdentity: () => undefined,
      },
      (res) => {
        let length = 0;
        res.on('data', (chunk: Buffer) => (length += chunk.length));
        res.on('end', () => resolve(`${res.statusCode} ${length}`));
      },
    );
    req.on('error', () => resolve('no connection'));
    req.end();
  });

test.each<[string, Asked, string]>([
  ['the manifest', { path: `${image}/manifests/latest` }, `200 ${bytes.length}`],
  ['a part', { path: `${image}/blobs/${digest}` }, `200 ${bytes.length}`],
  [
    'a range of it',
    { path: `${image}/blobs/${digest}`, headers: { range: 'bytes=10-19' } },
    '206 10',
  ],
  ['its head', { method: 'HEAD', path: `${image}/blobs/${digest}` }, '200 0'],
  [
    'a range behind its end',
    { path: `${image}/blobs/${digest}`, headers: { range: 'bytes=0-5000000' } },
    '416 0',
  ],
  [
    'a range that is none',
    { path: `${image}/blobs/${digest}`, headers: { range: 'bytes=9-2' } },
    '416 0',
  ],
  ['a part of another image', { path: `${image}/blobs/${digestOf(Buffer.from('x'))}` }, '404 0'],
  ['a file of the machine', { path: `${image}/blobs/../../../../etc/passwd` }, '404 0'],
  ['no path of an image', { path: '/' }, '404 0'],
  ['a write', { method: 'PUT', path: `${image}/manifests/latest` }, '404 0'],
  ['another image', { path: `/v2/${'2'.repeat(64)}/manifests/latest` }, '403 0'],
  [
    'it with a wrong ticket',
    { path: `${image}/manifests/latest`, headers: { authorization: `Bearer ${'c'.repeat(64)}` } },
    '403 0',
  ],
])('a node asks for %s', async (_, options, answer) => {
  expect(await asked(options)).toBe(answer);
});

const path = `${image}/manifests/latest`;

test('programs with a certificate of the cluster get nothing', async () => {
  expect(await asked({ ...identity('program', 'client').tls(), path })).toBe('403 0');
});

test('neither strangers nor nodes of other clusters have a connection', async () => {
  const { ca } = node;
  expect(await asked({ path, cert: undefined, key: undefined })).toBe('no connection');
  const other = identity('n2', 'manager', newCluster('other')).tls();
  expect(await asked({ ...other, ca, path })).toBe('no connection');
});
