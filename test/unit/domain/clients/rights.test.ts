import { expect, test } from '@jest/globals';
import {
  heardBy,
  isRight,
  rightMeant,
  type Question,
  requireRight,
  rootRightsIn,
} from '../../../../domain/clients/rights.ts';
import type { Client } from '../../../../domain/model/client.ts';
import { fault, faultOf } from '../spec/helpers.ts';

const client = (...Allow: readonly string[]): Client => ({
  id: 'c',
  spec: { Name: 'it', Labels: {}, Allow },
  meta: { version: 1, createdAt: 0, updatedAt: 0 },
});

const inStack = (Name: string, stack: string) => ({
  Name,
  Labels: { 'com.docker.stack.namespace': stack },
});
const services = [
  undefined,
  { Name: 'web', Labels: {} },
  { Name: 'WEB', Labels: {} },
  { Name: 'web2', Labels: {} },
  { Name: 'shop', Labels: {} },
  { Name: '', Labels: {} },
  inStack('shop_db', 'shop'),
  inStack('shop2_db', 'shop2'),
  inStack('x', 'shop.web'),
  inStack('x', ''),
];
const questions: readonly Question[] = (
  ['service', 'task', 'node', 'secret', 'config'] as const
).flatMap((noun) =>
  [false, true].flatMap((isChange) =>
    services.map(
      (service): Question => ({
        operation: `${noun}.${isChange ? 'scale' : 'get'}`,
        noun,
        isChange,
        ...(service && { service }),
      }),
    ),
  ),
);

/** What each right is for, in other words than the code's. */
const allowed: Readonly<Record<string, (question: Question) => boolean>> = {
  none: () => false,
  admin: () => true,
  read: ({ noun, isChange }) => !isChange && /^(service|task|node)$/.test(noun),
  services: ({ noun, isChange }) => noun === 'service' || (!isChange && /^(task|node)$/.test(noun)),
  'service:web': ({ noun, service }) => noun === 'service' && service?.Name === 'web',
  'stack:shop': ({ noun, service }) => noun === 'service' && service?.Name === 'shop_db',
  'service.scale': ({ noun, isChange }) => noun === 'service' && isChange,
  'service.scale:web': ({ noun, isChange, service }) =>
    noun === 'service' && isChange && service?.Name === 'web',
  'events:task': () => false,
};

test.each(Object.entries(allowed))(
  'right %s: whatever is asked, it gives what it says and no more',
  (right, may) => {
    for (const question of questions) {
      const told = faultOf(() =>
        requireRight(client(...(right === 'none' ? [] : [right])), question),
      );
      const wanted = may(question) ? 'no fault' : fault('PermissionDenied', 'client it');
      expect([question, told]).toEqual([question, wanted]);
    }
  },
);

test('rights are words of a known form', () => {
  for (const word of [
    'read',
    'admin',
    'service:a-b_c',
    'stack:shop',
    'service.scale',
    'service.scale:web',
    'secret.create',
    'events:task',
  ])
    expect([word, isRight(word)]).toEqual([word, true]);
  for (const word of [
    '',
    'root',
    'service:',
    'service:*',
    'service:a.b',
    'stack:a b',
    'service:>',
    'Admin',
    'service.scal',
    'service.scal:web',
    'secret.create:key',
    'events',
    'events:',
    'events:actor',
  ])
    expect([word, isRight(word)]).toEqual([word, false]);
});

test('who has a right hears of what it is for', () => {
  const all = { kind: '*', stack: '*', name: '*' };
  expect(heardBy(client('read', 'events:task'))).toEqual([all]);
  expect(heardBy(client('service:web', 'stack:shop', 'events:node'))).toEqual([
    { ...all, name: 'web' },
    { ...all, stack: 'shop' },
    { ...all, kind: 'node' },
  ]);
  expect(heardBy(client('service.scale:web'))).toEqual([]);
});

test('a word that is no right is told with the one that was probably meant', () => {
  expect(rightMeant('events:tsk')).toBe('; did you mean events:task?');
  expect(rightMeant('everything-that-there-is')).toBe('');
});

test('every right that can write a service spec counts as root, with or without a name', () => {
  const root =
    'admin services service:web stack:shop service.create service.update:web service.patch:web volume.backup proxy.enable node.update'.split(
      ' ',
    );
  const others =
    'read logs actors events:service service.scale service.scale:web service.load:web'.split(' ');
  expect(rootRightsIn([...others, ...root])).toEqual(root);
});
