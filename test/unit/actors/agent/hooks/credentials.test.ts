// The node's hook, its files and the leader's signing, over an in-memory bus.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { CredentialsHook } from '../../../../../actors/agent/hooks/credentials.ts';
import type { ContainerHost } from '../../../../../actors/agent/ports/hooks.ts';
import { NodeMessages } from '../../../../../actors/manager/leader/dispatch/node-messages.ts';
import { NodeRecords } from '../../../../../actors/manager/leader/dispatch/node-records.ts';
import {
  signingRates,
  TaskCertificates,
} from '../../../../../actors/manager/leader/dispatch/task-certificates.ts';
import { subjects } from '../../../../../bus/subjects.ts';
import { certificateTools } from '../../../../../daemon/manager/certificate-tools.ts';
import { taskCredentials } from '../../../../../daemon/task-credentials.ts';
import { type Membership, membershipOf } from '../../../../../domain/managers/ca/membership.ts';
import { Fault } from '../../../../../domain/common/errors.ts';
import type { Cluster, Node, Task } from '../../../../../domain/model/objects.ts';
import { clientLabel } from '../../../../../domain/spec/labels/client.ts';
import { patchOf } from '../../../../../domain/store/changes.ts';
import {
  caTools,
  createRequest,
  generateKeys,
  verifyNodeCertificate,
} from '../../../../../pki/mod.ts';
import { Registry } from '../../../../../supervisors/registry.ts';
import { MemoryHub } from '../../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { pauseOn, settleOn } from '../../../../support/virtual-time.ts';
import { clusterOf } from '../../../domain/orchestration/planners/world.ts';

const folder = mkdtempSync(join(tmpdir(), 'natswarm-credentials-'));
afterAll(() => rmSync(folder, { recursive: true }));

const hourMs = 3_600_000;
const unused = (): never => {
  throw new Error('not used');
};

/** A task with the label and one without on n1, and the idle node n2. Certificates last an hour. */
function build() {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const wallNow = (): number => 1_800_000_000_000 + clock.now();
  const world = clusterOf(1);
  const { id: clusterId, spec, rootCa } = world.store.cluster() as Cluster;
  const newRoot = (): void =>
    world.apply([
      patchOf('cluster', clusterId, {
        rootCa: { ...rootCa, ...caTools(wallNow).newRoot() },
        spec: { ...spec, CAConfig: { ...spec.CAConfig, NodeCertExpiry: hourMs * 1e6 } },
      }),
    ]);
  newRoot();
  world.create('tickets', { Labels: { [clientLabel]: 'read' } });
  world.create('web');
  world.settle();
  world.addNode('n2');
  const [task, plain] = [...world.tasks('tickets'), ...world.tasks('web')] as [Task, Task];
  const tools = certificateTools({ now: wallNow, connect: unused, onCaFailure: unused });
  const ca = { isDown: false, signed: 0 };
  const leader = {
    nodeId: 'm',
    bus: hub.connect(),
    registry: new Registry(),
    clock,
    replica: { store: world.store, watch: unused },
    committer: { propose: unused, now: wallNow },
    mayServe: () => true,
    diskSpace: unused,
    onHello: unused,
    report: () => undefined,
    signClient: async (cluster: Cluster, name: string, request: string) => {
      if (ca.isDown) throw new Fault('Unavailable', 'no external CA signed the request');
      ca.signed += 1;
      return tools.sign(cluster, name, 'client', tools.request(request));
    },
  };
  // oxlint-disable-next-line no-new -- it subscribes by itself
  new NodeMessages(leader, new NodeRecords(leader), unused);
  const bus = hub.connect();
  const dir = mkdtempSync(join(folder, 'run-'));
  const notes: string[] = [];
  const note = (_: string, text: string): void => void notes.push(text);
  const ports = { nodeId: 'n1', bus, clock, wallNow, note, random: () => 0, log: () => undefined };
  const store = taskCredentials((id) => join(dir, id));
  const newHook = (): CredentialsHook => new CredentialsHook(ports, store);
  const hook = newHook();
  const read = (name: string): string => readFileSync(join(dir, task.id, 'client', name), 'utf8');
  return {
    world,
    task,
    plain,
    ca,
    notes,
    hook,
    newHook,
    newRoot,
    read,
    leader,
    prepare: (of: Task) =>
      settleOn(clock, hook.prepare(of, {} as ContainerHost, new AbortController().signal)),
    notify: () => hook.setMembership(membershipOf(world.store) as Membership),
    wait: (ms: number) => settleOn(clock, pauseOn(clock, ms)),
    verified: () => {
      const roots = world.store.cluster()?.rootCa.certPem ?? '';
      expect(read('ca.pem')).toBe(roots);
      return verifyNodeCertificate(read('cert.pem'), roots, clusterId, wallNow());
    },
    ask: (node: string, body: object) =>
      settleOn(clock, bus.request(subjects.agent(node, 'dependency'), body, 1_000)),
    clock,
  };
}

