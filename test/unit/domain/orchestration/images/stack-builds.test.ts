import { expect, test } from '@jest/globals';
import {
  buildReferences,
  contentName,
} from '../../../../../domain/orchestration/images/stack-builds.ts';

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

const own = 'shop-web:f0e1d2c3b4a5';
const record = { name: own, id, origin: 'swarm', at: '2027-01-01T00:00:00Z' } as const;
const now = Date.parse('2027-01-02T00:00:00Z');
const imageOf = (project: string, ...RepoTags: string[]) => ({
  Id: id,
  RepoTags,
  Labels: { 'com.docker.compose.project': project },
});

test('a stack’s build loses Compose’s tag and natswarm’s, but not a user’s', () => {
  const image = imageOf('shop', own, 'shop-web:latest', 'shop-web:keep');
  expect(buildReferences([record], image, 'Shop', now)).toEqual(['shop-web:latest', own]);
  expect(buildReferences([{ ...record, name: '' }], imageOf('shop'), 'shop', now)).toEqual([id]);
});

test.each([
  ['of a stack with a longer name', [record], 'shop-pr1'],
  ['that a user has built', [], 'shop'],
  ['from a registry', [{ ...record, origin: 'registry' as const }], 'shop'],
  ['from after the removal', [{ ...record, at: '2027-01-03T00:00:00Z' }], 'shop'],
])('an image %s is not removed with the stack', (_, records, project) => {
  expect(buildReferences(records, imageOf(project, own, 'shop-web:latest'), 'shop', now)).toEqual(
    [],
  );
});
