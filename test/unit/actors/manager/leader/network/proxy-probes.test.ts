import { expect, test } from '@jest/globals';
import { ProxyProbes } from '../../../../../../actors/manager/leader/network/proxy-probes.ts';
import { relayRequestFrom } from '../../../../../../bus/proxy-bodies.ts';
import type { Task } from '../../../../../../domain/model/objects.ts';
import { proxyAddressOf } from '../../../../../../domain/proxy/listeners.ts';
import { proxyServiceOf } from '../../../../../../domain/store/lookups.ts';
import { replicas } from '../../../../domain/orchestration/planners/world.ts';
import { listen, publish, serve, withProxy } from '../../../../domain/proxy/world.ts';

function leaderWith(...replies: readonly object[]) {
  const world = withProxy();
  if (replies.length > 1) world.send('proxy.enable', { constraints: ['node.id!=none'] });
  publish(world, 'web', { host: 'a.example', port: '80' }, replicas(1));
  world.run(1_000);
  serve(world, proxyServiceOf(world.store)?.id ?? '');
  const task = world.tasks('web')[0] as Task;
  listen(world, task, { open: [22, 80] });
  const sent: unknown[] = [];
  const probes = new ProxyProbes({
    async request(_, body) {
      return replies[(sent.push(body) - 1) % replies.length];
    },
  });
  const relay = (port = 80, nodeId = task.nodeId) =>
    probes.relay(world.store, nodeId, { taskId: task.id, port, isMalformed: false });
  return { world, task, sent, relay };
}

test.each([true, false])(
  'the node learns what the proxy has observed: silent %s',
  async (isSilent) => {
    const { task, sent, relay } = leaderWith({ ok: true, status: 0, isSilent, isClosed: isSilent });
    expect(await relay()).toEqual({ isSilent, isClosed: isSilent });
    expect(sent).toMatchObject([
      { url: `http://${proxyAddressOf(task)}:80/`, route: { host: 'a.example' } },
    ]);
  },
);

test('the node is told to ask again while the proxy is starting', async () => {
  const { world, relay } = leaderWith({ ok: true, status: 0 });
  world.send('proxy.disable', {});
  world.send('proxy.enable', {});
  world.run(1_000);
  await expect(relay()).rejects.toMatchObject({ code: 'Unavailable' });
});

test.each(['Internal', 'ResourceExhausted'])(
  'a refusal of the proxy’s node with %s says nothing about the task, and the next proxy is asked',
  async (code) => {
    const refusal = { ok: false, error: { code, message: 'no' } };
    await expect(leaderWith(refusal).relay()).rejects.toMatchObject({ code: 'Unavailable' });
    const { relay } = leaderWith(refusal, { ok: true, status: 0, isSilent: true });
    expect(await relay()).toEqual({ isSilent: true, isClosed: false });
  },
);

test('a node cannot aim the proxy at another node’s task, or at a port without a route', async () => {
  const { sent, relay } = leaderWith({ ok: true, status: 0 });
  await expect(relay(22)).rejects.toMatchObject({ code: 'NotFound' });
  await expect(relay(80, 'other')).rejects.toMatchObject({ code: 'NotFound' });
  expect(relayRequestFrom({ taskId: 't', port: '80/x', isMalformed: false })).toBeUndefined();
  expect(sent).toEqual([]);
});

test('a flood of requests sends three probes at a time', async () => {
  const { sent, relay } = leaderWith({ ok: true, status: 0 });
  await Promise.allSettled(Array.from({ length: 100 }, () => relay()));
  expect(sent).toHaveLength(3);
  await relay();
  expect(sent).toHaveLength(4);
});
