import { expect, test } from '@jest/globals';
import { drain } from '../../../../actors/agent/drain.ts';
import type { Bus } from '../../../../bus/ports.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { settle } from '../../../support/settle.ts';

const request = {
  peer: '10.0.0.2:40000',
  port: 80,
  isUpgraded: false,
  sentBytes: 0,
  receivedBytes: 300,
  queuedBytes: 0,
  sentAgoMs: 0,
  receivedAgoMs: 0,
};

test.each([
  [2, 10],
  [Infinity, 30],
])(
  'if the connections cannot be listed for %d s, a drain with a request of 10 s takes %d s',
  async (failingS, expectedS) => {
    const clock = new VirtualClock();
    const start = clock.now();
    const second = (): number => (clock.now() - start) / 1_000;
    const bus = {
      request: async () => ({ ok: true, isDropped: true, proxies: [], limitMs: 30_000 }),
    };
    const routed = {
      async connections() {
        if (second() < failingS) throw new Error('the engine does not respond');
        return second() < 10 ? [request] : [];
      },
      close: () => Promise.reject(new Error('not supported')),
    };
    const ports = {
      nodeId: 'n1',
      clock,
      random: () => 0,
      log: () => undefined,
      bus: bus as unknown as Bus,
    };
    const end = new AbortController();
    void drain(ports, { id: 't1' } as Task, routed, true, end.signal).then(() => end.abort());
    for (await settle(); !end.signal.aborted && second() < 60; await settle()) clock.advance(1_000);
    expect(second()).toBe(expectedS);
  },
);
