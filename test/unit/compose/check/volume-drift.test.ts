import { describe, expect, test } from '@jest/globals';
import type { ComposeProject } from '../../../../compose/translate/stack-file.ts';
import {
  deviceChanges,
  deviceChangeText,
  withDeployedDevices,
} from '../../../../compose/check/volume-drift.ts';
import type { ApiService } from '../../../../domain/model/docker-api.ts';

const onDevice = (device: string) => ({ type: 'none', o: 'bind', device });

const plain = { Devices: [''] };

const projectWith = (device: string, name = 'project_data'): ComposeProject => ({
  name: 'project',
  volumes: { data: { name, driver: 'local', driver_opts: onDevice(device) } },
});

function changesOf(project: ComposeProject, Source: string, Options?: object, found = {}) {
  const Mounts = [{ Source, VolumeOptions: Options && { DriverConfig: { Options } } }];
  const services = [{ Spec: { TaskTemplate: { ContainerSpec: { Mounts } } } }] as unknown;
  const survey = async (names: readonly string[]) =>
    names.map((ID) => ({ ID, Absent: false, ...found }));
  return deviceChanges({ stack: 'shop', survey }, project, services as ApiService[]);
}

test.each<[string, Parameters<typeof changesOf>, number]>([
  ['an added device', [projectWith('/a'), 'shop_data'], 1],
  ['another device', [projectWith('/a'), 'shop_data', onDevice('/b')], 1],
  ['a volume with its own name', [projectWith('/a', 'own'), 'own'], 1],
  [
    'a template',
    [projectWith('/a', 'v{{.Task.Slot}}'), 'v{{.Task.Slot}}', undefined, { Devices: [] }],
    1,
  ],
  ['the same device', [projectWith('/$$a'), 'shop_data', onDevice('/$a')], 0],
  ['a trailing slash', [projectWith('/a/'), 'shop_data', onDevice('/a')], 0],
  ['a device that 0.6 has ignored', [projectWith('/a'), 'shop_data', onDevice('/a'), plain], 1],
  ['a volume from before the stack', [projectWith('/a'), 'other', undefined, plain], 1],
  ['a restored device', [projectWith('/a'), 'shop_data', undefined, { Devices: ['/a'] }], 0],
  ['a new name', [projectWith('/a', 'new'), 'shop_data'], 0],
  ['a volume that no node has', [projectWith('/a'), 'shop_data', undefined, { Devices: [] }], 0],
])('only a device that would not be mounted is a change: %s', async (_, given, count) => {
  expect(await changesOf(...given)).toHaveLength(count);
});

test.each([
  [undefined, {}],
  [onDevice('/$b'), { driver_opts: onDevice('/$$b') }],
])('a deploy without the new device keeps the options %j', async (deployed, kept) => {
  const project = projectWith('/a');
  const changes = await changesOf(project, 'shop_data', deployed);
  expect(withDeployedDevices(project, changes).volumes).toEqual({
    data: { name: 'project_data', ...kept },
  });
});

describe('a file server’s address', () => {
  const on = (addr: string, rest = 'password=sesame') => ({
    type: 'cifs',
    o: `username=shop,addr=${addr},${rest}`,
    device: '//nas/shop',
  });
  const projectOn = (options: Record<string, string>): ComposeProject => ({
    name: 'project',
    volumes: { data: { name: 'project_data', driver_opts: options } },
  });
  const Devices = ['//nas/shop'];
  const found = (...Addresses: string[]) => ({ Devices, Addresses });

  test.each<[string, object | undefined, object, string | undefined]>([
    ['another one', on('old'), found('old'), 'refused'],
    ['an added one', undefined, found(''), 'refused'],
    ['another one after the stack’s removal', undefined, found('old'), 'refused'],
    ['another one on one of two nodes', on('old'), found('new', 'old'), 'refused'],
    ['a mismatch that is deployed', on('new'), found('old'), 'warned'],
    ['the same one', on('new'), found('new'), undefined],
    ['a return to the volume’s', on('old'), found('new'), undefined],
    ['other options', on('new', 'vers=3.0'), found('new'), undefined],
    ['a volume that no node has', on('old'), { Devices: [], Addresses: [] }, undefined],
    ['another one while a node is down', on('old'), {}, 'refused'],
    ['another one on nodes of 0.7', on('old'), { Devices }, 'refused'],
    ['the deployed one on nodes of 0.7', on('new'), { Devices }, undefined],
    ['a volume of 0.7 that was external so far', undefined, { Devices }, undefined],
    ['a volume that no node of 0.7 has', on('old'), { Devices: [] }, undefined],
    [
      'a deployed one with another device',
      on('new'),
      { ...found('old'), Devices: ['/'] },
      'refused',
    ],
  ])('%s', async (_, deployed, survey, outcome) => {
    const [change] = await changesOf(projectOn(on('NEW')), 'shop_data', deployed, survey);
    expect(change && (change.onlyWarns ? 'warned' : 'refused')).toBe(outcome);
  });

  test('is the only part of the option in the message', async () => {
    const changes = await changesOf(projectOn(on('new')), 'shop_data', on('old'));
    const text = changes.map(deviceChangeText).join();
    expect(text).toContain('addr in driver_opts.o: new in the file, old on the volume');
    expect(text).not.toMatch(/sesame|username/);
  });

  test.each([
    ['the deployed options', on('old'), on('old')],
    ['the declared options if none are deployed', undefined, on('new')],
    ['the other changes of a deployed mismatch', on('new', 'vers=3.0'), on('new')],
  ])('that is not in force keeps %s', async (_, deployed, kept) => {
    const project = projectOn(on('new'));
    const changes = await changesOf(project, 'shop_data', deployed, found('old'));
    expect(withDeployedDevices(project, changes).volumes?.['data']?.driver_opts).toEqual(kept);
  });
});
