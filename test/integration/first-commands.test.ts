// What a script does at once after `docker swarm init`.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { newestLevel } from '../../domain/store/format/levels.ts';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, SLEEP, startEngine } from '../support/engine.ts';

let engine: Engine;
let daemon: Daemon;

beforeAll(async () => {
  engine = await startEngine({ name: 'first-commands' });
  daemon = await startDaemon(engine);
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
});

test('the founder is not taken for an older natswarm before its agent has registered', async () => {
  await daemon.api('POST', '/swarm/init', {
    ListenAddr: '0.0.0.0:2377',
    AdvertiseAddr: '127.0.0.1',
  });
  const [level, created] = await Promise.all([
    daemon.api('GET', '/natswarm/level'),
    daemon.api('POST', '/services/create', {
      TaskTemplate: { ContainerSpec: { Image: SLEEP } },
      EndpointSpec: { Ports: [{ PublishedPort: 5005, TargetPort: 80 }] },
    }),
  ]);
  expect(level.body).toEqual({ Level: newestLevel, CommonLevel: newestLevel });
  expect(created.body).toEqual({ ID: expect.any(String), Warnings: null });
});
