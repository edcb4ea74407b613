// Images that no registry has, between nodes with either image store.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { stores, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { build, createOn, markOf, runningMark, stateOf, untilState } from '../support/images.ts';
import { containerOf, join, swarmOfManagers } from '../support/swarm-hosts.ts';

describe.each([
  ['classic', []],
  ['containerd', [1, 2, 3]],
  ['mixed', [2]],
])('%s stores', (_, containerd: number[]) => {
  let hosts: Hosts;
  let [one, two, three] = [] as unknown as [Host, Host, Host];
  /** The ID of a fetched image that has lost its tag to a later push. */
  let replaced = '';
  const push = (image: string) => one.daemon.natswarm({}, 'image', 'push', image, '--to', 'h2');

  beforeAll(async () => {
    hosts = await startHosts(3, {}, (index) => ({
      engineArgs: [containerd.includes(index) ? stores.containerd : stores.overlay2],
    }));
    [one, two, three] = hosts.all as [Host, Host, Host];
    await Promise.all([one.loadImage(), three.loadImage(), hosts.startDaemons()]);
    await swarmOfManagers([one]);
    for (const host of [two, three]) await join(host, one, 'worker');
  });
  afterEach(() => hosts.throttle(two, 0));
  afterAll(() => hosts?.down());

  test('a node gets an image that it lacks from the one that has it', async () => {
    const mark = await build(one, 'app:1');
    await createOn(one, two, 'app', 'app:1');
    expect(await runningMark(one, two, 'app')).toBe(mark);
    expect(await two.engine.mustDocker('image', 'ls', '--format={{.Repository}}:{{.Tag}}')).toBe(
      'app:1',
    );
    expect(await two.engine.mustDocker('ps', '--format={{.Image}}')).toBe('app:1');
  });

  test('a transfer resumes after a cut; a rebuild meanwhile reaches only the next service', async () => {
    const first = await build(one, 'big:1', 40_000_000);
    await hosts.throttle(two, 40_000);
    await createOn(one, two, 'big', 'big:1');
    await untilState(one, 'big', /fetching big:1 from h1, [1-9]\d? %/);
    const second = await build(one, 'big:1');
    await createOn(one, two, 'rebuilt', 'big:1');
    expect(await runningMark(one, two, 'rebuilt')).toBe(second);
    await hosts.cut(two, one);
    await sleep(1_000);
    await hosts.heal();
    await hosts.throttle(two, 0);
    expect(await runningMark(one, two, 'big')).toBe(first);
    expect(await markOf(two, 'big:1')).toBe(second);
    const [, received] =
      /"image":"big:1".*"bytes":(\d{8,}).*"image_fetched"/.exec(two.daemon.log()) ?? [];
    expect(Number(received)).toBeGreaterThan(40_000_000);
    expect(Number(received)).toBeLessThan(45_000_000);
  });

  test('a push replaces an older image, and brings back a removed one', async () => {
    await build(one, 'next:1');
    expect(await push('next:1')).toMatchObject({ code: 0 });
    replaced = await two.engine.mustDocker('image', 'inspect', '--format={{.Id}}', 'next:1');
    const mark = await build(one, 'next:1');
    for (const _round of [1, 2]) {
      expect(await push('next:1')).toMatchObject({ code: 0 });
      expect(await markOf(two, 'next:1')).toBe(mark);
      await two.engine.mustDocker('rmi', 'next:1');
    }
  });

  test('a push resumes when its sender has restarted', async () => {
    const mark = await build(three, 'next:1', 30_000_000);
    await hosts.throttle(two, 40_000);
    const pushed = push('next:1');
    const progress = () =>
      one.daemon.api('POST', '/natswarm/images/push', { Image: 'next:1', Nodes: ['h2'] });
    await until(
      async () => /"Percent":[1-9]/.test((await progress()).text),
      20_000,
      'the first bytes',
    );
    await three.stopDaemon();
    await three.startDaemon();
    await hosts.throttle(two, 0);
    expect(await pushed).toMatchObject({ code: 0 });
    expect(await markOf(two, 'next:1')).toBe(mark);
    const { text } = await one.daemon.api('GET', '/natswarm/images');
    expect(text.match(/next:1/g)).toHaveLength(3);
  });

  test('nodes with different images of one name all run the newest one', async () => {
    await two.loadImage();
    await build(one, 'same:1');
    const mark = await build(two, 'same:1');
    await one.mustDocker('service', 'create', '--detach', '--name=same', '--mode=global', 'same:1');
    await untilState(one, 'same', /(Running[^]*){3}/);
    for (const host of hosts.all)
      expect(await markOf(host, await containerOf(host, 'same'))).toBe(mark);
    // built again on another node, a moment before each service
    for (const service of ['next', 'last']) {
      await build(two, 'same:1');
      await one.mustDocker(
        'service',
        'create',
        '--detach',
        `--name=${service}`,
        '--replicas=0',
        'same:1',
      );
      const { body } = await one.daemon.api('GET', `/v1.51/services/${service}`);
      const ID = await two.engine.mustDocker('image', 'inspect', '--format={{.Id}}', 'same:1');
      expect(body).toMatchObject({ LocalImages: [{ ID }] });
    }
  });

  test('a task waits for its pinned build instead of starting an older or a newer one', async () => {
    await build(two, 'exact:1');
    const mark = await build(three, 'exact:1');
    await createOn(one, two, 'exact', '--replicas=0', 'exact:1');
    await build(three, 'exact:1');
    await three.stopDaemon();
    await one.mustDocker('service', 'scale', '--detach', 'exact=1');
    await untilState(one, 'exact', /waiting for exact:1/);
    await one.stopDaemon();
    await one.startDaemon();
    expect(await stateOf(one, 'exact')).toMatch(/^Preparing/);
    await three.startDaemon();
    expect(await runningMark(one, two, 'exact')).toBe(mark);
  });

  test('images from other nodes go when nothing uses them; a node’s own stay', async () => {
    const { text } = await one.daemon.api('POST', '/natswarm/images/prune', { Nodes: ['h2'] });
    expect(JSON.parse(text)).toMatchObject([
      { Hostname: 'h2', Images: [{ Name: replaced }, { Name: 'next:1' }] },
    ]);
    const left = await two.engine.mustDocker('image', 'ls', '--format={{.Repository}}');
    expect(left.split('\n')).toEqual(expect.arrayContaining(['app', 'big', 'same']));
    expect(left).not.toContain('next');
  });
});
