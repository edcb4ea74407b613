// Outages of one node, as its engine and a client on another node see them.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { until } from '../support/engine.ts';
import { must } from '../support/hosts/processes.ts';
import { isFailed, type Request } from '../support/outages/client.ts';
import { cut, type Disturbance, killDaemon, pause } from '../support/outages/disturbances.ts';
import {
  containersOf,
  type Site,
  startSite,
  stoppedOf,
  untilSettled,
} from '../support/outages/site.ts';
import { lastRelease } from '../support/outages/systems.ts';
import { labelCluster } from '../support/swarm-hosts.ts';

/** The default grace period, and time to stop a container. */
const pastGraceMs = 17_000;

let site: Site;

function useSite(...args: Parameters<typeof startSite>): void {
  beforeAll(async () => {
    site = await startSite(...args);
  });
  afterAll(() => site?.hosts.down());
}

function untilVictimDown(): Promise<void> {
  const inspect = ['node', 'inspect', '--format={{.Status.State}}', site.victim.name];
  const isDown = async (): Promise<boolean> =>
    (await site.api.docker(...inspect)).stdout.trim() === 'down';
  return until(isDown, 10_000, 'the victim to be down');
}

const servedByVictim = (requests: readonly Request[]): ReadonlySet<string> =>
  new Set(requests.filter(({ host }) => host === site.victim.name).map(({ service }) => service));

/** No container stops, connections to the victim survive, and its tasks get requests again. */
async function expectNoHarm(disturb: Disturbance, ms: number): Promise<void> {
  const { client, hosts } = site;
  const before = await containersOf(...hosts.all);
  const finish = await client.hold(40, 'web', 'db-bind');
  await Promise.all([disturb(site, ms), sleep(pastGraceMs)]);
  await untilSettled(site);
  const connections = await finish();
  expect(await stoppedOf(site, before)).toEqual([]);
  expect(connections.filter(isFailed)).toEqual([]);
  expect(servedByVictim(connections)).toEqual(new Set(['web', 'db-bind']));
  await client.untilServed('web', hosts.all.length);
}

async function expectOnlyMovableTasksReplaced(): Promise<void> {
  const { client, hosts, victim } = site;
  const others = hosts.all.filter((host) => host !== victim);
  const before = await containersOf(...hosts.all);
  const replacements = async (): Promise<readonly string[]> =>
    (await containersOf(...others))
      .filter(({ id }) => !before.some((old) => old.id === id))
      .map(({ service }) => service);
  await hosts.cut(victim);
  try {
    await untilVictimDown();
    await client.untilServed('web', others.length);
    // the replica has lost its traffic during the grace period
    expect(await replacements()).toEqual([]);
    await until(async () => (await replacements()).length >= 2, 20_000, 'the replacements');
  } finally {
    await hosts.heal();
  }
  await untilSettled(site);
  expect((await replacements()).toSorted()).toEqual(['job', 'web']);
  expect(await stoppedOf(site, before)).toEqual([`job@${victim.name}`, `web@${victim.name}`]);
  await client.untilServed('db-bind', 1);
}

const briefCut = 'a cut of 10 s stops no container and breaks no connection';
const longCut =
  'a long cut takes the web replica’s traffic first, then replaces only it and the job';

describe('a manager', () => {
  useSite('natswarm', 'follower');

  test(briefCut, () => expectNoHarm(cut, 10_000));

  test('a pause of 5 s stops no container and breaks no connection', () =>
    expectNoHarm(pause, 5_000));

  test('a killed daemon stops no container, and an only replica keeps its traffic', async () => {
    const stop = await site.client.send(10, 'db-bind');
    await Promise.all([expectNoHarm(killDaemon, 7_000), untilVictimDown()]);
    const requests = await stop();
    expect(requests.filter(isFailed)).toEqual([]);
    expect(servedByVictim(requests)).toEqual(new Set(['db-bind']));
  });

  test(longCut, expectOnlyMovableTasksReplaced);
});

describe(`a worker of ${lastRelease}`, () => {
  useSite('natswarm', 'worker', lastRelease);

  test(briefCut, () => expectNoHarm(cut, 10_000));

  test(longCut, expectOnlyMovableTasksReplaced);
});

describe('a worker', () => {
  useSite('natswarm', 'worker');

  /** Resets the bus connection, so that the agent needs a new session. */
  const reconnectWithStalledEngine: Disturbance = async ({ victim }, ms) => {
    const onVictim = (command: string): Promise<string> =>
      must([...victim.engine.enterNetwork, ...command.split(' ')]);
    const localPort = async (): Promise<string | undefined> =>
      /:(\d+) /.exec(await onVictim('ss -Htn state established dport = :7946'))?.[1];
    const port = await localPort();
    await victim.pause('engine');
    try {
      await onVictim(
        `iptables -I INPUT -p tcp --dport ${port} --tcp-flags RST NONE -j REJECT --reject-with tcp-reset`,
      );
      await until(async () => ((await localPort()) ?? port) !== port, 5_000, 'a new connection');
      await sleep(ms);
    } finally {
      victim.resume('engine');
    }
  };

  test('an engine that stalls while the session is renewed stops no container', async () => {
    // the grace period would hide missed heartbeats
    await labelCluster(site.leader.daemon, { 'natswarm.outage.grace': '0s' });
    await expectNoHarm(reconnectWithStalledEngine, 12_000);
  });
});
