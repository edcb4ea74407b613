import { expect, test } from '@jest/globals';
import { canaryOf } from '../../../../domain/spec/labels/canary.ts';
import { body, faultOf, serviceSpecFrom } from './helpers.ts';

const count = 'natswarm.update.canary';
const wait = 'natswarm.update.canary.wait';
const refusal = (Labels: Record<string, string>, more: object = {}): string =>
  faultOf(() => serviceSpecFrom(body({}, {}, { Labels, ...more })));

test.each([
  ['2', [1, 2, 2]],
  ['10%', [1, 1, 10]],
  ['99 %', [1, 3, 99]],
])('%s of 2, 4 and 100 tasks', (text, counts) => {
  expect([2, 4, 100].map((total) => canaryOf({ [count]: text })?.countOf(total))).toEqual(counts);
});

test.each(['0', '100%', '-1', 'some', '1.5', ''])('%j is refused', (text) => {
  expect(refusal({ [count]: text })).toContain(`label ${count} must be a number of tasks`);
});

test('the time needs canaries, and both need a service that is updated step by step', () => {
  expect(refusal({ [wait]: '5m' })).toContain(`label ${wait} needs the label ${count}`);
  expect(refusal({ [count]: '1', [wait]: '25h' })).toContain('must be a duration up to 24h');
  expect(refusal({ [count]: '1' }, { Mode: { ReplicatedJob: {} } })).toContain(
    'is not supported for jobs',
  );
});
