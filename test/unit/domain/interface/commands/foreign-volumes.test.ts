import { describe, expect, test } from '@jest/globals';
import type { Labels } from '../../../../../domain/model/spec.ts';
import type { VolumeCopy } from '../../../../../domain/model/volume-home.ts';
import { stackLabel } from '../../../../../domain/spec/labels/stack.ts';
import { clusterDraft, taskDraft, World } from './helpers.ts';

interface Variant {
  readonly service?: string;
  readonly volume?: string;
  readonly isExternal?: boolean;
  readonly isReadOnly?: boolean;
  readonly driver?: object;
  readonly labels?: Labels;
  readonly mode?: object;
}

/** A service as the docker CLI sends it for a stack. */
function specOf(stack: string, variant: Variant = {}): object {
  const { service = 'db', volume = 'data17', isExternal, isReadOnly, driver, labels } = variant;
  const own = { [stackLabel]: stack };
  const VolumeOptions = isExternal ? {} : { Labels: own, DriverConfig: driver };
  const mount = { Type: 'volume', Source: volume, Target: '/data', ReadOnly: isReadOnly };
  return {
    Name: `${stack}_${service}`,
    Labels: { ...own, ...labels },
    Mode: variant.mode,
    TaskTemplate: { ContainerSpec: { Image: 'db:1', Mounts: [{ ...mount, VolumeOptions }] } },
  };
}

const replicas = (Replicas: number): object => ({ Replicated: { Replicas } });
const refusal = expect.objectContaining({ code: 'FailedPrecondition', reason: 'volume-in-use' });
const perSlot = 'data-{{.Task.Slot}}';
const any = { 'natswarm.volumes': 'any' };

const submit = (world: World, id: string, specs: readonly object[], more = {}): unknown =>
  world.run('release.submit', {
    id,
    services: specs.map((spec) => ({ spec })),
    replace: true,
    ignoreImages: true,
    ...more,
  });

const idOf = (world: World, name: string): string => world.store.serviceByName(name)?.id ?? '';
const sourceOf = (world: World, name: string): string | undefined =>
  world.store.serviceByName(name)?.spec.TaskTemplate.ContainerSpec.Mounts?.[0]?.Source;

function record(world: World, copy: Partial<VolumeCopy>, more = {}): void {
  const copies = [{ nodeId: 'n1', hostname: 'one', state: 'live' as const, users: [], ...copy }];
  world.apply([{ op: 'put', kind: 'home', object: { id: 'data17', copies, ...more } }]);
}

function runTask(world: World, serviceId: string): void {
  const { Name: serviceName, Labels: serviceLabels, TaskTemplate } = world.service(serviceId).spec;
  const object = taskDraft('t1', { serviceId, serviceName, serviceLabels, spec: TaskTemplate });
  world.apply([{ op: 'put', kind: 'task', object }]);
}

/** Two stacks write to the volume without declaring it, as earlier versions allowed. */
function sharing(variant: Variant = {}): World {
  const world = new World();
  submit(world, 'prod', [specOf('prod', { ...variant, mode: replicas(3) })]);
  submit(world, 'staging', [specOf('staging', { ...variant, isExternal: true })]);
  submit(world, 'staging', [specOf('staging', variant)]);
  return world;
}

