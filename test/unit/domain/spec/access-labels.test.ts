import { expect, test } from '@jest/globals';
import {
  accessDenied,
  accessNeeded,
  checkAccessLabels,
  devicesOf,
  isAccess,
} from '../../../../domain/spec/labels/access.ts';
import { convertServiceSpec } from '../../../../domain/spec/service.ts';

const specOf = (ofContainer: object, ofService = {}) =>
  convertServiceSpec(
    {
      Name: 'x',
      Labels: ofService,
      TaskTemplate: { ContainerSpec: { Image: 'i', Labels: ofContainer } },
    },
    { apiVersion: '', newName: () => 'x' },
  );
const check = (...labels: Parameters<typeof specOf>) => checkAccessLabels(specOf(...labels));

test('devices are named as for `docker run --device`', () => {
  const labels = { 'natswarm.devices': '/dev/dri, /dev/ttyUSB0:/dev/modem:rw' };
  check(labels);
  expect(devicesOf(labels)).toEqual([
    { path: '/dev/dri', inContainer: '/dev/dri', permissions: 'rwm' },
    { path: '/dev/ttyUSB0', inContainer: '/dev/modem', permissions: 'rw' },
  ]);
});

test.each([
  '/etc/passwd',
  '/dev',
  '/dev/',
  '/dev/..',
  '/dev/../etc/passwd',
  '/dev/a/../../b',
  '/dev/a:b',
  '/dev/a:/b:x',
  'dri',
])('%s is no device', (word) => {
  expect(() => check({ 'natswarm.devices': word })).toThrow('invalid device');
  expect(devicesOf({ 'natswarm.devices': word })).toEqual([]);
  expect(isAccess(word)).toBe(false);
});

test('a word that is made to be hard to read is refused at once', () => {
  const word = `/dev${`/${'a'.repeat(60)}`.repeat(500)}!`;
  const since = performance.now();
  expect(() => check({ 'natswarm.devices': word })).toThrow('invalid device');
  expect(performance.now() - since).toBeLessThan(1_000);
});

test('the labels are the container’s, and have values that mean something', () => {
  expect(() => check({}, { 'natswarm.devices': '/dev/dri' })).toThrow('--container-label');
  expect(() => check({ 'natswarm.privileged': 'yes' })).toThrow('must be true or false');
  const many = (count: number) => ({
    'natswarm.devices': Array.from({ length: count }, (_, n) => `/dev/d${n}`).join(','),
  });
  check(many(64));
  expect(() => check(many(65))).toThrow('more than 64');
});

test('a node allows a device by itself, or by its directory', () => {
  const needed = accessNeeded({
    'natswarm.devices': '/dev/dri/card0',
    'natswarm.privileged': 'true',
  });
  expect(accessDenied(needed, ['/dev/dri', 'privileged'])).toBeUndefined();
  expect(accessDenied(needed, ['/dev/dri'])).toBe('privileged');
  expect(accessDenied(needed, ['/dev/dr', 'privileged'])).toBe('/dev/dri/card0');
  expect(accessDenied(needed)).toBe('/dev/dri/card0');
});
