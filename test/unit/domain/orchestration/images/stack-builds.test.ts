import { expect, test } from '@jest/globals';
import { contentName } from '../../../../../domain/orchestration/images/stack-builds.ts';

const id = `sha256:f0e1d2c3b4a5${'0'.repeat(52)}`;

test.each([
  ['shop-web', 'shop-web', 'f0e1d2c3b4a5'],
  ['app:latest', 'app', 'f0e1d2c3b4a5'],
  ['app:1.2', 'app', '1.2-f0e1d2c3b4a5'],
  ['localhost:5000/app', 'localhost:5000/app', 'f0e1d2c3b4a5'],
  ['localhost:5000/app:1', 'localhost:5000/app', '1-f0e1d2c3b4a5'],
  [`app:${'1'.repeat(128)}`, 'app', `${'1'.repeat(115)}-f0e1d2c3b4a5`],
])('%s is named after its content', (image, repo, tag) => {
  expect(contentName(image, id)).toEqual({ repo, tag });
});
