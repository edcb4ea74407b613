import { expect, test } from '@jest/globals';
import {
  eventPatternsOf,
  isPermission,
  suggestPermission,
  requirePermission,
  rootPermissionsIn,
} from '../../../../../domain/interface/clients/permissions.ts';
import type { Client } from '../../../../../domain/model/client.ts';
import { busOperations } from '../../../../../domain/interface/operations/mod.ts';
import { fault, faultOf } from '../../spec/helpers.ts';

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
const questions = [...busOperations].flatMap(([operation, definition]) => {
  const isOfService = ['service', 'logs'].includes(definition.permission);
  const asked = definition.permission === 'any' ? [] : isOfService ? services : [undefined];
  return asked.map((service) => ({ operation, definition, service }));
});

const look =
  /^((service|task|node|volume)\.(list|get)|service\.(status|health|wait)|proxy\.list|recovery\.status|alert\.list|node\.disks|encryption\.status|stack\.status|release\.(list|get|diff))$/;
/** As released, plus `status` and the operations on jobs, which do little more than `get`, `create` and `remove`. No later change belongs to these permissions. */
const onService =
  /^service\.(get|status|wait|run|dispatch|cancel|create|update|remove|patch|scale|load|rollback|logs)$/;

/** What each right is for, in other words than the code's. */
const allowed: Readonly<Record<string, (operation: string, service?: string) => boolean>> = {
  none: () => false,
  admin: () => true,
  read: (operation) => look.test(operation),
  logs: (operation) => operation === 'service.logs',
  services: (operation) => look.test(operation) || onService.test(operation),
  'service:web': (operation, service) => onService.test(operation) && service === 'web',
  'stack:shop': (operation, service) => onService.test(operation) && service === 'shop_db',
  'service.scale': (operation) => operation === 'service.scale',
  'service.scale:web': (operation, service) => operation === 'service.scale' && service === 'web',
  'secret.update': (operation) => operation === 'secret.update',
  'service.rebalance': (operation) => operation === 'service.rebalance',
  'events:task': () => false,
};

test.each(Object.entries(allowed))(
  'right %s: whatever is asked, it gives what it says and no more',
  (right, may) => {
    const asking = client(...(right === 'none' ? [] : [right]));
    for (const { operation, definition, service } of questions) {
      const told = faultOf(() => requirePermission(asking, operation, definition, service));
      const wanted = may(operation, service?.Name)
        ? 'no fault'
        : fault('PermissionDenied', 'client it');
      expect([operation, service, told]).toEqual([operation, service, wanted]);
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
    'secret.rotate',
    'image.push',
    'events:task',
  ])
    expect([word, isPermission(word)]).toEqual([word, true]);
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
    'service.rebalance:web',
    'image.prune',
    'client.create',
    'client.self',
    'events',
    'events:',
    'events:actor',
  ])
    expect([word, isPermission(word)]).toEqual([word, false]);
});

test('who has a right hears of what it is for', () => {
  const all = { kind: '*', stack: '*', name: '*' };
  expect(eventPatternsOf(client('read', 'events:task'))).toEqual([all]);
  expect(eventPatternsOf(client('service:web', 'stack:shop', 'events:node'))).toEqual([
    { ...all, name: 'web' },
    { ...all, stack: 'shop' },
    { ...all, kind: 'node' },
  ]);
  expect(eventPatternsOf(client('service.scale:web'))).toEqual([]);
});

test('a word that is no right is told with the one that was probably meant', () => {
  expect(suggestPermission('events:tsk')).toBe('; did you mean events:task?');
  expect(suggestPermission('everything-that-there-is')).toBe('');
});

test('every right that can write a service spec or a node’s files counts as root, with or without a name', () => {
  const root =
    'admin services service:web stack:shop service.create service.update:web service.patch:web volume.backup volume.restore proxy.enable node.update'.split(
      ' ',
    );
  const others =
    'read logs actors events:service service.scale service.scale:web service.load:web'.split(' ');
  expect(rootPermissionsIn([...others, ...root])).toEqual(root);
});
