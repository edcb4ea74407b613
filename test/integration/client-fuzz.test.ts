// A program that is let in and sends whatever it likes, on every subject that it may write to: the manager answers or refuses, and
// others notice nothing.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { described } from '../../api/clients/operations.ts';
import { subjects } from '../../bus/subjects.ts';
import { Swarm } from '../../sdk/mod.ts';
import { Random } from '../sim/world/random.ts';
import { Nonsense } from '../soak/nonsense.ts';
import { connectPlain, letIn } from '../support/bus-clients.ts';
import { cpuSeconds, type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, startEngine } from '../support/engine.ts';

const messages = 10_000;
/** Sent before the server has confirmed them. */
const inFlight = 100;
const seed = 16;

let dir: string;
let engine: Engine;
let daemon: Daemon;
let other: Swarm;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-fuzz-'));
  engine = await startEngine({ name: 'client-fuzz' });
  daemon = await startDaemon(engine, { netns: '' });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
  other = await Swarm.connect(await letIn(daemon.socket, dir, 'other', 'services'));
});
afterAll(async () => {
  await other?.close();
  await daemon?.stop();
  await engine?.stop();
  await rm(dir, { recursive: true, force: true });
});

test(`${messages} messages without sense do a manager no harm`, async () => {
  const random = new Random(seed, 'program');
  const nonsense = new Nonsense(random);
  const { id, bus } = await connectPlain(
    await letIn(daemon.socket, dir, 'fuzz', 'read', 'service:fuzz'),
  );
  const valid = {
    id: 'fuzz',
    version: 1,
    replicas: 0,
    after: 0,
    patch: { Labels: { a: 'b' } },
    filters: { name: ['x'] },
    spec: {
      Name: 'fuzz',
      Mode: { Replicated: { Replicas: 0 } },
      TaskTemplate: { ContainerSpec: { Image: 'none', Env: ['A=1'], Mounts: [{ Type: 'tmpfs' }] } },
    },
  };
  const targets = [
    ...[...described.keys(), 'no.such', 'service'].map((name) => subjects.client(id, name)),
    '$SRV.PING',
    '$SRV.INFO.natswarm',
    '$SRV.STATS.x.y.z',
  ];
  let answers = 0;
  const inbox = `_INBOX_${id}.fuzz`;
  bus.subscribe(inbox, {
    callback: () => {
      answers += 1;
    },
  });
  const { pid } = daemon;
  const server = daemon.serverPid();
  const before = { daemon: cpuSeconds([pid]), server: cpuSeconds([server]) };
  for (let sent = 0; sent < messages; sent += 1) {
    const body = nonsense.body(valid);
    // the library itself sends nothing that is larger than the server takes
    if (body.length < (bus.info?.max_payload ?? 0))
      bus.publish(random.pick(targets), body, { reply: inbox });
    if (sent % inFlight !== 0) continue;
    await bus.flush();
    await other.list('service');
  }
  // CPU time depends on the machine, so the measure is the server, which carried the same bytes: the daemon takes about twice as much
  const cost = (cpuSeconds([pid]) - before.daemon) / (cpuSeconds([server]) - before.server);
  await bus.close();
  expect(answers).toBeGreaterThan(1_000);
  expect([daemon.pid, daemon.serverPid()]).toEqual([pid, server]);
  const { items } = await other.list('service');
  const names = items.map(({ Spec }) => (Spec as { readonly Name: string }).Name);
  expect(names.filter((name) => name !== 'fuzz')).toEqual([]);
  expect(cost).toBeLessThan(4);
});
