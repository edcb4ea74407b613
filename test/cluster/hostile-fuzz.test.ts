// A short form of `npm run soak -- hostile`: what holds on any machine, without figures.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Swarm } from '../../sdk/mod.ts';
import { Random } from '../../simulation/random.ts';
import { Intruder } from '../soak/intruder.ts';
import { type Other, settle } from '../soak/others.ts';
import { BusProgram, letProgramsIn } from '../soak/program.ts';
import { SocketClient } from '../soak/socket-client.ts';
import { Stranger } from '../soak/stranger.ts';
import { Watch } from '../soak/watch.ts';
import type { Hosts } from '../support/hosts.ts';
import { joinRaw } from '../support/intruder.ts';
import { startClusterWithClients } from '../support/swarm-hosts.ts';

/** For each pair of intruders. */
const seconds = 12;
const seed = 13;
let hosts: Hosts;
let others: readonly Other[];
let bystander: Swarm;

beforeAll(async () => {
  hosts = await startClusterWithClients({ NATSWARM_METRICS_ADDR: '0.0.0.0:9323' });
  others = await settle(hosts.all, 4);
});
afterAll(async () => {
  await bystander?.close();
  await hosts?.down();
});

test('a worker, a stranger, a client and a program that do whatever they like cost nobody else anything', async () => {
  const manager = hosts.host(1);
  const token = await manager.mustDocker('swarm', 'join-token', '--quiet', 'worker');
  const own = await joinRaw(2377, token, manager.ip);
  const folders = await letProgramsIn(manager.daemon.socket, hosts.dir);
  const managers = [manager.ip];
  const ports = { join: 2377, metrics: 9323, all: [2377, own.busPort, 9323] };
  bystander = await Swarm.connect(folders.bystander);
  const watch = new Watch([manager], hosts.all, own.nodeId, bystander);
  await watch.begin();
  const random = (who: string): Random => new Random(seed, who);
  const intruders = [
    // those with a certificate, and then those without
    [
      new Intruder(own, managers, random('worker'), others),
      new BusProgram(folders, random('program'), others),
    ],
    [
      new Stranger(managers, ports, random('stranger')),
      new SocketClient([manager.daemon.socket], random('client')),
    ],
  ];
  for (const some of intruders) {
    let isOver = false;
    const deeds = Promise.all(some.map((one) => one.run(seconds))).finally(() => {
      isOver = true;
    });
    while (!isOver) await watch.look();
    await deeds;
  }
  await watch.look();
  await watch.removeIntruder();
  expect([...watch.broken]).toEqual([]);
});
