// A registry in memory, in an engine's network: enough for `docker plugin push` and pulls. Engines use HTTP with loopback addresses.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Engine } from './engine.ts';

const program = `
const { createHash, randomUUID } = require('node:crypto');
const blobs = new Map();
const uploads = new Map();
const manifests = new Map();
const digestOf = (data) => 'sha256:' + createHash('sha256').update(data).digest('hex');
require('node:http').createServer((req, res) => {
  const chunks = [];
  req.on('data', (chunk) => chunks.push(chunk));
  req.on('end', () => {
    const body = Buffer.concat(chunks);
    const { pathname, searchParams } = new URL(req.url, 'http://localhost');
    const [, kind, name] = /\\/(blobs\\/uploads|blobs|manifests)\\/(.*)$/.exec(pathname) ?? [];
    const answer = (status, headers = {}, data = '') =>
      res.writeHead(status, headers).end(req.method === 'HEAD' ? undefined : data);
    const found = (type, data) => answer(200, {
      'content-type': type, 'content-length': data.length, 'docker-content-digest': digestOf(data),
    }, data);
    const login = process.argv[3] && require('node:fs').readFileSync(process.argv[3], 'base64');
    if (login && req.headers.authorization !== 'Basic ' + login)
      return answer(401, { 'www-authenticate': 'Basic realm="test"' }, '{"errors":[]}');
    if (kind === undefined) return answer(200);
    if (kind === 'blobs/uploads') {
      const id = name || randomUUID();
      const data = Buffer.concat([uploads.get(id) ?? Buffer.alloc(0), body]);
      uploads.set(id, data);
      if (req.method === 'PUT') {
        blobs.set(searchParams.get('digest'), data);
        return answer(201, { 'docker-content-digest': searchParams.get('digest') });
      }
      const location = pathname.replace(/uploads\\/.*/, 'uploads/' + id);
      return answer(202, { location, range: '0-' + Math.max(0, data.length - 1) });
    }
    if (req.method === 'PUT') {
      const manifest = { type: req.headers['content-type'], data: body };
      manifests.set(name, manifest).set(digestOf(body), manifest);
      return answer(201, { 'docker-content-digest': digestOf(body) });
    }
    const manifest = manifests.get(name);
    if (kind === 'manifests' && manifest) return found(manifest.type, manifest.data);
    const blob = blobs.get(name);
    return blob ? found('application/octet-stream', blob) : answer(404, {}, '{"errors":[]}');
  });
}).listen(Number(process.argv[1]), process.argv[2], () => console.log('listens'));
`;

/** Runs until the engine's namespaces end. With `loginFile`, it requires the `USER:PASSWORD` that is in it. */
export async function startRegistry(
  engine: Pick<Engine, 'enter'>,
  port: number,
  address = '127.0.0.1',
  loginFile = '',
): Promise<void> {
  const [command, ...args] = [
    ...engine.enter,
    process.execPath,
    '-e',
    program,
    String(port),
    address,
    loginFile,
  ];
  const child = spawn(command ?? '', args, { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');
  child.stdout.destroy();
  child.unref();
}
