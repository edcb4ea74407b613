import { expect, test } from '@jest/globals';
import { ImageOrigins } from '../../../../../domain/orchestration/images/origins.ts';
import type { ImageRecord } from '../../../../../domain/orchestration/images/removable.ts';

const id = `sha256:f0e1d2c3b4a5${'0'.repeat(52)}`;

test.each<[string, Omit<ImageRecord, 'id'>, boolean]>([
  ['a build of a deploy', { name: 'app:1', origin: 'swarm' }, true],
  ['a build of a deploy before 0.6', { name: 'app:1-f0e1d2c3b4a5' }, true],
  ['a pulled image with such a tag', { name: 'app:f0e1d2c3b4a5', origin: 'registry' }, false],
  ['an image whose tag is another ID', { name: 'app:0123456789ab' }, false],
  ['an image whose tag was removed', { name: '' }, false],
])('%s may be sent to other nodes: %j, %s', (_, record, isOfSwarm) => {
  expect(new ImageOrigins([{ ...record, id }]).isOfSwarm(id)).toBe(isOfSwarm);
});
