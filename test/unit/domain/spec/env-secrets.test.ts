import { expect, test } from '@jest/globals';
import { envSecretsOf } from '../../../../domain/spec/env-secrets.ts';

const Secrets = [
  {
    SecretID: 's1',
    SecretName: 'shop_db',
    File: { Name: 'password', UID: '0', GID: '0', Mode: 0o400 },
  },
];
const read = (label: string) =>
  envSecretsOf(
    { Image: 'x', Env: ['MODE=1'], Secrets, Labels: { 'natswarm.secrets.env': label } },
    { 'com.docker.stack.namespace': 'shop' },
  );

test('a secret is found by its file, its name, and its name in the stack', () => {
  expect(Array.from(read('A=password, B=shop_db\nC=db'), ([name, { id }]) => name + id)).toEqual([
    'As1',
    'Bs1',
    'Cs1',
  ]);
});

test.each([
  ['A=hunter2', 'no access to the secret for A'],
  ['hunter2', 'must be a list'],
  ['A\0=db', 'must be a list'],
  ['A=db,'.repeat(129), 'up to 128'],
  ['A=db,A=db', 'A is set twice'],
  ['MODE=db', 'MODE is set twice'],
])('invalid label %# is refused without quoting it', (label, error) => {
  expect(() => read(label)).toThrow(error);
  expect(() => read(label)).not.toThrow('hunter2');
});
