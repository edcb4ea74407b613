import { expect, test } from '@jest/globals';
import { volumeDevicesOf } from '../../../../../actors/manager/remote/storage.ts';
import {
  reportedValues,
  serverAddressIn,
} from '../../../../../domain/volumes/discovery/devices.ts';
import { World } from '../../interface/commands/helpers.ts';

test.each([
  ['username=shop,password=sesame,addr=10.0.0.5,vers=3.0', '10.0.0.5'],
  ['addr=NAS.example.com', 'nas.example.com'],
  ['addr=fd00::5,rw', 'fd00::5'],
  ['addr=[fe80::5%eth0]', '[fe80::5%eth0]'],
  ['clientaddr=10.0.0.1,mountaddr=10.0.0.2', ''],
  ['password=addr=sesame', ''],
  ['bind', ''],
  ['addr=nas password=sesame', undefined],
  ['addr=nas;password=sesame', undefined],
  ['addr=shop:sesame@nas', undefined],
  [`addr=${'a'.repeat(254)}`, undefined],
])('the file server in the option %s is %s', (o, address) => {
  expect(serverAddressIn({ o })).toBe(address);
});

test.each<[string, readonly unknown[], readonly string[] | undefined]>([
  ['an address', ['data', true, ':/a', 'nas'], ['nas']],
  ['none', ['data', true, ':/a', ''], ['']],
  ['another volume of 0.7', ['other', true, ':/a'], []],
  ['the volume of 0.7', ['data', true, ':/a'], undefined],
  ['an overlong address', ['data', true, ':/a', 'a'.repeat(9_999)], ['a'.repeat(255)]],
  ['a malformed address', ['data', true, ':/a', { o: 1 }], undefined],
])('a node that reports %s', async (_, volume, addresses) => {
  const bus = { request: async () => ({ ok: true, volumes: [volume] }) };
  const reports = await volumeDevicesOf(bus, new World().store);
  expect(reportedValues('data', 'addr', reports)).toEqual(addresses);
});