describe('a second stack that writes to a local volume', () => {
  test.each<[string, Variant, Variant]>([
    ['the same file', {}, {}],
    ['the policy prefer', {}, { labels: { 'natswarm.volumes': 'prefer' } }],
    ['a first stack without replicas', { mode: replicas(0) }, {}],
    ['a first stack whose volume is external', { isExternal: true }, {}],
    ['a first stack with the policy any', { labels: any }, {}],
    ['global services', { mode: { Global: {} } }, { mode: { Global: {} } }],
    ['a job', {}, { mode: { ReplicatedJob: {} } }],
    ['per-slot volumes', { volume: perSlot }, { volume: perSlot }],
    ['the volume of one slot', { volume: perSlot, mode: replicas(3) }, { volume: 'data-3' }],
    ['a directory as the device', {}, { driver: { Options: { o: 'bind', device: '/srv' } } }],
  ])('is refused: %s', (_, first, second) => {
    const world = new World();
    world.create(specOf('prod', first));
    expect(() => world.create(specOf('staging', second))).toThrow(refusal);
  });

  test.each<[string, Variant, Variant]>([
    ['an external volume', {}, { isExternal: true }],
    ['the policy any', {}, { labels: any }],
    ['a read-only mount', {}, { isReadOnly: true }],
    ['a first stack that only reads', { isReadOnly: true }, {}],
    ['another name', {}, { volume: 'data18' }],
    ['a name for each service', { volume: '{{.Service.Name}}' }, { volume: '{{.Service.Name}}' }],
    ['a name for each task', { volume: 'v{{.Task.ID}}' }, { volume: 'v{{.Task.ID}}' }],
    ['anonymous volumes', { volume: '' }, { volume: '' }],
    ['NFS', { driver: { Options: { type: 'nfs' } } }, { driver: { Options: { type: 'nfs' } } }],
    ['a plugin', { driver: { Name: 'rexray' } }, { driver: { Name: 'rexray' } }],
    ['a first service outside of any stack', { labels: { [stackLabel]: '' } }, {}],
    ['a stack label that is no name', {}, { labels: { [stackLabel]: 'a\nb' } }],
  ])('is accepted: %s', (_, first, second) => {
    const world = new World();
    world.create(specOf('prod', first));
    expect(world.create(specOf('staging', second))).toBe(idOf(world, 'staging_db'));
  });

  test.each<[string, (world: World) => void]>([
    ['an NFS volume that existed before', (world) => record(world, {}, { isShared: true })],
    ['a device on a network file system', (world) => record(world, { isOnNetwork: true })],
    [
      'the policy any of the swarm',
      (world) => {
        const fields = { spec: { ...clusterDraft.spec, Labels: any } };
        world.apply([{ op: 'patch', kind: 'cluster', id: clusterDraft.id, fields }]);
      },
    ],
    [
      'a first stack that was removed, and whose task has yet to stop',
      (world) => {
        runTask(world, idOf(world, 'prod_db'));
        world.run('service.remove', { id: idOf(world, 'prod_db') });
      },
    ],
  ])('is accepted with %s', (_, prepare) => {
    const world = new World();
    world.create(specOf('prod'));
    prepare(world);
    expect(world.create(specOf('staging'))).toBe(idOf(world, 'staging_db'));
  });

  test.each<[string, Variant]>([
    ['another volume', { volume: 'own' }],
    ['a read-only mount', { isReadOnly: true }],
  ])('is refused in an update from %s', (_, before) => {
    const world = new World();
    world.create(specOf('prod'));
    const id = world.create(specOf('staging', before));
    expect(() => world.update(id, specOf('staging'))).toThrow(refusal);
  });

  test('is refused while an unfinished update of the first stack leaves a task on the volume', () => {
    const world = new World();
    const id = world.create(specOf('prod'));
    runTask(world, id);
    world.update(id, specOf('prod', { volume: 'data18' }));
    expect(() => world.create(specOf('staging'))).toThrow(refusal);
    world.apply([{ op: 'delete', kind: 'task', id: 't1' }]);
    expect(world.create(specOf('staging'))).toBe(idOf(world, 'staging_db'));
  });

  test('fails its whole release, and names the volume, its writer and the ways out', () => {
    const world = new World();
    submit(world, 'prod', [specOf('prod')]);
    const specs = [specOf('staging', { service: 'web', volume: 'own' }), specOf('staging')];
    expect(() => submit(world, 'staging', specs)).toThrow(refusal);
    expect(() => submit(world, 'staging', specs)).toThrow(
      /^staging_db would write to volume data17, which prod_db of stack prod .*"name".*"external: true"/,
    );
    expect(world.store.serviceByName('staging_web')).toBeUndefined();
  });
});

