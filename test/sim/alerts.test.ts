// When alerts are sent, on the simulated clock.

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { attemptsMax, type Delivery } from '../../domain/monitoring/alerts/delivery.ts';
import { subjectOf } from '../../domain/monitoring/alerts/formats.ts';
import { AlertTracker } from '../../domain/monitoring/alerts/tracker.ts';
import { alertingOf } from '../../domain/model/alerting.ts';
import { jobRunOf } from '../../domain/model/mode.ts';
import type { Service } from '../../domain/model/objects.ts';
import { problems } from '../../domain/monitoring/problems/problems.ts';
import { fullTest } from '../support/full-test.ts';
import { sample } from '../support/tier.ts';
import { Scenario } from './combination/scenario.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';
import type { SimHost } from './world/daemon.ts';

const minute = 60_000;
let cluster: Cluster;
let received: string[];
let respond: () => Delivery;
let worker: SimHost;

async function must(name: string, body: object): Promise<void> {
  let outcome: { readonly kind: string } | undefined;
  void cluster.command(name, body).then((one) => (outcome = one));
  await cluster.run(minute, () => outcome !== undefined);
  expect(outcome).not.toHaveProperty('message');
}

const web = (): Service => cluster.audit.store.serviceByName('web') as Service;
const change = (fields: object): Promise<void> =>
  must('service.update', {
    id: web().id,
    version: web().meta.version,
    spec: { ...web().spec, ...fields },
  });

function powerOff(host: SimHost): void {
  host.kill();
  host.engine.powerOff();
}
function powerOn(host: SimHost): void {
  host.engine.up();
  host.start();
}

/** One message arrives within two minutes, and no other in the next five. */
async function expectOne(text: RegExp): Promise<void> {
  await cluster.run(2 * minute, () => received.length > 0);
  expect(received).toEqual([expect.stringMatching(text)]);
  await cluster.run(5 * minute);
  expect(received.splice(0)).toHaveLength(1);
}

async function start(managers: number): Promise<void> {
  [received, respond] = [[], () => ({})];
  const options = {
    ...drawOptions(1),
    nodes: managers + 2,
    managers,
    heartbeatPeriodMs: 5_000,
    clockSkewMs: 0,
    engineCallMs: 20,
  };
  cluster = new Cluster(
    { ...options, busLatencyMs: [1, 5], logDelayMs: [1, 5] },
    {
      checks: [],
      async sendAlert(_, message) {
        received.push(`${subjectOf(message)}. ${message.alerts[0]?.text}`);
        return respond();
      },
    },
  );
  await boot(cluster);
  await cluster.run(10_000);
  worker = cluster.hosts.find(({ isManager }) => !isManager) as SimHost;
  await must('secret.create', {
    spec: { Name: 'url', Data: btoa('https://ntfy.example.org/ops') },
  });
  await must('alert.add', { id: 'ops', secret: 'url' });
  const TaskTemplate = { ContainerSpec: { Image: 'steady:1' } };
  await must('service.create', {
    spec: { Name: 'web', TaskTemplate, Mode: { Replicated: { Replicas: 10 } } },
  });
  await cluster.run(2 * minute);
}

test.each(sample([3, 5], 1))(
  'one of the survivors of %i managers reports the lost quorum',
  async (count) => {
    await start(count);
    const lost = cluster.managers.slice(0, (count + 1) / 2);
    for (const host of lost) host.kill();
    await expectOne(/The swarm has no leader/);
    for (const host of lost) host.start();
    await expectOne(/Resolved: The swarm has no leader/);
    cluster.end();
  },
);

fullTest('a day of hourly backups that stop their service sends nothing', async () => {
  const plain = { canaries: 0, hasCheck: false, hasWindow: false, autoscales: false };
  const scenario = new Scenario(1, {
    ...plain,
    isGlobal: false,
    isRouted: false,
    policy: 'pinned',
  });
  const { world } = scenario;
  await scenario.run(2 * minute);
  const tracker = new AlertTracker();
  for (let hour = 0; hour < 24; hour++) {
    world.send('home.backup', { id: 'data-1', secret: 'restic', method: 'stop' });
    for (const end = world.now + 60 * minute; world.now < end; await scenario.run(4_999)) {
      const found = problems({ view: world.store }, world.now);
      expect(tracker.next(world.store, found, [], world.now, false)).toEqual([]);
    }
  }
  expect(jobRunOf(world.store.serviceByName('data-1-backup') as Service)).toBe(24);
});

