import { expect, test } from '@jest/globals';
import { provedKeys } from '../../../../../../actors/node/membership/certificate/proved-keys.ts';
import { settle } from '../../../../../support/settle.ts';

test('a key that cannot be read, or is not taken, is noted with the next connection', async () => {
  const commands: unknown[] = [];
  const fails = { command: true };
  const view = () => ({ node: () => ({ id: 'n1', role: 'worker' }) }) as never;
  const note = provedKeys({
    view,
    command: (_name, body) => {
      commands.push(body);
      return fails.command
        ? Promise.reject(new Error('no leader'))
        : Promise.resolve({ result: undefined, index: 1 });
    },
  });
  const broken = (): string => {
    throw new Error('not a certificate');
  };
  for (const key of [broken, () => 'k1', () => 'k1']) {
    note('n1', key);
    await settle();
  }
  expect(commands).toEqual([1, 2].map(() => ({ nodeId: 'n1', key: 'k1', isSeen: true })));
});
