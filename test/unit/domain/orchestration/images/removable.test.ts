import { expect, test } from '@jest/globals';
import {
  currentRecord,
  ownReferences,
  referredToBy,
  withRecord,
} from '../../../../../domain/orchestration/images/removable.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { range } from '../../../../support/tier.ts';

const Id = `sha256:${'ab'.repeat(32)}`;
const digest = `sha256:${'c'.repeat(64)}`;

test.each([
  ['natswarm’s tag', 'app:1', ['app:1'], ['app:1']],
  ['natswarm’s tag and a user’s', 'app:1', ['app:1', 'app:mine'], ['app:1']],
  ['only a user’s tag', '', ['app:mine'], []],
  ['no tag', 'app:1', [], [Id]],
  ['a digest among its tags', '', [`app@${digest}`, '<none>:<none>'], [Id]],
])('the removable references of a recorded image with %s', (_, name, RepoTags, removable) => {
  expect(ownReferences([{ name, id: Id }], { Id, RepoTags })).toEqual(removable);
});

test.each([[['app:1']], [[]]])(
  'an image that natswarm did not bring stays: tags %j',
  (RepoTags) => {
    expect(ownReferences([{ name: 'app:1', id: 'other' }], { Id, RepoTags })).toEqual([]);
  },
);

test('a tag that natswarm moves keeps its owner', () => {
  const [old, added] = [
    { name: 'app:1', id: 'old' },
    { name: 'app:1', id: 'new' },
  ];
  expect(withRecord([old], added, 'old')).toEqual([{ name: '', id: 'old' }, added]);
  expect(withRecord([], added, 'old')).toEqual([{ name: '', id: 'new' }]);
  expect(withRecord([], added, 'new')).toEqual([]);
});

test('a record loses a tag that is gone, and ends with its image', () => {
  const record = { name: 'app:1', id: Id };
  expect(currentRecord(record, { Id, RepoTags: ['app:1'] })).toEqual([record]);
  expect(currentRecord(record, { Id, RepoTags: null })).toEqual([{ name: '', id: Id }]);
  expect(currentRecord(record, undefined)).toEqual([]);
});

test('records are bounded', () => {
  const full = range(0, limits.imageRecordsMax).map((n) => ({ name: `a:${n}`, id: `${n}` }));
  const added = { name: 'b:1', id: Id };
  expect(withRecord(full, added, undefined)).toEqual([...full.slice(1), added]);
});

test.each([
  ['app', true],
  ['index.docker.io/library/app:latest', true],
  [`app:7@${digest}`, true],
  [Id, true],
  ['abababababab', true],
  ['app:2', false],
  [`app:latest@sha256:${'d'.repeat(64)}`, false],
])('a service with the image %s uses it: %s', (reference, isUsed) => {
  const image = { Id, RepoTags: ['app:latest'], RepoDigests: [`app@${digest}`] };
  expect(referredToBy([reference])(image)).toBe(isUsed);
});

test('a user’s tag stays, also if it looks like that of a deploy', () => {
  const Id = `sha256:${'ab12'.repeat(16)}`;
  const image = { Id, RepoTags: ['shop-web:1-ab12ab12ab12'] };
  expect(ownReferences([], image)).toEqual([]);
});

test('an unchanged build gets its origin, which a pulled image never loses', () => {
  const built = { name: 'app:1', id: 'same', origin: 'swarm' } as const;
  const pulled = { ...built, origin: 'registry' } as const;
  expect(withRecord([{ name: 'app:1', id: 'same' }], built, 'same')).toEqual([built]);
  expect(withRecord([], built, 'same')).toEqual([{ ...built, name: '' }]);
  expect(withRecord([pulled], built, 'same')).toEqual([pulled]);
});
