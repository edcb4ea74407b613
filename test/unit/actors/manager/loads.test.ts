import { expect, test } from '@jest/globals';
import { watchLoads } from '../../../../actors/manager/loads.ts';
import type { Bus, BusMessage, SubscribeOptions } from '../../../../bus/ports.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';

const load = { cpu: 0.5, memory: 0, disk: 1 };

test('what is no load, and what comes too often, is not heard', () => {
  const clock = new VirtualClock();
  const heard: unknown[] = [];
  let say: (node: string, body: unknown) => void = () => undefined;
  const bus = {
    subscribe: (_: string, handler: (message: BusMessage) => void, options: SubscribeOptions) => {
      say = (node, body) => {
        const subject = `natswarm.v1.agent.${node}.load`;
        if (options.admits?.(subject, 100) === 'accept') handler({ subject, body });
      };
      return () => heard.push('ended');
    },
  } as unknown as Bus;
  const end = watchLoads({ bus, clock }, (...said) => heard.push(said));
  say('a', load);
  say('a', load);
  say('b', load);
  for (const body of [
    null,
    'x',
    {},
    { ...load, cpu: 2 },
    { ...load, disk: '1' },
    { ...load, cpu: Number.NaN },
  ]) {
    clock.advance(1_000);
    say('a', body);
  }
  end();
  expect(heard).toEqual([['a', load], ['b', load], 'ended']);
});
