import { expect, test } from '@jest/globals';
import type { ComposeProject } from '../../../compose/stack-file.ts';
import { deviceChanges, withDeployedDevices } from '../../../compose/volume-drift.ts';
import type { ApiService } from '../../../domain/model/docker-api.ts';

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
