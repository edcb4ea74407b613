import { expect, test } from '@jest/globals';
import { unwritable } from '../../../storage/volumes/restic-output.ts';

test.each([
  ['507.31ms', 'connection reset by peer', false],
  ['403.5ms', 'unexpected HTTP response (503): 503 Service Unavailable', false],
  ['507ms', 'EOF', false],
  ['1.2s', 'Post "http://10.0.0.1:507/app-403/data/ab": EOF', false],
  ['1.2s', 'wrote 507 bytes instead of the expected 4096 bytes', false],
  ['507.31ms', 'unexpected HTTP response (403): 403 Forbidden', true],
  ['1.2s', 'unexpected HTTP response (507)', true],
  ['1.2s', 'b2_upload_file: 403: not allowed', true],
  ['1.2s', 'status 507', true],
  ['1.2s', 'write: no space left on device', true],
])('a write that is retried after %s because of %j ends the backup: %s', (pause, error, ends) => {
  const line = `Save(<data/0a1b2c3d4e>) returned error, retrying after ${pause}: ${error}\n`;
  expect(unwritable.test(line)).toBe(ends);
});
