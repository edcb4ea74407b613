import { expect, test } from '@jest/globals';
import { ClientLink } from '../../sdk/link.ts';
import { fullTest } from '../support/full-test.ts';
import { isFull, seedsToRun } from '../support/tier.ts';
import { ConsumerScenario } from './consumers/scenario.ts';
import { replaceMethods } from './planted.ts';

test.each(seedsToRun(isFull ? [1, 6, 11, 16] : [6, 16]))(
  'a consumer handles every failure in order while its copies and the leaders fail, seed %i',
  async (seed) => {
    const scenario = new ConsumerScenario(seed);
    await scenario.run();
    expect(scenario.history.failures.length).toBeGreaterThan(30);
    expect(scenario.history.faults.length).toBeGreaterThan(4);
  },
);

fullTest('without faults, no event is handled twice', async () => {
  const scenario = new ConsumerScenario(1, []);
  expect(await scenario.run()).toBe(0);
  expect(scenario.history.failures.length).toBeGreaterThan(30);
});

fullTest(
  'the check finds the loss if events are acknowledged before they are handled',
  async () => {
    const request = Reflect.get(ClientLink.prototype, 'request');
    const restore = replaceMethods(ClientLink.prototype, {
      async request(this: ClientLink, operation, body, timeoutMs) {
        const answer = await request.call(this, operation, body, timeoutMs);
        const { events } = answer.result as {
          readonly events?: readonly { readonly id: string }[];
        };
        const { id, holder } = body as { readonly id: string; readonly holder: string };
        const event = events?.at(-1)?.id;
        if (event !== undefined) await request.call(this, 'consumer.ack', { id, holder, event });
        return answer;
      },
    });
    try {
      await expect(new ConsumerScenario(1, ['kill']).run()).rejects.toThrow(/was never handled/);
    } finally {
      restore();
    }
  },
);
