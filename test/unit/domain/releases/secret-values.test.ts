import { beforeEach, describe, expect, test } from '@jest/globals';
import { dependencyView } from '../../../../api/view/dependency.ts';
import type { Dependency } from '../../../../domain/model/dependency.ts';
import { newestOf } from '../../../../domain/releases/content.ts';
import { rotatedSecretWarning } from '../../../../domain/releases/secret-values.ts';
import { range } from '../../../support/tier.ts';
import { advanceFetches } from './fetches.ts';
import { file, Shop, service, withFiles } from './world.ts';

interface Decided {
  readonly id: string;
  readonly steps: readonly string[];
  readonly warnings: readonly string[];
  readonly secrets?: Readonly<Record<string, string>>;
}

let shop: Shop;

const web = (image = 'web:1') => service('web', image, { Secrets: withFiles.Secrets });
const stackWith = (value: string, more: object = {}) => ({
  id: 'shop',
  services: [web()],
  secrets: [file('key', value)],
  ...more,
});
const send = (name: string, body: object, sender?: string): Decided =>
  shop.world.send(name, body, { sender }) as unknown as Decided;
const secret = (): Dependency => newestOf(shop.store, 'secret', 'shop_key') as Dependency;
const value = (): string => atob(secret().spec.Data);

function rotate(text: string, more: object = {}): void {
  send('secret.renew', { spec: file('key', text), ...more });
  shop.world.run(30_000);
}

/** Deploys after a dry run, requires that both agree, and returns what the dry run has reported for the secret. */
function deploy(text: string, more: object = {}): string | undefined {
  const [before, { index }] = [secret(), shop.store];
  const checked = send('release.check', stackWith(text, more));
  expect(shop.store.index).toBe(index);
  const begun = send('release.submit', stackWith(text, more));
  advanceFetches(shop.world, shop.registry);
  const change = checked.secrets?.['shop_key'];
  expect(checked.steps).toEqual(begun.steps);
  expect(begun.warnings.includes(rotatedSecretWarning('shop_key'))).toBe(change === 'kept');
  if (before) expect(secret().id !== before.id).toBe(change === 'changed');
  shop.finish(begun.id);
  return change;
}

beforeEach(() => {
  shop = new Shop();
  deploy('leaked');
});

describe('a deploy', () => {
  test('with a value that a rotation has replaced keeps the current one, and applies the rest', () => {
    rotate('fresh');
    expect(deploy('leaked', { services: [web('web:2')] })).toBe('kept');
    expect(shop.running()).toEqual(['web:2 fresh']);
    expect(deploy('fresh')).toBe('unchanged');
  });

  test.each(['leaked\n', 'leaked\r\n', '\xEF\xBB\xBFleaked'])(
    'recognizes a replaced value saved as %j',
    (text) => {
      rotate('fresh');
      expect(deploy(text)).toBe('kept');
    },
  );

  test('does not undo a rotation that has changed only the line end', () => {
    rotate('leaked\n');
    expect([deploy('leaked'), deploy('leaked\n')]).toEqual(['kept', 'unchanged']);
  });

  test('with a replaced value gives the current one to services that the rotation has skipped', () => {
    rotate('fresh', { noRoll: true });
    expect([deploy('leaked'), shop.running()]).toEqual(['kept', ['web:1 fresh']]);
  });

  test('sets a new value, and one that only a deploy has replaced', () => {
    for (const text of ['second', 'leaked', 'second'])
      expect([deploy(text), shop.running()]).toEqual(['changed', [`web:1 ${text}`]]);
    expect(secret().rotatedValues).toBeUndefined();
  });

  test('recognizes a replaced value after later deploys and rollbacks', () => {
    rotate('fresh');
    for (const text of ['third', 'fourth']) deploy(text);
    shop.rollBack();
    expect([value(), deploy('leaked'), value()]).toEqual(['third', 'kept', 'third']);
    deploy('fifth', { services: [web('broken:1')], rollbackOnFailure: true });
    expect([value(), deploy('leaked'), value()]).toEqual(['third', 'kept', 'third']);
  });

  test('accepts a value again that a rotation has restored', () => {
    rotate('fresh');
    rotate('leaked');
    expect(['leaked', 'fresh', 'third', 'leaked'].map((text) => deploy(text))).toEqual([
      'unchanged',
      'kept',
      'changed',
      'changed',
    ]);
  });

  test('accepts a value again whose version a rotation has restored by its ID', () => {
    const { id } = secret();
    rotate('fresh');
    send('secret.renew', { spec: { Name: 'shop_key' }, restore: id });
    expect(['fresh', 'third', 'leaked'].map((text) => deploy(text))).toEqual([
      'kept',
      'changed',
      'changed',
    ]);
  });

  test('of another stack that shares the secret keeps the current value, and cannot set one', () => {
    rotate('fresh');
    const blog = { id: 'blog', services: [{ spec: { ...web().spec, Name: 'blog_web' } }] };
    for (const name of ['release.check', 'release.submit'])
      expect(() => send(name, stackWith('other', blog))).toThrow('only updates to Labels');
    expect([deploy('leaked', blog), value()]).toEqual(['kept', 'fresh']);
  });

  test('sets a config’s content that a rotation has replaced', () => {
    const configs = [file('page', 'first')];
    deploy('leaked', { configs });
    send('config.renew', { spec: file('page', 'second') });
    deploy('leaked', { configs });
    expect(newestOf(shop.store, 'config', 'shop_page')?.spec.Data).toBe(btoa('first'));
  });

  test('without a release follows the same rules', () => {
    const renew = (text: string) =>
      send('secret.renew', { spec: file('key', text), noRoll: true, deploy: true });
    for (const text of ['second', 'leaked']) expect(renew(text)).not.toHaveProperty('kept');
    rotate('fresh');
    expect([renew('leaked'), value()]).toMatchObject([{ kept: true }, 'fresh']);
    expect(() => send('secret.renew', { spec: file('key', 'x'), deploy: 'yes' })).toThrow('deploy');
  });
});

