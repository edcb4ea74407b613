import { expect, test } from '@jest/globals';
import { renderImages } from '../../../../cmd/commands/image.ts';
import { pushLine } from '../../../../workflows/push-image.ts';

const image = (Name: string, digit: string) => ({
  Name,
  ID: `sha256:${digit.repeat(64)}`,
  Size: 12_345_678,
  Created: 0,
});
const nodes = [
  { NodeID: 'n2', Hostname: 'two', Images: [image('app:1', 'a'), image('web:2', 'b')], More: 4 },
  {
    NodeID: 'n1',
    Hostname: 'one',
    Images: [image('app:1', 'a'), image('application:1', 'c')],
    More: 0,
  },
  { NodeID: 'n3', Hostname: 'three', Images: [], More: 0, Error: 'the node does not answer' },
];

test('a row for each image has the nodes that have it', () => {
  expect(renderImages(nodes, 'app')).toBe(
    [
      'IMAGE  ID            SIZE     NODES',
      'app:1  aaaaaaaaaaaa  12.3 MB  one, two',
      'two: and 4 more',
      'three: the node does not answer',
    ].join('\n'),
  );
  expect(renderImages(nodes).split('\n')).toHaveLength(6);
});

test.each([
  [{ State: 'fetching' as const, Percent: 40, From: ['one', 'two'] }, 'h: 40 % from one, two'],
  [{ State: 'fetching' as const, Percent: 0, From: [] }, 'h: 0 %'],
  [{ State: 'here' as const, Percent: 100, From: [] }, 'h: has it'],
  [{ State: 'failed' as const, Percent: 3, From: [], Error: 'no room' }, 'h: no room'],
])('%j is shown as "%s"', (push, line) => {
  expect(pushLine({ NodeID: 'n', Hostname: 'h', ...push })).toBe(line);
});
