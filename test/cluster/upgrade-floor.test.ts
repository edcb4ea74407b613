// Upgrades of swarms that are older than the last release, by their real programs. No container may be replaced.

import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, test } from '@jest/globals';
import { floorLevel, newestLevel } from '../../domain/store/format/levels.ts';
import { SLEEP, until } from '../support/engine.ts';
import { isExtended } from '../support/extended.ts';
import { containersOn, HostVersions } from '../support/host-versions.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { recordedReleases } from '../support/releases.ts';
import {
  join,
  logOf,
  said,
  swarmOfManagers,
  untilManagers,
  write,
} from '../support/swarm-hosts.ts';

const [v060, level22] = ['5ab45661', '60a07b41'];
/** These daemons did not announce their stop, so a restart had to fit into three heartbeats. */
const withoutStopNotice = ['8ddd89b', '1506cad'];
/** Longer than it takes to replace the tasks of a silent node: three heartbeats. */
const pastEvictionMs = 25_000;

let hosts: Hosts;
let versions: HostVersions;
afterEach(() => hosts?.down());

/** Starts a swarm of a release with a task on each node. Resolves with the containers of each host. */
async function startSwarm(release: string, managers: number, workers: number, spare = 0) {
  hosts = await startHosts(managers + workers + spare);
  versions = new HostVersions(release, hosts.dir);
  await Promise.all([hosts.loadImage(), ...hosts.all.map((host) => versions.startReleased(host))]);
  const [first, members] = [hosts.host(1), hosts.all.slice(0, managers + workers)];
  const flags = withoutStopNotice.includes(release) ? ['--dispatcher-heartbeat=150s'] : [];
  await swarmOfManagers(members.slice(0, managers), ...flags);
  for (const host of members.slice(managers)) await join(host, first, 'worker');
  for (const host of members) await untilState(first, host, 'ready');
  const create = 'service create --quiet --detach --no-resolve-image --name=web'.split(' ');
  const replicas = `--replicas=${members.length}`;
  // Without a grace period, only the hold keeps a task on a node that is down. Some releases reject the label.
  const labels = release === v060 ? ['--label=natswarm.outage.grace=0s'] : [];
  await first.mustDocker(...create, replicas, ...labels, SLEEP);
  await untilReplicas(first, 'web', members.length);
  const containers = await allContainers();
  expect(containers.slice(0, members.length).map(({ length }) => length)).not.toContain(0);
  return containers;
}

const allContainers = (): Promise<readonly (readonly string[])[]> =>
  Promise.all(hosts.all.map(containersOn));

const inspect = async (through: Host, node: Host, format: string): Promise<string> =>
  said(await through.docker('node', 'inspect', `--format=${format}`, node.name));

const untilState = (through: Host, node: Host, state: string): Promise<void> =>
  until(
    async () => (await inspect(through, node, '{{.Status.State}}')) === state,
    30_000,
    `${node.name} to be ${state}`,
  );

const untilHeld = (through: Host, node: Host): Promise<void> =>
  until(
    async () =>
      /^down .*Upgrade this node/.test(
        await inspect(through, node, '{{.Status.State}} {{.Status.Message}}'),
      ),
    30_000,
    `${node.name} to be held`,
  );

async function untilReplicas(through: Host, name: string, count: number): Promise<void> {
  const list = ['service', 'ls', `--filter=name=${name}`, '--format={{.Replicas}}'];
  const runs = async (): Promise<boolean> =>
    said(await through.docker(...list)) === `${count}/${count}`;
  await until(runs, 60_000, `${count} tasks of ${name}`);
}

const levelAt = async ({ daemon }: Host): Promise<number> =>
  (await logOf(daemon)).FeatureLevel ?? 0;

/** Checks that the first `count` nodes have kept their containers, and run new tasks at the newest level. */
async function expectUpgraded(count: number, before: readonly (readonly string[])[]) {
  const first = hosts.host(1);
  for (const host of hosts.all.slice(0, count)) await untilState(first, host, 'ready');
  await until(async () => (await levelAt(first)) === newestLevel, 30_000, 'the newest level');
  await untilReplicas(first, 'web', count);
  const create = 'service create --quiet --detach --no-resolve-image --mode=global --name=new';
  await first.mustDocker(...create.split(' '), SLEEP);
  await untilReplicas(first, 'new', count);
  const after = await allContainers();
  for (const [index, ids] of before.slice(0, count).entries()) {
    expect(after[index]).toEqual(expect.arrayContaining([...ids]));
    expect(after[index]).toHaveLength(ids.length + 1);
  }
}

