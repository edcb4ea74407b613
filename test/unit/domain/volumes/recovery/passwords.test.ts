import { expect, test } from '@jest/globals';
import {
  parseRecoveryFile,
  recoveryFileText,
} from '../../../../../domain/volumes/recovery/file.ts';
import {
  passwordWarning,
  stateRepository,
  withPasswordsOf,
} from '../../../../../domain/volumes/recovery/repository.ts';
import { resticSettings } from '../../../../../domain/spec/restic-settings.ts';

const settings = (...passwords: readonly string[]): string =>
  ['RESTIC_REPOSITORY=/backups', ...passwords.map((one) => `RESTIC_PASSWORD=${one}`), ''].join(
    '\n',
  );
const tried = (text: string): readonly (string | undefined)[] =>
  resticSettings(text, 'data').readings.map((env) => env['RESTIC_PASSWORD']);

test('every known password is tried, the newest first, and their number is bounded', () => {
  const known = [settings('a'), settings('a', 'b'), settings('c')];
  expect(tried(withPasswordsOf(settings('a'), known))).toEqual(['c', 'b', 'a']);
  expect(tried(settings(...Array.from({ length: 99 }, (_, n) => `${n}`)))).toHaveLength(16);
});

test('the state opens with no password that workers know', () => {
  const [text] = stateRepository({
    settings: settings('a', 'b'),
    stateKey: 'key',
    repositoryId: 'r',
  });
  expect(tried(text)).toEqual(['key']);
});

test('an update that drops the present password gets a warning', () => {
  expect(passwordWarning(settings('a'), settings('b'))).toContain('restic key add');
  expect(passwordWarning(settings('a'), settings('a', 'b'))).toBeUndefined();
  expect(passwordWarning(settings('a', 'b'), settings('b'))).toBeUndefined();
});

const file = {
  swarmId: 's',
  createdAt: 0,
  repositoryId: 'r',
  stateKey: 'k',
  settings: settings('"no\u00a0break {ü}"'),
};
const text = recoveryFileText(file);

test.each<[string, Uint8Array | string]>([
  ['UTF-8 with a mark', Buffer.from(`\ufeff${text}`)],
  ['UTF-16LE', Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
  ['no-break spaces', text.replaceAll(/^ +|(?<=":) /gm, '\u00a0')],
  ['a Markdown fence', `My swarm {prod}:\n\n\`\`\`json\n${text}\`\`\`\nsaved by {me}`],
])('a recovery file in %s is read', (_, content) => {
  expect(parseRecoveryFile(content)).toEqual(file);
});
