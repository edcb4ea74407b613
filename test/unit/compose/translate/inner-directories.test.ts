import { expect, test } from '@jest/globals';
import { withDirectoriesListed } from '../../../../compose/translate/directories.ts';

test.each([
  ['/here/data', './data/media', '/here/data/media,/here/data'],
  ['/there/data', './data/media=none', '/there/data/media=none,/there/data'],
  ['/there/data', '/there/data/media', '/there/data/media,/there/data'],
])('with ./data at %s on the node, the label %s becomes %s', (source, given, listed) => {
  const volumes = [{ type: 'bind', source, target: '/data', 'x-project-path': 'data' }];
  const app = { volumes, deploy: { labels: { 'natswarm.directories': given } } };
  expect(withDirectoriesListed({ app }, '/here')['app']?.deploy?.labels).toEqual({
    'natswarm.directories': listed,
  });
});
