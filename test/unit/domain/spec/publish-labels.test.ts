import { expect, test } from '@jest/globals';
import { checkPublishLabels, publishingOf } from '../../../../domain/spec/labels/publish.ts';
import { fault, faultOf } from './helpers.ts';

const usual = { hidesClients: false, prefersLocal: false };

test('labels say how ports are published, and nothing else does', () => {
  expect(publishingOf({ other: 'true' })).toEqual(usual);
  const labels = {
    'natswarm.publish.snat': 'true',
    'natswarm.publish.prefer-local': 'true',
    'natswarm.publish.bind': 'eth0',
  };
  expect(() => checkPublishLabels(labels)).not.toThrow();
  expect(publishingOf(labels)).toEqual({ hidesClients: true, prefersLocal: true, bind: 'eth0' });
});

test.each(['10.0.0.1', 'eth0', 'bond0.100', 'br-lan'])('ports can be bound to %s', (bind) => {
  const labels = { 'natswarm.publish.bind': bind };
  expect(() => checkPublishLabels(labels)).not.toThrow();
  expect(publishingOf(labels)).toEqual({ ...usual, bind });
});

test.each(['', '10.0.0', '10.0.0.256', 'a b', 'x'.repeat(16), '::1'])(
  'not to "%s", which a state of before may have all the same',
  (bind) => {
    const labels = { 'natswarm.publish.bind': bind };
    expect(faultOf(() => checkPublishLabels(labels))).toEqual(
      fault('InvalidArgument', 'natswarm.publish.bind'),
    );
    expect(publishingOf(labels)).toEqual(usual);
  },
);
