import { expect, test } from '@jest/globals';
import { commands } from '../../../../../domain/interface/commands/mod.ts';
import { decideOnce } from '../../../../../domain/interface/commands/once.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { now, World } from './helpers.ts';

function build() {
  const world = new World();
  const run = (name: string, body: object): { readonly id: string } => {
    const command = commands[name];
    if (command === undefined) throw new Error(`no command ${name}`);
    const { changes, result } = decideOnce(command, world.store, world.ctx, body);
    world.apply(changes);
    return result as { readonly id: string };
  };
  return { world, run };
}
const spec = (Name: string) => ({ Name, Labels: {}, Data: 'eA==' });

test('a command with a key is carried out once, also when what it removed is there anew', () => {
  const { world, run } = build();
  const make = { spec: spec('a'), idempotencyKey: 'make' };
  const { id } = run('secret.create', make);
  expect(world.store.get('request', 'make')?.objectId).toBe(id);
  expect(() => run('secret.create', make)).toThrow('this request has been carried out');
  run('secret.remove', { id, idempotencyKey: 'remove' });
  expect(world.store.get('request', 'remove')?.objectId).toBe(id);
  expect(() => run('secret.create', make)).toThrow('this request has been carried out');
  run('secret.create', { ...make, idempotencyKey: 'make again' });
  expect(world.store.count('secret')).toBe(1);
});

test('a key does not hide the rehearsed changes, whose ports the leader checks', () => {
  const world = new World();
  const rehearsed = [{ op: 'delete', kind: 'service', id: 's1' }] as const;
  const command = {
    name: 'release.submit',
    decide: () => ({ changes: [], rehearsed, result: {} }),
  };
  const decision = decideOnce(command, world.store, world.ctx, { idempotencyKey: 'k' });
  expect(decision.rehearsed).toEqual(rehearsed);
});

test('a refused command is not remembered', () => {
  const { world, run } = build();
  expect(() => run('secret.remove', { id: 'x', idempotencyKey: 'k' })).toThrow('not found');
  expect(world.store.count('request')).toBe(0);
});

test('so many are remembered, for a day', () => {
  const { world, run } = build();
  const make = (n: number): unknown =>
    run('secret.create', { spec: spec(`s${n}`), idempotencyKey: `k${n}` });
  for (let n = 0; n < limits.requestsRememberedMax; n++) make(n);
  expect(world.store.count('request')).toBe(limits.requestsRememberedMax);
  for (let n = 0; n < 10; n++) make(limits.requestsRememberedMax + n);
  expect(world.store.count('request')).toBeLessThanOrEqual(limits.requestsRememberedMax);
  expect(world.store.get('request', 'k0')).toBeUndefined();
  expect(world.store.get('request', `k${limits.requestsRememberedMax}`)).toBeDefined();
  world.ctx = { ...world.ctx, now: now + limits.requestsRememberedMs + 1 };
  const before = world.store.count('request');
  make(-1);
  expect(world.store.count('request')).toBe(before - 1);
});

test('keys have a bound, and need managers that know of them', () => {
  const { run } = build();
  const make = (length: number) => ({
    spec: spec(`s${length}`),
    idempotencyKey: 'x'.repeat(length),
  });
  run('secret.create', make(limits.idempotencyKeyLengthMax));
  expect(() => run('secret.create', make(limits.idempotencyKeyLengthMax + 1))).toThrow(
    `may have ${limits.idempotencyKeyLengthMax} characters`,
  );
});
