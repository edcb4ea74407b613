// The engine ignores the options of an existing volume. This module finds the declared devices and file servers that would therefore not
// be mounted.
import { relative } from 'node:path';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import type { ApiMount, ApiService } from '../../domain/model/docker-api.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { isTemplate } from '../../domain/spec/template/template.ts';
import { serverAddressIn } from '../../domain/volumes/discovery/devices.ts';
import { mapped } from '../translate/supported-fields.ts';
import { escaped } from '../read/project-files.ts';
import type { StackApi } from '../stack-api.ts';
import { type ComposeProject, withoutDefaultNames } from '../translate/stack-file.ts';

type DriverConfig = NonNullable<ApiMount['VolumeOptions']>['DriverConfig'];

/** A volume of the Compose file that names a device or a file server in its driver options. */
interface DeclaredVolume {
  readonly key: string;
  readonly name: string;
  readonly options: Labels;
}

interface Mismatch {
  readonly declared: string;
  /** The existing volume's value, or '' if it has none. */
  readonly actual: string;
}

/** An existing volume whose device or file server address differs from the Compose file, or is not set at all. */
export interface DeviceChange {
  readonly key: string;
  readonly name: string;
  readonly device: Mismatch | undefined;
  readonly addr: Mismatch | undefined;
  /** True if only `addr` differs, and the services are already deployed with the declared address. The deploy then warns, but proceeds. */
  readonly onlyWarns: boolean;
  /** The driver and options with which a deployed service mounts the volume, if any. */
  readonly deployed: DriverConfig;
}

/**
 * Returns the volumes whose declared device or file server address is not in force. It compares the Compose file with what the nodes
 * report about their volumes. If there is no such report, it compares the file with the mounts of the deployed services.
 */
export async function deviceChanges(
  api: Pick<StackApi, 'stack' | 'survey'>,
  project: ComposeProject,
  services: readonly ApiService[],
): Promise<readonly DeviceChange[]> {
  const mounts = Map.groupBy(
    services.flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? []),
    ({ Source }) => Source,
  );
  const volumes = Object.entries(withoutDefaultNames(project).volumes ?? {}).flatMap(
    ([key, volume]) => {
      const options = mapped(volume?.driver_opts ?? {}, (text) => text.replaceAll('$$', '$'));
      const name = volume?.name ?? `${api.stack}_${key}`;
      return 'device' in options || serverAddressIn(options) ? { key, name, options } : [];
    },
  );
  const names = volumes.flatMap(({ name }) => (isTemplate(name) ? [] : name));
  // Queries the nodes for these volumes. `true` also requests each copy's device and file server address.
  const surveyed = await api.survey(names, true);
  return volumes.flatMap((volume) => {
    const configs = mounts.get(volume.name)?.map((one) => one.VolumeOptions?.DriverConfig) ?? [];
    const report = surveyed.find(({ ID }) => ID === volume.name);
    return deviceChangeOf(volume, configs, report) ?? [];
  });
}

/**
 * Compares one volume's declaration with the existing volume, and returns undefined if they agree.
 * @param configs The driver and options of each deployed mount of the volume. They stand in for what the report lacks.
 * @param report What the nodes report about their copies of the volume.
 */
function deviceChangeOf(
  { key, name, options }: DeclaredVolume,
  configs: readonly DriverConfig[],
  report: ResponseOf<'volume.survey'>[number] | undefined,
): DeviceChange | undefined {
  const deployedDevices = configs.map((config) => config?.Options?.['device'] ?? '');
  const deployedAddresses = configs.flatMap((config) =>
    config?.Options ? (serverAddressIn(config.Options) ?? []) : [],
  );
  const { Devices: devices = deployedDevices } = report ?? {};
  // A manager of version 0.7 reports no addresses. Its empty list of devices still shows that no node has the volume.
  const mayExist = devices.length > 0;
  const { Addresses: addresses = mayExist ? deployedAddresses : [] } = report ?? {};

  const device = deviceMismatch(options, devices);
  const addr = addressMismatch(options, addresses);
  if (!device && !addr) return undefined;
  const onlyWarns = !device && deployedAddresses.some((one) => one === addr?.declared);
  return { key, name, device, addr, onlyWarns, deployed: configs[0] };
}

function deviceMismatch(options: Labels, devices: readonly string[]): Mismatch | undefined {
  const [declared, [actual]] = [options['device'], devices];
  if (declared === undefined || actual === undefined) return undefined;
  const isInForce = devices.some((one) => one !== '' && relative(one, declared) === '');
  return isInForce ? undefined : { declared, actual };
}

/** Returns the mismatch of a file server's address. One differing node counts, because a task with network storage may run anywhere. */
function addressMismatch(options: Labels, addresses: readonly string[]): Mismatch | undefined {
  const declared = serverAddressIn(options);
  const actual = addresses.find((one) => one !== declared);
  return declared && actual !== undefined ? { declared, actual } : undefined;
}

const mismatchLine = (field: string, mismatch: Mismatch | undefined): readonly string[] =>
  mismatch
    ? [
        `  ${field}: ${mismatch.declared} in the file, ${mismatch.actual || 'not set'} on the volume`,
      ]
    : [];

export const deviceChangeText = ({ key, name, device, addr }: DeviceChange): string =>
  [
    `volume ${name} already exists and cannot be changed, so this setting is not in force:`,
    ...mismatchLine('driver_opts.device', device),
    ...mismatchLine('addr in driver_opts.o', addr),
    `To apply it, stop the services that write to the volume, copy its data to the ${addr ? 'new server' : 'device'}, set volumes.${key}.name to an unused name, and deploy.`,
  ].join('\n  ');

/**
 * Returns the project with the deployed driver and options restored for the volumes in `changes`. Deploying the declared options would
 * replace the tasks, and hide the difference from the next deploy. It could also make a local volume look like network storage, which is
 * neither pinned to a node nor backed up.
 */
export function withDeployedDevices(
  project: ComposeProject,
  changes: readonly DeviceChange[],
): ComposeProject {
  const volumes = mapped(project.volumes ?? {}, (volume, key) => {
    const change = changes.find((one) => one.key === key);
    if (change === undefined || change.onlyWarns) return volume;
    // Without any options, a node that lacks this network volume would create an empty local one.
    if (change.device === undefined && change.deployed === undefined) return volume;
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
