// Where the containerd image store differs from the classic one. h2 uses it.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join as path } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { digestOf } from '../../storage/images/manifest.ts';
import { run, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { build, mixedStore, createOn, runningMark, untilState } from '../support/images.ts';
import { startRegistry } from '../support/registry.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let [one, two, three] = [] as unknown as [Host, Host, Host];
const subnet = '10.77.9';
const base = `${subnet}.1:5000/base:1`;
let baseMark: string;

beforeAll(async () => {
  hosts = await startHosts(3, { subnet, daemonArgs: ['--prefer-offline-image'] }, (index) => ({
    engineArgs: [`--insecure-registry=${subnet}.0/24`, mixedStore(index)],
  }));
  [one, two, three] = hosts.all as [Host, Host, Host];
  await Promise.all([one.loadImage(), hosts.startDaemons()]);
  await startRegistry(one.engine, 5000, one.ip);
  await one.allow(5000);
  baseMark = await build(one, base);
  await one.engine.mustDocker('push', base);
  await two.engine.mustDocker('pull', base);
  await swarmOfManagers([one]);
  for (const host of [two, three]) await join(host, one, 'worker');
});
afterAll(() => hosts?.down());

test('a receiver whose base layers came from a registry passes the image on', async () => {
  const mark = await build(one, 'app:1', 1_000, base);
  await createOn(one, two, 'first', 'app:1');
  expect(await runningMark(one, two, 'first')).toBe(mark);
  await one.engine.mustDocker('rmi', 'app:1');
  await two.stopDaemon();
  await two.startDaemon();
  await createOn(one, three, 'second', 'app:1');
  expect(await runningMark(one, three, 'second')).toBe(mark);
});

test('a node pulls a public image that a containerd node holds, which then stops offering it', async () => {
  await createOn(one, three, 'public', base);
  expect(await runningMark(one, three, 'public')).toBe(baseMark);
  await createOn(one, three, 'again', base);
  expect((await one.daemon.api('GET', '/services/again')).body).not.toHaveProperty('LocalImages');
});

test('an image that a task has pulled is not taken for a local build, also after a restart', async () => {
  const image = `${subnet}.1:5000/pulled:1`;
  const mark = await build(one, image);
  await one.engine.mustDocker('push', image);
  await createOn(one, two, 'puller', image);
  expect(await runningMark(one, two, 'puller')).toBe(mark);
  await two.stopDaemon();
  await two.startDaemon();
  for (const name of ['sooner', 'later']) {
    await createOn(one, two, name, image);
    expect(await runningMark(one, two, name)).toBe(mark);
    expect((await one.daemon.api('GET', `/services/${name}`)).body).not.toHaveProperty(
      'LocalImages',
    );
  }
});

/** An OCI layout with an empty image for each of two architectures. */
async function twoPlatforms(dir: string): Promise<string> {
  mkdirSync(path(dir, 'blobs/sha256'), { recursive: true });
  const blob = (type: string, content: object) => {
    const mediaType = `application/vnd.oci.image.${type}`;
    const bytes = Buffer.isBuffer(content)
      ? content
      : Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, ...content }));
    writeFileSync(path(dir, 'blobs', digestOf(bytes).replace(':', '/')), bytes);
    return { mediaType, digest: digestOf(bytes), size: bytes.length };
  };
  const layer = blob('layer.v1.tar', Buffer.alloc(1_024));
  const manifests = ['amd64', 'arm64'].map((architecture) => {
    const platform = { architecture, os: 'linux' };
    const config = blob('config.v1+json', {
      ...platform,
      rootfs: { type: 'layers', diff_ids: [layer.digest] },
    });
    return { ...blob('manifest.v1+json', { config, layers: [layer] }), platform };
  });
  const annotations = { 'io.containerd.image.name': 'docker.io/library/both:1' };
  const root = { ...blob('index.v1+json', { manifests }), annotations };
  writeFileSync(path(dir, 'index.json'), JSON.stringify({ schemaVersion: 2, manifests: [root] }));
  writeFileSync(path(dir, 'oci-layout'), '{"imageLayoutVersion":"1.0.0"}');
  await run(['tar', '-cf', `${dir}.tar`, '-C', dir, 'blobs', 'index.json', 'oci-layout']);
  return `${dir}.tar`;
}

test('an image with two platforms is offered for both', async () => {
  await two.loadImage(await twoPlatforms(path(two.dir, 'layout')));
  await createOn(one, three, 'both', '--replicas=0', 'both:1');
  expect((await one.daemon.api('GET', '/services/both')).body).toMatchObject({
    LocalImages: [{ Platform: 'linux/amd64' }, { Platform: 'linux/arm64' }],
  });
  expect(await one.daemon.natswarm({}, 'image', 'push', 'both:1')).toMatchObject({ code: 0 });
});

test('a node serves images as soon as its busy port is free', async () => {
  const mark = await build(three, 'late:1', 1_000, base);
  await createOn(one, two, 'late', '--replicas=0', 'late:1');
  await three.stopDaemon();
  const holds = "require('net').createServer().listen(7948, () => console.log('listens'))";
  const [program, ...args] = [
    ...three.engine.enter,
    process.execPath,
    '-e',
    `${holds}; process.stdin.on('end', process.exit).resume()`,
  ];
  const holder = spawn(program, args);
  await once(holder.stdout, 'data');
  await three.startDaemon();
  await until(() => three.daemon.log().includes('images_not_served'), 10_000, 'the busy port');
  await one.mustDocker('service', 'scale', '--detach', 'late=1');
  await untilState(one, 'late', /waiting for late:1/);
  holder.stdin.end();
  expect(await runningMark(one, two, 'late')).toBe(mark);
});
