/** The engine ignores the options of a volume that exists. This module finds the declared devices that would therefore not be mounted. */
import { relative } from 'node:path';
import type { ApiMount, ApiService } from '../domain/model/docker-api.ts';
import { isTemplate } from '../domain/spec/template/template.ts';
import { mapped } from './kept-fields.ts';
import { escaped } from './project-files.ts';
import type { StackApi } from './stack-api.ts';
import { type ComposeProject, withoutUsualNames } from './stack-file.ts';

/** A volume that exists with another device than its file declares, or with none. */
export interface DeviceChange {
  readonly key: string;
  readonly name: string;
  readonly declared: string;
  /** Empty for none. */
  readonly actual: string;
  readonly deployed: NonNullable<ApiMount['VolumeOptions']>['DriverConfig'];
}

/** Compares the file with the nodes' volumes, or with the deployed services if a node has not reported. */
export async function deviceChanges(
  api: Pick<StackApi, 'stack' | 'survey'>,
  project: ComposeProject,
  services: readonly ApiService[],
): Promise<readonly DeviceChange[]> {
  const mounts = Map.groupBy(
    services.flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? []),
    ({ Source }) => Source,
  );
  const volumes = Object.entries(withoutUsualNames(project).volumes ?? {}).flatMap(
    ([key, volume]) => {
      const declared = volume?.driver_opts?.['device']?.replaceAll('$$', '$');
      const name = volume?.name ?? `${api.stack}_${key}`;
      return declared === undefined ? [] : { key, name, declared };
    },
  );
  const names = volumes.flatMap(({ name }) => (isTemplate(name) ? [] : name));
  const surveyed = await api.survey(names, true);
  return volumes.flatMap((volume) => {
    const configs = mounts.get(volume.name)?.map((one) => one.VolumeOptions?.DriverConfig) ?? [];
    const { Devices = configs.map((config) => config?.Options?.['device'] ?? '') } =
      surveyed.find(({ ID }) => ID === volume.name) ?? {};
    const [actual] = Devices;
    const isInForce = Devices.some((one) => one !== '' && relative(one, volume.declared) === '');
    return actual === undefined || isInForce ? [] : { ...volume, actual, deployed: configs[0] };
  });
}

export const deviceChangeText = ({ key, name, declared, actual }: DeviceChange): string =>
  [
    `volume ${name} already exists and cannot be changed, so this setting is not in force:`,
    `  driver_opts.device: ${declared} in the file, ${actual || 'not set'} on the volume`,
    `To apply it, stop the services that write to the volume, copy its data to the device, set volumes.${key}.name to an unused name, and deploy.`,
  ].join('\n  ');

/**
 * Gives these volumes their deployed driver and options. The declared ones would replace the tasks, hide the difference from the next
 * deploy, and make a local volume look like network storage, which is neither pinned nor backed up.
 */
export function withDeployedDevices(
  project: ComposeProject,
  changes: readonly DeviceChange[],
): ComposeProject {
  const volumes = mapped(project.volumes ?? {}, (volume, key) => {
    const change = changes.find((one) => one.key === key);
    if (change === undefined) return volume;
    const { driver: _driver, driver_opts: _options, ...others } = volume ?? {};
    const { Name, Options } = change.deployed ?? {};
    return {
      ...others,
      ...(Name && { driver: Name }),
      ...(Options && { driver_opts: mapped(Options, escaped) }),
    };
  });
  return { ...project, volumes };
}
