import { expect, test } from '@jest/globals';
import { repositoryLocation, resticSettings } from '../../../../domain/spec/restic-settings.ts';

const base = 'RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=x\n';
const passwords = (value: string): unknown[] =>
  resticSettings(`RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=${value}`, 'data').readings.map(
    (env) => env['RESTIC_PASSWORD'],
  );

test('a file from Windows is read, and each volume has its own repository', () => {
  const text =
    '\uFEFF# mine\r\nexport RESTIC_REPOSITORY="s3:host/bucket/"\r\nRESTIC_PASSWORD=a=b\r\n';
  expect(resticSettings(text, 'data').readings).toEqual([
    { RESTIC_REPOSITORY: 's3:host/bucket/data', RESTIC_PASSWORD: 'a=b' },
  ]);
});

test.each([
  ['pw', ['pw']],
  ['p#w', ['p#w']],
  ['#pw', ['#pw']],
  ['"p # w"', ['p # w']],
  ["'it''s'", ["it''s"]],
  ['$HOME\\n', ['$HOME\\n']],
  ['"pw" # note', ['pw', '"pw" # note']],
  ['pw\t# note', ['pw', 'pw\t# note']],
  ['"pw" # the "new"', ['pw', 'pw" # the "new']],
])('the password %s is tried as %j', (value, tried) => {
  expect(passwords(value)).toEqual(tried);
});

test('a location with a comment is also tried as 60a07b41 read it', () => {
  const { readings } = resticSettings('RESTIC_REPOSITORY=/b # nas\nRESTIC_PASSWORD=x', 'data');
  expect(readings.map((env) => env['RESTIC_REPOSITORY'])).toEqual(['/b/data', '/b # nas/data']);
});

test('AWS_REGION becomes the variable that restic reads', () => {
  expect(resticSettings(`${base}AWS_REGION=eu-west-3`, 'data').readings[0]).toMatchObject({
    AWS_DEFAULT_REGION: 'eu-west-3',
  });
});

const pem = '-----BEGIN CERTIFICATE-----\nQUJD\n-----END CERTIFICATE-----\n';
test.each([
  [pem, pem],
  [pem + pem, pem + pem],
  [`RESTIC_CACERT="${pem}"`, pem],
  [`RESTIC_CACERT='${pem.trim()}'`, pem],
  [`RESTIC_CACERT="${pem.replaceAll('\n', '\\n')}"`, pem],
])('the CA in %j is found', (lines, expected) => {
  const { roots, readings } = resticSettings(`${lines}\n${base}`, 'data');
  expect([roots, readings]).toEqual([
    expected,
    [{ RESTIC_REPOSITORY: '/b/data', RESTIC_PASSWORD: 'x' }],
  ]);
});

test.each([
  'RESTIC_PASSWORD_COMMAND=hush',
  'LD_PRELOAD=hush',
  'ROOTS=hush',
  'hush',
  'hush=',
  'RESTIC_REPOSITORY=rest:http://me:hush/x@host:8000/',
  'RESTIC_CACERT=hush',
  'RESTIC_REPOSITORY=sftp:-oProxyCommand=hush:/',
  'RESTIC_REPOSITORY="sftp:-oProxyCommand=hush:/" # note',
])('%s is refused, and the error does not quote it', (line) => {
  expect(() => resticSettings(base + line, 'data')).toThrow(/^(?!.*hush)/);
});

test('the recorded location has no password', () => {
  expect(repositoryLocation('RESTIC_REPOSITORY="rest:https://me:hush@host/b/" # note\r\n')).toBe(
    'rest:https://host/b',
  );
});

test.each([
  ...['config', 'data', 'index', 'keys', 'locks', 'snapshots'].map((name): [string, string[]] => [
    name,
    [`_${name}`, name],
  ]),
  ['Data', ['Data']],
  ['shop_data', ['shop_data']],
])('on a REST server, the repository of %s is sought as %j', (volume, names) => {
  const { readings } = resticSettings(`${base}RESTIC_REPOSITORY=rest:http://host/b`, volume);
  expect(readings.map((env) => env['RESTIC_REPOSITORY'])).toEqual(
    names.map((name) => `rest:http://host/b/${name}`),
  );
});
