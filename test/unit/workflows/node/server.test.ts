import { expect, test } from '@jest/globals';
import { outputOf } from '../../../../workflows/node/server.ts';

test.each([
  [1, /failed: Unpacking rsync$/],
  [137, /^(?!.*Unpacking).*was killed/],
])('an installer that ends with %i is reported as %s', (code, text) => {
  const outcome = { code, stdout: '==> installing\nUnpacking rsync\n', stderr: '' };
  expect(() => outputOf(outcome, 'the installation')).toThrow(text);
});
