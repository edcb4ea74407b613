// Compares the reads that a deploy sends ahead with those that the docker CLI makes.

import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { socketHost } from '../../client/daemon-request.ts';
import { expectedReads } from '../../compose/plan/read-ahead.ts';
import { rehearse } from '../../compose/submit/submission.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';

const content = {
  services: {
    web: { image: 'localhost:1/web', configs: [{ source: 'site' }, { source: 'named' }] },
    worker: { image: 'localhost:1/web:latest', secrets: [{ source: 'key' }] },
    db: { image: 'localhost:1/db:17' },
    cache: { image: 'localhost:2/cache:8' },
  },
  configs: {
    site: { name: 'shop_site', file: 'data' },
    named: { name: 'other.conf', file: 'data' },
  },
  secrets: { key: { external: false, file: 'data' } },
};

let manager: OneManager;
/** The paths that have reached the daemon, with their registry credentials. */
let seen: { readonly path: string; readonly auth: string }[] = [];
const recorder = createServer(({ method, url = '', headers }, res) => {
  const auth = Buffer.from(String(headers['x-registry-auth'] ?? ''), 'base64url').toString();
  if (url !== '/_ping') seen.push({ path: url.replace(/^\/v[\d.]+/, ''), auth });
  request({ socketPath: manager.daemon.socket, method, path: url, headers }, (response) =>
    response.pipe(res.writeHead(response.statusCode ?? 502, response.headers)),
  ).end();
});

beforeAll(async () => {
  manager = await startManager('read-ahead');
  const auths = { 'localhost:1': { auth: btoa('user:token') } };
  await writeFile(join(manager.dir, 'config.json'), JSON.stringify({ auths }));
  await writeFile(join(manager.dir, 'stack.json'), JSON.stringify(content));
  await writeFile(join(manager.dir, 'data'), 'data');
  process.env['DOCKER_CONFIG'] = manager.dir;
  await once(recorder.listen(join(manager.dir, 'recorder.sock')), 'listening');
});
afterAll(async () => {
  recorder.close();
  await manager?.stop();
});

test.each(['always', 'never'])(
  'with --resolve-image %s, every read is predicted, and no registry gets another one’s credential',
  async (resolveImage) => {
    const host = socketHost(join(manager.dir, 'recorder.sock'));
    const composeFile = [join(manager.dir, 'stack.json')];
    const predicted = expectedReads('shop', content, resolveImage);
    for (const groups of [[], predicted]) {
      seen = [];
      const options = { composeFile, resolveImage, withRegistryAuth: true, expectedReads: groups };
      await rehearse(host, 'shop', options);
      expect(seen.map(({ path }) => path).toSorted()).toEqual(
        [...new Set(predicted.flat())].toSorted(),
      );
      for (const { path, auth } of seen)
        expect(auth.includes('token')).toBe(path.includes('localhost:1/'));
    }
  },
);
