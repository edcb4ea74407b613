import { expect, test } from '@jest/globals';
import { sharedLogin } from '../../../storage/volumes/restic-sftp.ts';

test.each([
  ['sftp:host:backup/data', '', 'host', ''],
  ['sftp:user@host:/srv/a@b:c/data', 'user', 'host', ''],
  ['sftp:user@example.org@host:/srv/data', 'user@example.org', 'host', ''],
  ['sftp://user@host:2222//srv/data', 'user', 'host', '2222'],
  ['sftp://user%40example.org@Alias/data', 'user@example.org', 'Alias', ''],
  ['sftp://user@[fd00::1]:23/data', 'user', 'fd00::1', '23'],
])('%s logs in as %j to %s, port %j', (location, SFTP_USER, SFTP_HOST, SFTP_PORT) => {
  expect(sharedLogin(location).env).toMatchObject({ SFTP_USER, SFTP_HOST, SFTP_PORT });
});

test('repositories share a connection only with the same user, host and port', () => {
  const locations = ['sftp:a@h:/one', 'sftp://a@h/two', 'sftp:b@h:/one', 'sftp://a@h:23/one'];
  const keys = locations.map((location) => sharedLogin(location).env['SFTP_KEY']);
  expect(keys.map((key) => keys.indexOf(key))).toEqual([0, 0, 2, 3]);
});

test.each(['/srv/data', 's3:https://host/data', 'sftp://host:port/data'])(
  '%s is left to restic',
  (location) => {
    expect(sharedLogin(location)).toEqual({ args: [], env: {} });
  },
);
