// A program runs while one of two managers is down, so that the other responds without a leader.

import { randomBytes } from 'node:crypto';
import { afterEach, expect, test } from '@jest/globals';
import { createActor } from 'xstate';
import { noLeaderText } from '../../domain/common/errors.ts';
import { Swarm, serviceActor, succeeded } from '../../sdk/mod.ts';
import { letIn } from '../support/bus-clients.ts';
import type { Daemon } from '../support/daemon.ts';
import { until } from '../support/engine.ts';
import { startHosts } from '../support/hosts.ts';
import { swarmOfManagers, untilManagers, write } from '../support/swarm-hosts.ts';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function startProgram(identity: string) {
  const warnings: string[] = [];
  const swarm = await Swarm.connect(identity, { onWarning: (text) => warnings.push(text) });
  cleanups.push(() => swarm.close());
  return {
    swarm,
    untilWarned: (cause = /no leader/) =>
      until(() => warnings.some((text) => cause.test(text)), 30_000, 'a warning'),
  };
}

async function start() {
  const hosts = await startHosts(2);
  cleanups.push(() => hosts.down());
  await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
  const [first, second] = hosts.all.map((host) => host.daemon) as [Daemon, Daemon];
  await Promise.all([first.start(), second.start()]);
  await swarmOfManagers(hosts.all);
  const host = hosts.host(1);
  return {
    survivor: first,
    connect: async (name: string) =>
      startProgram(await letIn(first.socket, hosts.dir, name, 'services')),
    create: (name: string) => write(host, name),
    loseQuorum: async (): Promise<void> => {
      await hosts.host(2).powerOff();
      // the program reconnects, whichever server it had, and its streams ask for what they have missed
      const server = first.serverPid();
      expect(server).toBeGreaterThan(0);
      process.kill(server, 'SIGKILL');
    },
    regainQuorum: async (): Promise<void> => {
      await hosts.host(2).boot();
      await second.start();
      await untilManagers(hosts.all);
    },
  };
}

const refusal = { code: 'Unknown', message: noLeaderText };

type Scene = Awaited<ReturnType<typeof start>>;

/** Takes a program through a lost quorum, between the creation of the services `before` and `after`. */
async function expectStreamsToWait(
  { connect, create, loseQuorum, regainQuorum }: Scene,
  others: { ready(): Promise<void>; meanwhile(): Promise<void> },
): Promise<void> {
  const { swarm, untilWarned } = await connect('program');
  await create('before');
  const events = swarm.events({ after: 0, types: ['natswarm.service.created'] });
  expect((await events.next()).value?.data.name).toBe('before');
  const next = events.next();
  const views = swarm.service('before').follow();
  await views.next();
  const watched = views.next().catch((error: unknown) => error);
  await others.ready();

  await loseQuorum();
  await Promise.all([untilWarned(), others.meanwhile()]);
  const actor = createActor(serviceActor, { input: { swarm, name: 'before' } }).start();
  cleanups.push(() => actor.stop());
  await expect(swarm.list('service')).rejects.toMatchObject(refusal);
  expect(await watched).toMatchObject(refusal);
  await expect(swarm.events().next()).rejects.toMatchObject(refusal);

  await regainQuorum();
  await create('after');
  expect((await next).value?.data.name).toBe('after');
  expect(await succeeded(actor)).toMatchObject({ running: 0, desired: 0 });
}

async function startConsumer({ connect }: Scene) {
  const { swarm, untilWarned } = await connect('consumer');
  const handled = new Set<string>();
  const options = { after: 0, types: ['natswarm.service.created'] } as const;
  const consuming = swarm.consume('names', options, ({ data }) => handled.add(data.name));
  return {
    swarm,
    untilWarned,
    untilFirstEvent: () => until(() => handled.has('before'), 5_000, 'the first event'),
    expectBothEvents: async (): Promise<void> => {
      await Promise.race([
        consuming,
        until(() => handled.has('after'), 10_000, 'the second event'),
      ]);
      expect([...handled]).toEqual(['before', 'after']);
    },
  };
}

test('event streams, actors and consumers wait; calls, watches and 30 new streams reject without piling up', async () => {
  const scene = await start();
  const { swarm, untilWarned, untilFirstEvent, expectBothEvents } = await startConsumer(scene);
  await expectStreamsToWait(scene, {
    ready: untilFirstEvent,
    meanwhile: async () => {
      await untilWarned();
      const streams = Array.from({ length: 30 }, () => swarm.events().next());
      await Promise.all(streams.map((stream) => expect(stream).rejects.toMatchObject(refusal)));
    },
  });
  await expectBothEvents();
});

test('a consumer waits while the other manager crashes too', async () => {
  const scene = await start();
  const { survivor, create, loseQuorum, regainQuorum } = scene;
  const { swarm, untilWarned, untilFirstEvent, expectBothEvents } = await startConsumer(scene);
  await create('before');
  await untilFirstEvent();

  await loseQuorum();
  await survivor.kill();
  await survivor.start();
  // Until it can read the log again, the manager may not know a client that is only seconds old. That is no removal.
  await untilWarned(/no leader|no manager accepts/);
  expect(swarm.connection.state.status).not.toBe('refused');

  await regainQuorum();
  await create('after');
  await expectBothEvents();
});