describe('three managers', () => {
  beforeEach(() => start(3));
  afterEach(() => cluster.end());

  test('a lost node with 30 tasks that fit nowhere else is one message', async () => {
    const TaskTemplate = {
      ContainerSpec: { Image: 'steady:1' },
      Placement: { Constraints: [`node.id==${worker.id}`] },
    };
    await must('service.create', {
      spec: { Name: 'local', TaskTemplate, Mode: { Replicated: { Replicas: 30 } } },
    });
    await cluster.run(3 * minute);
    powerOff(worker);
    await expectOne(/is down.*As a result, local has 0\/30/);
    powerOn(worker);
    await expectOne(/Resolved: \w+ is down/);
  });

  // Tests on hosts shorten these waits.
  test('an alert waits 60 s, and its resolution 20 s, or until a service has run for 60 s', async () => {
    /** Rounded down to tens, because the leader looks every 5 s. */
    const secondsToMessageAfter = async (act: (host: SimHost) => void): Promise<number> => {
      act(worker);
      const began = cluster.clock.now();
      await cluster.run(2 * minute, () => received.length > 0);
      expect(received.splice(0)).toHaveLength(1);
      return Math.floor((cluster.clock.now() - began) / 10_000) * 10;
    };
    expect(await secondsToMessageAfter(powerOff)).toBe(60);
    expect(await secondsToMessageAfter(powerOn)).toBe(20);

    const Placement = { Constraints: [`node.id==${worker.id}`] };
    await change({ TaskTemplate: { ...web().spec.TaskTemplate, Placement } });
    await cluster.run(5 * minute);
    expect(await secondsToMessageAfter(powerOff)).toBe(60);
    expect(await secondsToMessageAfter(powerOn)).toBe(60);
  });

  test('a leader that is lost between a message and its record repeats only that one', async () => {
    respond = () => {
      const { leader } = cluster;
      respond = () => ({});
      leader?.kill();
      cluster.clock.setTimeout(() => leader?.start(), 3_000);
      return {};
    };
    powerOff(worker);
    await cluster.run(8 * minute);
    expect(received).toEqual(Array(2).fill(expect.stringContaining(`${worker.id} is down`)));
  });

  test.each(sample([20, 55], 1))(
    'a change of the leader %i s into a problem loses no alert',
    async (seconds) => {
      powerOff(worker);
      await cluster.run(seconds * 1_000);
      const leader = cluster.leader as SimHost;
      leader.kill();
      await cluster.run(5_000);
      leader.start();
      await expectOne(/is down/);
    },
  );

  test('a silence holds alerts back until it expires', async () => {
    await must('alert.silence', { seconds: 600 });
    powerOff(worker);
    await cluster.run(9.5 * minute);
    expect(received).toEqual([]);
    await expectOne(/is down/);
  });

  fullTest(
    'a failing target gets bounded attempts, and its news after a test has passed',
    async () => {
      respond = () => ({ error: 'HTTP status 429', retryAfterMs: 2 * minute });
      powerOff(worker);
      await cluster.run(2.9 * minute);
      expect(received).toHaveLength(1);
      expect(alertingOf(cluster.audit.store)?.targets[0]?.failure?.error).toContain('429');
      await cluster.run(240 * minute);
      // its own failure is a second alert
      expect(received).toHaveLength(1 + attemptsMax);
      [received, respond] = [[], () => ({})];
      await must('alert.test', { id: 'ops' });
      await cluster.run(2 * minute);
      expect(received.filter((text) => text.includes('is down'))).toHaveLength(1);
    },
  );
});

describe('hours of deploys, scaling, drains, upgrades and elections', () => {
  beforeAll(() => start(3));
  afterAll(() => cluster.end());

  test.each(sample([5, 10, 6], 1))('sends nothing with %i replicas', async (Replicas) => {
    const end = cluster.clock.now() + 60 * minute;
    const TaskTemplate = { ContainerSpec: { Image: `steady:${Replicas}` } };
    await change({ TaskTemplate, Mode: { Replicated: { Replicas } } });
    await cluster.run(2 * minute);
    for (const Availability of ['drain', 'active']) {
      const { id, spec, meta } = cluster.audit.store.node(worker.id) ?? {};
      await must('node.update', { id, version: meta?.version, spec: { ...spec, Availability } });
      await cluster.run(3 * minute);
    }
    for (const host of cluster.hosts) {
      host.stop();
      await cluster.run(15_000);
      host.start();
      await cluster.run(20_000);
    }
    await cluster.run(end - cluster.clock.now());
    expect(received).toEqual([]);
  });
});
