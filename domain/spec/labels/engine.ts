import { limits } from '../../common/limits.ts';
import type { Labels, PortConfig, ServiceSpec } from '../../model/spec.ts';
import { ipv4Number } from '../../common/ipv4.ts';
import { invalid } from '../faults.ts';
import { itemsOf, labelOf } from './read.ts';
import { keepsAnonymous, volumeLabels } from './volume.ts';

/** Container labels for options of Docker Engine that service specs lack. Changing one replaces the tasks. */

export const engineLabels = {
  securityOptions: 'natswarm.security-opt',
  hostPorts: 'natswarm.publish.bind-host-ports',
  volumesFrom: 'natswarm.volumes.from',
  sharesVolumes: 'natswarm.volumes.shared',
} as const;

export const isSecurityOption = (option: string): boolean =>
  /^(?:apparmor=\S+|label=(?:disable|(?:user|role|type|level|filetype):\S+))$/.test(option);

/** Returns the container's security options. Only spaces separate them, because SELinux levels contain commas. */
export const securityOptionsIn = (labels: Labels = {}): readonly string[] =>
  itemsOf(labels, engineLabels.securityOptions, /\s+/);

const bindingForm = /^(\d{1,5}:\d{1,5}\/(?:tcp|udp|sctp))=(.+)$/;
const isAddress = (text: string): boolean =>
  ipv4Number(text) !== undefined || /^(?:[\da-f]{0,4}:){2,7}[\da-f.]{0,15}$/i.test(text);

/** Returns the addresses to which a host-mode port is bound. An empty list means all addresses. */
export function hostAddressesOf(port: PortConfig, labels: Labels = {}): readonly string[] {
  const key = `${port.PublishedPort ?? 0}:${port.TargetPort}/${port.Protocol}=`;
  return itemsOf(labels, engineLabels.hostPorts)
    .filter((word) => word.startsWith(key))
    .map((word) => word.slice(key.length));
}

export interface VolumeSource {
  /** The full name of a service. */
  readonly name: string;
  readonly isReadOnly: boolean;
}

/** Returns the services whose anonymous volumes these containers mount. For the same path, the last one wins. */
export const volumeSourcesIn = (labels: Labels = {}): readonly VolumeSource[] =>
  itemsOf(labels, engineLabels.volumesFrom).map((word) => ({
    name: word.replace(/:ro$/, ''),
    isReadOnly: word.endsWith(':ro'),
  }));

export const sharesVolumes = (labels: Labels = {}): boolean =>
  labelOf(labels, engineLabels.sharesVolumes) === 'true';

export function checkEngineLabels(spec: ServiceSpec): void {
  const { Labels: labels = {} } = spec.TaskTemplate.ContainerSpec;
  const option = securityOptionsIn(labels).find((one) => !isSecurityOption(one));
  if (option !== undefined)
    throw invalid(
      `label ${engineLabels.securityOptions}: invalid option "${option}": use apparmor=PROFILE, label=disable or label=type:TYPE`,
    );
  for (const word of itemsOf(labels, engineLabels.hostPorts))
    if (!isAddress(bindingForm.exec(word)?.[2] ?? ''))
      throw invalid(`label ${engineLabels.hostPorts} must be a list such as 8080:80/tcp=127.0.0.1`);
  const sources = volumeSourcesIn(labels).map(({ name }) => name.toLowerCase());
  const isOtherService = (name: string): boolean =>
    /^[\w-]{1,63}$/.test(name) && name !== spec.Name.toLowerCase();
  if (sources.length > limits.volumePeersMax || !sources.every(isOtherService))
    throw invalid(
      `label ${engineLabels.volumesFrom} must list up to ${limits.volumePeersMax} other services, each as NAME or NAME:ro`,
    );
  const isShared = labelOf(labels, engineLabels.sharesVolumes) !== undefined;
  if (isShared && !(sharesVolumes(labels) && keepsAnonymous(spec.Labels)))
    throw invalid(
      `label ${engineLabels.sharesVolumes} must be true, and requires the service label ${volumeLabels.anonymous}=keep`,
    );
}
