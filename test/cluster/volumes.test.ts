// A volume for one writer follows its task between three hosts, while nodes, daemons, engines and plugins stop at bad moments.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { CsiStorage } from '../support/csi-plugin.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { swarmOfManagers, untilManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let storage: CsiStorage;

beforeAll(async () => {
  hosts = await startHosts(3);
  storage = new CsiStorage(join(hosts.dir, 'storage'));
  await hosts.loadImage();
  for (const { engine, name } of hosts.all) await storage.install(engine, name);
  await hosts.startDaemons();
  await swarmOfManagers(hosts.all);
  await docker('volume create --driver csi --type mount --scope single --sharing none disk');
  // each line names the task that has written it
  await manager().mustDocker(
    ...'service create --quiet --detach --no-resolve-image --stop-grace-period 1s'.split(' '),
    ...'--name writer --restart-delay 0s --env TASK={{.Task.ID}}'.split(' '),
    ...`--mount type=cluster,source=disk,target=/disk ${SLEEP} sh -c`.split(' '),
    'while :; do echo $TASK >>/disk/log; sleep 0.1; done',
  );
});
afterAll(async () => {
  await hosts?.down();
});

/** A host whose daemon runs. */
function manager(): Host {
  const found = hosts.all.find(({ powered, daemon }) => powered && daemon.pid > 0);
  if (found === undefined) throw new Error('no daemon runs');
  return found;
}
const docker = (line: string): Promise<string> => manager().mustDocker(...line.split(' '));
const hostCalled = (wanted: string): Host => {
  const host = hosts.all.find(({ name }) => name === wanted);
  if (host === undefined) throw new Error(`no host ${wanted}`);
  return host;
};

const lines = async (): Promise<readonly string[]> =>
  (await readFile(join(storage.dir, 'volumes', 'disk', 'log'), 'utf8').catch(() => ''))
    .split('\n')
    .filter(Boolean);

/** Waits until another task than the last ones writes. Resolves with its host. */
async function untilWritten(before: readonly string[]): Promise<Host> {
  const isNew = async (): Promise<boolean> => !before.includes((await lines()).at(-1) ?? '');
  await until(isNew, 60_000, `another task to write; ${await shown()}`);
  const [name = ''] = await storage.nodesOf('mounted', 'disk');
  return hostCalled(name);
}
const shown = (): Promise<string> =>
  docker('service ps --no-trunc --format {{.Node}}:{{.CurrentState}}:{{.Error}} writer');

const drain = (host: Host): Promise<string> =>
  docker(`node update --availability drain ${host.name}`);
const activate = (host: Host): Promise<string> =>
  docker(`node update --availability active ${host.name}`);

let writer: Host;
let written: readonly string[];
beforeEach(async () => {
  writer = await untilWritten(['']);
  written = await lines();
});

/** Nothing that CSI forbids has happened, and no two tasks have written at the same time. */
async function checkWriters(): Promise<void> {
  expect(await storage.errors()).toBe('');
  const all = await lines();
  const turns = all.filter((task, i) => task !== all[i - 1]);
  expect(turns).toEqual([...new Set(turns)]);
}

test('a drained node gives its volume to the next one', async () => {
  await drain(writer);
  const next = await untilWritten(written);
  expect(next).not.toBe(writer);
  expect(await storage.nodesOf('attached', 'disk')).toEqual([next.name]);
  await activate(writer);
  await checkWriters();
});

test.each([
  'NodeUnpublishVolume',
  'NodeUnstageVolume',
  'ControllerUnpublishVolume',
  'ControllerPublishVolume',
  'NodeStageVolume',
  'NodePublishVolume',
])('a daemon that is killed in %s', async (method) => {
  const halted = storage.halt(method);
  await drain(writer);
  const host = hostCalled(await halted);
  await host.killDaemon();
  await storage.release();
  await host.startDaemon();
  const next = await untilWritten(written);
  expect(next).not.toBe(writer);
  await untilManagers(hosts.all);
  await activate(writer);
  await checkWriters();
});

test('a plugin that is away delays the task, which says so', async () => {
  const others = hosts.all.filter((host) => host !== writer);
  const halted = storage.halt('NodeStageVolume');
  await drain(writer);
  const next = hostCalled(await halted);
  expect(others).toContain(next);
  await next.engine.mustDocker('plugin', 'disable', '--force', 'csi');
  await storage.release();
  await until(async () => (await shown()).includes('volume plugin csi'), 30_000, 'the reason');
  await next.engine.mustDocker('plugin', 'enable', 'csi');
  expect(await untilWritten(written)).toBe(next);
  await activate(writer);
  await checkWriters();
});

test('an engine that restarts mounts the volume again', async () => {
  await writer.engine.restart();
  await untilWritten(written);
  await checkWriters();
});

test('the volume of a node without power stays there until the node is back', async () => {
  await writer.powerOff();
  await storage.forget(writer.name);
  await until(async () => (await shown()).includes('Pending'), 60_000, 'another task');
  expect(await storage.nodesOf('attached', 'disk')).toEqual([writer.name]);
  expect(await lines()).toEqual(await lines());
  const why = `stays on node ${writer.name}, which is down`;
  expect(await shown()).toContain(why);
  expect(await docker('volume ls --cluster')).toContain(why);
  expect(await docker('volume inspect disk')).toContain(why);
  await writer.boot();
  await writer.startDaemon();
  await untilWritten(written);
  await untilManagers(hosts.all);
  await checkWriters();
});

test('the volume of a node that is removed for good goes to another one', async () => {
  await writer.powerOff();
  await storage.forget(writer.name);
  await until(async () => (await shown()).includes('Pending'), 60_000, 'another task');
  await docker(`node demote ${writer.name}`);
  const removed = async (): Promise<boolean> =>
    (await manager().docker('node', 'rm', '--force', writer.name)).code === 0;
  await until(removed, 60_000, 'the node to be removed');
  const next = await untilWritten(written);
  expect(await storage.nodesOf('attached', 'disk')).toEqual([next.name]);
  await checkWriters();
});
