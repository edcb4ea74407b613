// Serves a directory, and its traefik.tar as the only image of a registry. Prints the body of each POST request, such as an alert.

import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';

const [port, dir] = process.argv.slice(2);
const blobs = new Map();

function blob(type, data) {
  const digest = `sha256:${createHash('sha256').update(data).digest('hex')}`;
  const descriptor = { mediaType: `application/vnd.oci.image.${type}`, digest, size: data.length };
  blobs.set(digest, { ...descriptor, data });
  return descriptor;
}

const layer = blob('layer.v1.tar', await readFile(join(dir, 'traefik.tar')));
const config = blob(
  'config.v1+json',
  JSON.stringify({
    architecture: 'amd64',
    os: 'linux',
    config: { Entrypoint: ['/traefik'] },
    rootfs: { type: 'layers', diff_ids: [layer.digest] },
  }),
);
const manifest = blob(
  'manifest.v1+json',
  JSON.stringify({ schemaVersion: 2, config, layers: [layer] }),
);
blobs.set('v3', blobs.get(manifest.digest));

async function respond(req, res) {
  const found = blobs.get(req.url.split('/').at(-1));
  if (found !== undefined) {
    const { mediaType, digest, size, data } = found;
    res.setHeader('docker-content-digest', digest);
    res.writeHead(200, { 'content-type': mediaType, 'content-length': size }).end(data);
  } else if (req.method === 'POST') {
    process.stdout.write(`${await text(req)}\n`);
    res.end();
  } else res.end(req.url === '/v2/' ? '{}' : await readFile(join(dir, req.url)));
}

createServer((req, res) => {
  respond(req, res).catch(() => res.writeHead(404).end());
}).listen(port, '127.0.0.1');
