import { expect, test } from '@jest/globals';
import { commands } from '../../../../../domain/interface/commands/mod.ts';
import type { DependencyKind } from '../../../../../domain/model/dependency.ts';
import { World } from './helpers.ts';

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const spec = (Name: string, more: object = {}) => ({
  Name,
  Labels: {},
  Data: base64('hush'),
  ...more,
});

function build() {
  const world = new World();
  const run = (name: string, body: object): { readonly id: string } => {
    const decision = commands[name]?.decide(world.store, world.ctx, body);
    world.apply(decision?.changes ?? []);
    return decision?.result as { readonly id: string };
  };
  return { world, run };
}

test.each<DependencyKind>(['secret', 'config'])(
  'a %s is made once, keeps its data, changes its labels, and goes when no service has it',
  (kind) => {
    const { world, run } = build();
    const { id } = run(`${kind}.create`, { spec: spec('top') });
    expect(() => run(`${kind}.create`, { spec: spec('top') })).toThrow(
      `${kind} top already exists`,
    );
    const version = (): number => world.store.get(kind, id)?.meta.version ?? 0;
    const update = (fields: object) =>
      run(`${kind}.update`, { id, version: version(), spec: spec('top', fields) });
    update({ Labels: { a: 'b' }, Data: '' });
    expect(world.store.get(kind, id)?.spec).toEqual(spec('top', { Labels: { a: 'b' } }));
    for (const fields of [{ Data: base64('other') }, { Name: 'other' }])
      expect(() => update(fields)).toThrow('only updates to Labels are allowed');
    expect(() => run(`${kind}.update`, { id, version: 0, spec: spec('top') })).toThrow(
      'update out of sequence',
    );

    const File = { Name: 'top', UID: '0', GID: '0', Mode: 0o444 };
    const [ids, name, field] =
      kind === 'secret'
        ? ['SecretID', 'SecretName', 'Secrets']
        : ['ConfigID', 'ConfigName', 'Configs'];
    const service = (Name: string, reference: object) =>
      run('service.create', {
        spec: { Name, TaskTemplate: { ContainerSpec: { Image: 'x', [field]: [reference] } } },
      });
    expect(() => service('web', { File, [ids]: 'nope', [name]: 'top' })).toThrow(
      `${kind} not found: top`,
    );
    const web = service('web', { File, [ids]: id, [name]: 'top' });
    expect(() => run(`${kind}.remove`, { id })).toThrow(
      `${kind} 'top' is in use by the following service: web`,
    );
    run('service.remove', web);
    run(`${kind}.remove`, { id });
    expect(world.store.get(kind, id)).toBeUndefined();
  },
);

test.each([
  ['secret', 'a/b', {}, 'invalid name'],
  ['secret', 'x'.repeat(65), {}, 'invalid name'],
  ['secret', 'x', { Data: '' }, 'larger than 0 and less than 512000 bytes'],
  ['secret', 'x', { Data: base64('x'.repeat(512_000)) }, 'less than 512000 bytes'],
  ['config', 'x', { Data: base64('x'.repeat(1_024_000)) }, 'less than 1024000 bytes'],
  ['secret', 'x', { Driver: { Name: '' } }, 'secret driver must have a name'],
])('a %s named %s is refused: %#', (kind, name, fields, text) => {
  const { run } = build();
  expect(() => run(`${kind}.create`, { spec: spec(name, fields) })).toThrow(text);
});

test('just under its limit a secret is taken', () => {
  const { run } = build();
  const Data = base64('x'.repeat(511_999));
  expect(run('secret.create', { spec: spec('large', { Data }) }).id).not.toBe('');
});

test('of a secret with a driver no content is stored, and its driver alone changes it', () => {
  const { world, run } = build();
  const Driver = { Name: 'vault', Options: { a: 'b' } };
  const { id } = run('secret.create', { spec: spec('key', { Driver }) });
  expect(world.store.get('secret', id)?.spec).toEqual(spec('key', { Data: '', Driver }));
  expect(() => run('secret.renew', { spec: spec('key') })).toThrow('comes from the driver vault');
  const config = run('config.create', { spec: spec('key', { Driver }) });
  expect(world.store.get('config', config.id)?.spec).toEqual(spec('key'));
});

test('a new version has the name, and services go to it and back; what nothing uses goes', () => {
  const { world, run } = build();
  const renew = (text: string, more: object = {}) =>
    run('secret.renew', { spec: spec('key', { Data: base64(text) }), ...more }) as {
      readonly id: string;
      readonly services?: readonly string[];
    };
  const first = run('secret.create', { spec: spec('key', { Labels: { a: 'b' } }) }).id;
  const File = { Name: 'key', UID: '0', GID: '0', Mode: 0o444 };
  const service = (Name: string, Mode: object) => {
    const Secrets = [{ File, SecretID: first, SecretName: 'key' }];
    const ContainerSpec = { Image: 'x', Secrets };
    return run('service.create', { spec: { Name, Mode, TaskTemplate: { ContainerSpec } } }).id;
  };
  const web = service('web', { Replicated: { Replicas: 1 } });
  const job = service('job', { ReplicatedJob: {} });
  const usedBy = (id: string) =>
    world.service(id).spec.TaskTemplate.ContainerSpec.Secrets?.[0]?.SecretID;
  const versions = () => [...world.store.list('secret')].map(({ id }) => id);

  const second = renew('new', { noRoll: true });
  expect(second.services).toEqual([]);
  expect(usedBy(web)).toBe(first);
  expect(renew('new')).toEqual({ id: second.id, services: ['web'] });
  expect(usedBy(web)).toBe(second.id);
  expect(world.service(web).specVersion).toBe(2);
  expect(usedBy(job)).toBe(first);
  expect(versions()).toEqual([first, second.id]);
  expect(world.store.get('secret', second.id)?.spec).toEqual(
    spec('key', { Labels: { a: 'b' }, Data: base64('new') }),
  );
  expect(world.store.get('secret', first)?.replacedBy).toBe(second.id);

  const back = { id: web, version: world.service(web).meta.version, rollback: 'previous' };
  run('service.update', { ...back, spec: world.service(web).spec });
  expect(usedBy(web)).toBe(first);
  run('service.remove', { id: job });
  const third = renew('newer').id;
  const fourth = renew('newest').id;
  expect(versions()).toEqual([third, fourth]);
  expect(() => run('secret.remove', { id: fourth })).toThrow(
    'in use by the following service: web',
  );
  run('service.remove', { id: web });
  run('secret.remove', { id: fourth });
  expect(versions()).toEqual([]);
  expect(() => renew('x')).toThrow('secret key not found');
  expect(() => renew('')).toThrow('larger than 0');
});