describe('existing sharing', () => {
  test('continues through an update, in a further service, and in a renamed one', () => {
    const world = sharing();
    submit(world, 'prod', [specOf('prod', { labels: { version: '2' } })]);
    submit(world, 'staging', [specOf('staging'), specOf('staging', { service: 'worker' })]);
    submit(world, 'staging', [specOf('staging', { service: 'renamed' })], { prune: true });
    expect(sourceOf(world, 'staging_renamed')).toBe('data17');
    expect(sourceOf(world, 'staging_db')).toBeUndefined();
  });

  test('continues if the mount passes from one service to another', () => {
    const world = sharing();
    submit(world, 'staging', [
      specOf('staging', { volume: 'own' }),
      specOf('staging', { service: 'worker' }),
    ]);
    expect(sourceOf(world, 'staging_worker')).toBe('data17');
  });

  test('of per-slot volumes continues through a scale', () => {
    const world = sharing({ volume: perSlot });
    const id = idOf(world, 'staging_db');
    world.update(id, specOf('staging', { volume: perSlot, mode: replicas(2) }));
    expect(world.service(id).spec.Mode).toEqual(replicas(2));
  });

  test.each([
    ['service', 'service.update'],
    ['release', 'release.rollback'],
  ])('returns with the rollback of a %s and a warning, but not with a deploy', (kind, command) => {
    const world = sharing();
    const fixed = specOf('staging', { volume: 'own' });
    submit(world, 'staging', [fixed]);
    expect(() => submit(world, 'staging', [specOf('staging')])).toThrow(refusal);
    const { id, meta } = world.service(idOf(world, 'staging_db'));
    const ofService = { id, version: meta.version, spec: specOf('staging'), rollback: 'previous' };
    const ofRelease = { id: 'staging', to: 2, ignoreImages: true };
    expect(world.run(command, kind === 'service' ? ofService : ofRelease)).toMatchObject({
      warnings: expect.arrayContaining([
        expect.stringMatching(/^staging_db .* data17, which prod_db /),
      ]),
    });
    expect(sourceOf(world, 'staging_db')).toBe('data17');
  });

  test.each([
    [true, 'data17'],
    [false, undefined],
  ])('lets a removed stack return if the other has declared it: %s', (isExternal, source) => {
    const world = new World();
    world.create(specOf('tools', { isExternal }));
    record(world, { users: ['prod_db.1', 'tools_db.1'] });
    const deploy = (): unknown => world.create(specOf('prod'));
    if (isExternal) deploy();
    else expect(deploy).toThrow(refusal);
    expect(sourceOf(world, 'prod_db')).toBe(source);
  });
});

test.each([
  ['data17', 1],
  ['data18', 0],
])(
  'the rollback of a removed stack, beside one that writes to %s, has %i warnings of it',
  (volume, count) => {
    const world = new World();
    submit(world, 'prod', [specOf('prod')]);
    world.run('service.remove', { id: idOf(world, 'prod_db') });
    submit(world, 'prod2', [specOf('prod2', { volume })]);
    const result = world.run('release.rollback', { id: 'prod', to: 1, ignoreImages: true });
    const { warnings } = result as { warnings: string[] };
    expect(warnings.filter((text) => text.includes('prod2_db of stack prod2'))).toHaveLength(count);
    expect(sourceOf(world, 'prod_db')).toBe('data17');
  },
);

test('a one-off job is neither refused nor a reason to refuse', () => {
  const world = new World();
  const job = (stack: string): object => specOf(stack, { service: 'job', mode: {} });
  world.create(job('tools'), { jobDigest: 'a' });
  world.create(specOf('prod'));
  expect(world.create(job('staging'), { jobDigest: 'b' })).toBe(idOf(world, 'staging_job'));
});
