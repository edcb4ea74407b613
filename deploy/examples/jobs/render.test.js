import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestSwarm } from 'natswarm/sdk/testing';
import { render } from './render.js';

await test('each order gets the result of its own job, also when it is repeated', async (t) => {
  const cluster = await TestSwarm.start({ nodes: 1 });
  t.after(() => cluster.close());
  const admin = await cluster.connect({ name: 'admin', allow: ['services'] });
  await admin.request('service.create', {
    spec: {
      Name: 'shop_render',
      Labels: { 'natswarm.job.parameters': 'FILE' },
      Mode: { ReplicatedJob: {} },
      TaskTemplate: { ContainerSpec: { Image: 'render' } },
    },
  });
  const swarm = await cluster.connect({ name: 'runner', allow: ['service.dispatch:shop_render'] });
  const order = async (id) => {
    const { outcome, exitCode, logs } = await render(swarm, { id, file: 'scene' });
    return [outcome, exitCode, ...logs.map(({ text }) => text)];
  };

  const [good, bad] = await Promise.all([
    order(1),
    order(2),
    cluster.completeJob('shop_render', { key: 1, logs: ['24 frames'] }),
    cluster.failJob('shop_render', { key: 2, exitCode: 3, logs: ['no camera'] }),
  ]);

  assert.deepEqual(good, ['succeeded', 0, '24 frames']);
  assert.deepEqual(bad, ['failed', 3, 'no camera']);
  assert.deepEqual(await order(1), good);
});