test('only a task with the label gets a client certificate in its own name', async () => {
  const { prepare, task, plain, read, verified } = build();
  expect(await prepare(plain)).toEqual({});
  expect(await prepare(task)).toMatchObject({
    files: [{ target: '/run/natswarm-client' }],
    env: ['NATSWARM_CLIENT=/run/natswarm-client'],
  });
  expect(verified()).toMatchObject({ ok: true, role: 'client', nodeId: task.id });
  expect(JSON.parse(read('client.json'))).toEqual({ id: task.id, servers: [], renewedBy: 'node' });
});

test('a task shows why it waits for its certificate', async () => {
  const { prepare, task, ca, notes, clock } = build();
  ca.isDown = true;
  clock.setTimeout(() => (ca.isDown = false), 500);
  await prepare(task);
  expect(notes).toEqual(['waiting for bus credentials: no external CA signed the request']);
});

test('the certificate is renewed with the same key before it expires, until the task ends', async () => {
  const { prepare, task, read, verified, wait, ca, world } = build();
  await prepare(task);
  const key = read('key.pem');
  await wait(1.2 * hourMs);
  expect(verified().ok).toBe(true);
  expect([read('key.pem'), ca.signed]).toEqual([key, 3]);
  world.report(task, 'failed');
  await wait(hourMs);
  expect(ca.signed).toBe(3);
});

test('new roots and new managers reach the files at once, and repeated notices renew nothing', async () => {
  const { prepare, task, read, verified, wait, ca, world, newRoot, notify } = build();
  notify();
  await prepare(task);
  newRoot();
  notify();
  await wait(100);
  expect(verified().ok).toBe(true);
  const manager = { bus: '10.0.0.2:7946' } as Required<Node>['manager'];
  world.apply([patchOf('node', 'n2', { role: 'manager', manager })]);
  for (let i = 0; i < 3; i++) {
    notify();
    await wait(100);
  }
  expect(JSON.parse(read('client.json'))).toMatchObject({ servers: ['10.0.0.2:7946'] });
  expect(ca.signed).toBe(3);
});

test('a restarted agent renews the credentials once, and stops when the container is removed', async () => {
  const { prepare, task, verified, wait, ca, hook, newHook, newRoot } = build();
  await prepare(task);
  hook.close();
  newRoot();
  const next = newHook();
  await next.assigned(task);
  await next.assigned(task);
  await wait(100);
  expect(verified().ok).toBe(true);
  expect(ca.signed).toBe(2);
  // once more after an outage that has outlasted its grace period
  for (const _ of [1, 2]) {
    await next.assigned({ ...task, strandedAt: 1 });
    await wait(100);
  }
  await next.removed(task.id);
  await wait(hourMs);
  expect(ca.signed).toBe(3);
});

const request = createRequest(generateKeys().privateKey);
const askFor = ({ id }: Task) => ({ taskId: id, kind: 'client', id, request });
const refusal = (code: string) => ({ ok: false, error: { code } });

test('the leader signs only for a live task of the node that has the label', async () => {
  const { ask, task, plain, world } = build();
  expect(await ask('n2', askFor(task))).toMatchObject(refusal('NotFound'));
  expect(await ask('n1', { ...askFor(plain), id: task.id })).toMatchObject(refusal('NotFound'));
  for (const bad of [undefined, 5, 'text', 'x'.repeat(20_000)])
    expect(await ask('n1', { ...askFor(task), request: bad })).toMatchObject(
      refusal('InvalidArgument'),
    );
  world.lose('n1');
  world.run(12_000);
  expect(await ask('n1', askFor(task))).toMatchObject(refusal('NotFound'));
  world.back('n1');
  expect(await ask('n1', askFor(task))).toMatchObject({ ok: true });
  world.report(task, 'shutdown');
  expect(await ask('n1', askFor(task))).toMatchObject(refusal('NotFound'));
});

test('the leader limits a node’s signing rate', async () => {
  const { ask, task, ca, clock } = build();
  const { burst, perS } = signingRates.node;
  const since = clock.now();
  for (let i = 0; i < 2 * burst; i++) await ask('n1', askFor(task));
  expect(ca.signed).toBeGreaterThanOrEqual(burst);
  expect(ca.signed).toBeLessThanOrEqual(burst + (perS * (clock.now() - since)) / 1_000);
  expect(ca.signed).toBeLessThan(2 * burst);
});

test('the leader limits the signing rate of all nodes together', async () => {
  const { leader, task } = build();
  const certificates = new TaskCertificates({ ...leader, signClient: async () => 'certificate' });
  const { burst } = signingRates.all;
  const results = await Promise.allSettled(
    Array.from({ length: 2 * burst }, (_, i) => certificates.sign(`n${i}`, task.id, request)),
  );
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(burst);
});
