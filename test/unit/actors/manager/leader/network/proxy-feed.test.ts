import { expect, test } from '@jest/globals';
import { ProxyFeed } from '../../../../../../actors/manager/leader/network/proxy-feed.ts';
import { subjects } from '../../../../../../bus/subjects.ts';
import { systemClock } from '../../../../../../lib/clock.ts';
import { Registry } from '../../../../../../supervisors/registry.ts';
import { MemoryHub } from '../../../../../support/memory-bus.ts';
import { publish, withProxy } from '../../../../domain/proxy/world.ts';

test('only a node that runs the proxy gets keys, and none gets the account’s key', async () => {
  const world = withProxy();
  publish(world, 'web', { host: 'a.example' });
  world.run(1_000);
  const certificate = {
    source: '',
    chainPem: 'chain',
    keyPem: 'site key',
    notBefore: 0,
    notAfter: 1,
  };
  world.apply([
    {
      op: 'patch',
      kind: 'proxy',
      id: 'proxy',
      fields: { account: { keyPem: 'account key', thumbprint: 'print' } },
    },
    { op: 'put', kind: 'domain', object: { id: 'a.example', certificate } },
  ]);
  const [hub, end] = [new MemoryHub(systemClock), new AbortController()];
  const running = new ProxyFeed({
    bus: hub.connect(),
    clock: systemClock,
    committer: { propose: () => Promise.reject(new Error('unused')), now: () => 0 },
    mayServe: () => true,
    registry: new Registry(),
    replica: { store: world.store, watch: () => () => undefined },
    report: () => undefined,
    diskSpace: () => 'enough',
    term: { generation: 1, epoch: 1 },
  }).run(end.signal);
  const ask = (
    node: string,
    body: unknown = { feed: 'of another leader', version: 99 },
    ms = 5_000,
  ) => hub.connect().request(subjects.agent(node, 'sites'), body, ms);
  const refusal = { ok: false, error: expect.objectContaining({ code: 'NotFound' }) };

  for (const body of [null, { feed: 1 }, { feed: '', version: -1 }])
    await expect(ask('n1', body, 1)).rejects.toBeInstanceOf(Error);
  expect(JSON.stringify(await ask('n1')).match(/\w+ key/g)).toEqual(['site key']);
  expect([await ask('n2'), await ask('stranger')]).toEqual([refusal, refusal]);
  world.node('n1', { spec: { Availability: 'drain' } });
  world.run(1_000);
  expect(await ask('n1')).toEqual(refusal);
  end.abort();
  await running;
});
