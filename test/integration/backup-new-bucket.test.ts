// The first backups of a swarm run at the same time, and each creates the bucket if it is missing. The server is SeaweedFS.

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Repository } from '../../storage/volumes/restic.ts';
import { Bucket } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';

const volumes = ['db', 'uploads', 'mail'];
const { signal: scope } = new AbortController();
let hosts: SshHosts;
let bucket: Bucket;

/** Holds the requests that create the bucket until each backup has sent one, and then forwards them one by one. */
const held: (() => Promise<unknown>)[] = [];
const written: string[] = [];
const proxy = createServer((incoming, outgoing) => {
  const { method, url: path, headers } = incoming;
  const forward = (): Promise<unknown> => {
    const target = { host: hosts.fabric.gateway, port: Bucket.port, method, path, headers };
    const upstream = request(target, (response) =>
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
    );
    incoming.pipe(upstream).on('error', () => outgoing.destroy());
    return once(outgoing, 'close');
  };
  if (method === 'PUT') written.push(path ?? '');
  if (method !== 'PUT' || path !== '/backups/') void forward();
  else if (held.push(forward) === volumes.length) void forwardHeld();
});

async function forwardHeld(): Promise<void> {
  for (const forward of held) await forward();
}

function repositoryOf(volume: string): Repository {
  const { port } = proxy.address() as AddressInfo;
  const settings = { ...bucket.settings, RESTIC_REPOSITORY: `s3:http://127.0.0.1:${port}/backups` };
  const lines = Object.entries(settings).map((entry) => entry.join('='));
  return new Repository(lines.join('\n'), volume);
}

beforeAll(async () => {
  hosts = await startSshHosts(0);
  bucket = new Bucket(hosts);
  await hosts.fabric.connectMachine(`nsb${process.pid}`);
  await bucket.start();
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
});
afterAll(async () => {
  proxy.close();
  await bucket?.stop();
  await hosts?.down();
});

test('backups that race to create their bucket all succeed, and can be read', async () => {
  const backUpAndRead = async (volume: string): Promise<string> => {
    const repository = repositoryOf(volume);
    await repository.open(scope, true);
    const id = await repository.save(
      { tags: [volume], source: async ({ stdin }) => stdin.write(volume) },
      scope,
    );
    return text(repository.dump(id, scope).stdout);
  };
  expect(await Promise.allSettled(volumes.map(backUpAndRead))).toEqual(
    volumes.map((value) => ({ status: 'fulfilled', value })),
  );
  expect(held).toHaveLength(volumes.length);
});

const keysOf = (volume: string): string[] =>
  written.filter((path) => path.includes(`/${volume}/keys/`));

test('a cancelled backup creates no repository, because its successor may be creating it', async () => {
  const cancelled = new AbortController();
  const opened = repositoryOf('cancelled').open(cancelled.signal, true);
  cancelled.abort();
  await expect(opened).rejects.toMatchObject({ name: 'AbortError' });
  expect(keysOf('cancelled')).toEqual([]);
});

test('two backups that open one new repository create it once', async () => {
  const opened = [1, 2].map(() => repositoryOf('shared').open(scope, true));
  expect(await Promise.all(opened)).toEqual([[], []]);
  expect(keysOf('shared')).toHaveLength(1);
});
