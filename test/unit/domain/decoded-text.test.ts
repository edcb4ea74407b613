import { expect, test } from '@jest/globals';
import { dataText } from '../../../domain/model/dependency.ts';
import { usersOf } from '../../../domain/proxy/users.ts';
import { service, Shop } from './stacks/world.ts';

test.each<[string, (text: string) => Buffer]>([
  ['UTF-8 with a mark', (text) => Buffer.from(`\ufeff${text}`)],
  ['UTF-16LE', (text) => Buffer.from(`\ufeff${text}`, 'utf16le')],
  ['UTF-16BE', (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
])('alert targets and users are read from secrets in %s', (_, encode) => {
  const shop = new Shop();
  const user = `ann:{SHA}${'a'.repeat(27)}=`;
  for (const [Name, text] of Object.entries({ hook: 'https://ntfy.sh/ops', users: user })) {
    const Data = encode(`# 一 für\r\n${text}\r\n`).toString('base64');
    shop.world.send('secret.create', { spec: { Name, Data } });
  }
  shop.submit([service('web', 'web:1')]);
  expect(usersOf(shop.store, shop.service('web').spec, 'users')).toEqual([user]);
  expect(shop.world.send('alert.add', { id: 'ops', secret: 'hook' })).toMatchObject({
    type: 'ntfy',
  });
});

test.each(['', 'a', 'key\0value', 'key\0', 'key\0\0\0\0'])('%j is not taken for UTF-16', (text) => {
  expect(dataText(btoa(text))).toBe(text);
});