test('workers of 0.6 are held beside a new manager, and return after their upgrade; no node of 0.6 can join', async () => {
  const before = await startSwarm(v060, 1, 2, 1);
  const [manager, one, two, late] = hosts.all as [Host, Host, Host, Host];
  await versions.upgrade(manager);
  for (const worker of [one, two]) await untilHeld(manager, worker);
  const report = said(await manager.doctor());
  expect(report).toMatch(/2 nodes +need an upgrade/);
  expect(report).not.toMatch(/(?:is|are) down/);

  for (const role of ['manager', 'worker'] as const)
    await expect(join(late, manager, role)).rejects.toThrow('Upgrade this node');
  expect(existsSync(`${late.daemon.stateDir}/node.json`)).toBe(false);
  expect(await manager.mustDocker('node', 'ls', '--quiet')).toMatch(/^\w+\n\w+\n\w+$/);

  // the hold outlasts a new leader
  await versions.upgrade(manager);
  await versions.upgrade(one);
  await untilState(manager, one, 'ready');
  await sleep(pastEvictionMs);
  expect(said(await manager.doctor())).toMatch(/h3 +needs an upgrade.*upgrade this node/s);
  expect(await allContainers()).toEqual(before);
  await versions.upgrade(two);
  await expectUpgraded(3, before);

  await versions.upgrade(late);
  await join(late, manager, 'worker');
  await untilReplicas(manager, 'new', 4);
});

const outdated = recordedReleases.filter(({ level }) => level < floorLevel);
const isInFullTier = (commit: string): boolean => [outdated[0]?.commit, v060].includes(commit);

test.each(outdated.filter(({ commit }) => isInFullTier(commit) !== isExtended))(
  'three managers and a worker of $commit are upgraded one at a time',
  async ({ commit, level }) => {
    const before = await startSwarm(commit, 3, 1);
    const [managers, worker] = [hosts.all.slice(0, 3), hosts.host(4)];
    const leader = await untilManagers(managers);
    const [first, second] = managers.filter((host) => host !== leader) as [Host, Host];
    await versions.upgrade(first);
    await untilManagers(managers);
    await expect(write(first, 'refused')).rejects.toThrow('upgrade the other managers');
    const files = [`${first.dir}/backup`, `--key-file=${first.dir}/key`];
    expect(said(await first.daemon.natswarm({}, 'backup', ...files))).toContain(
      '4 nodes, 1 services',
    );

    // The upgraded manager does not lead, even if it is the successor, but its vote counts.
    await versions.stop(leader);
    await until(
      () =>
        write(second, 'voted').then(
          () => true,
          () => false,
        ),
      30_000,
      'a write',
    );
    expect(await levelAt(first)).toBe(level);
    await versions.startReleased(leader);
    expect(await untilManagers(managers)).toBe(second);

    await versions.upgrade(leader);
    await untilManagers(managers);
    await versions.stop(second);
    await until(
      () =>
        write(first, 'raised').then(
          () => true,
          () => false,
        ),
      30_000,
      'a write',
    );
    expect(await levelAt(first)).toBe(floorLevel);
    // the first release knows no levels
    if (level > 0) {
      await versions.startReleased(second);
      const complains = async (): Promise<boolean> =>
        said(await second.docker('node', 'ls')).includes(`feature level ${floorLevel}`);
      await until(complains, 30_000, 'the old manager to stop serving');
    }
    await untilHeld(first, worker);
    for (const host of [second, worker]) await versions.upgrade(host);
    await untilManagers(managers);
    await expectUpgraded(4, before);
  },
);

test('three stopped managers of level 22 start with this version', async () => {
  const before = await startSwarm(level22, 3, 0);
  await Promise.all(hosts.all.map((host) => versions.stop(host)));
  await Promise.all(hosts.all.map((host) => versions.upgrade(host)));
  await untilManagers(hosts.all);
  await expectUpgraded(3, before);
  for (const { daemon } of hosts.all)
    expect(readFileSync(`${daemon.stateDir}/level.json`, 'utf8')).toContain(String(newestLevel));
});