test('a rollback does not restore a value that a rotation has replaced before the first release', () => {
  shop = new Shop();
  const Labels = { 'com.docker.stack.namespace': 'shop' };
  const { id } = send('secret.create', { spec: { ...file('key', 'leaked'), Labels } });
  const Secrets = withFiles.Secrets.map((one) => ({ ...one, SecretID: id }));
  send('service.create', service('web', 'web:0', { Secrets }, { Labels }));
  rotate('fresh', { noRoll: true });
  deploy('fresh');
  shop.rollBack(1);
  expect(shop.running()).toEqual(['web:0 fresh']);
});

describe('the digests', () => {
  test('cover the last 16 values, and only the newest version has them', () => {
    for (const n of range(0, 17)) rotate(`value${n}`);
    const counts = [...shop.store.list('secret')].flatMap((one) => one.rotatedValues?.length ?? []);
    expect(counts).toEqual([16]);
    expect([deploy('value0'), deploy('leaked')]).toEqual(['kept', 'changed']);
  });

  test('do not grow when rotations repeat their values', () => {
    for (const text of ['fresh', 'fresh', 'leaked', 'fresh']) rotate(text);
    expect(secret().rotatedValues).toHaveLength(1);
  });

  test('differ for the same value, and are not in the API’s view', () => {
    const digests = range(0, 2).flatMap(() => {
      rotate('leaked');
      rotate('fresh');
      return secret().rotatedValues?.map(({ digest }) => digest) ?? [];
    });
    expect(new Set(digests).size).toBe(2);
    const shown = JSON.stringify(dependencyView('secret', secret()));
    expect(shown).not.toMatch(new RegExp(digests.join('|')));
  });

  test('are removed with the secret', () => {
    rotate('fresh');
    send('service.remove', { id: shop.service('web').id });
    send('secret.remove', { id: secret().id });
    expect(shop.store.count('secret')).toBe(0);
    expect([deploy('fresh'), deploy('leaked')]).toEqual([undefined, 'changed']);
  });
});

describe('a dry run', () => {
  const allow = (Name: string, ...Allow: string[]) =>
    send('client.create', { spec: { Name, Allow } });

  test.each(['admin', 'release.submit'])('compares secrets for a client with %s', (right) => {
    allow('ci', right);
    expect(send('release.check', stackWith('other'), 'client ci').secrets).toEqual({
      shop_key: 'changed',
    });
  });

  test.each<[string, (guess: string) => object]>([
    ['in its own stack', (guess) => stackWith(guess)],
    [
      'in another stack',
      (guess) =>
        stackWith(guess, { id: 'blog', services: [{ spec: { ...web().spec, Name: 'b' } }] }),
    ],
    [
      'with other spellings of the fields',
      (guess) =>
        stackWith('', { secrets: [{ ...file('new', 'x'), name: 'shop_key', DATA: btoa(guess) }] }),
    ],
  ])('does not confirm a guess %s to a client that may not deploy', (_where, requestWith) => {
    rotate('fresh');
    allow('reviewer', 'release.check', 'read');
    for (const sender of ['client reviewer', 'client removed']) {
      const [wrong, ...right] = ['wrong', 'fresh', 'leaked'].map((guess) =>
        send('release.check', requestWith(guess), sender),
      );
      expect(wrong?.secrets).toEqual({});
      expect(right).toEqual([wrong, wrong]);
    }
  });

  test('refuses an invalid secret in the words of the deploy', () => {
    const request = stackWith('', { secrets: [file('a/b', 'x')] });
    for (const name of ['release.check', 'release.submit'])
      expect(() => send(name, request)).toThrow('shop_a/b: invalid name');
  });
});
