/** How the routing mesh publishes the ports of a service, from labels, because Docker's spec has no fields for it. */

import type { Labels, PortConfig } from '../../model/spec.ts';
import { ipv4Number } from '../../common/ipv4.ts';
import type { ServiceRow } from '../../model/network-rows.ts';
import { invalid } from '../faults.ts';
import { checkBooleanLabel, labelOf } from './read.ts';

export const takeOverLabel = 'natswarm.publish.take-over';
const names = {
  hidesClients: 'natswarm.publish.snat',
  prefersLocal: 'natswarm.publish.prefer-local',
  bind: 'natswarm.publish.bind',
  bindPorts: 'natswarm.publish.bind-ports',
  takesOver: takeOverLabel,
} as const;
export const publishLabels = Object.values(names);

export type Publishing = Required<Pick<ServiceRow, 'hidesClients' | 'prefersLocal'>> &
  Pick<ServiceRow, 'bind' | 'takesOver'>;

/** Matches a Linux interface name. Names of only digits and dots are excluded, so that a mistyped address is refused. */
const interfaceName = /^(?![\d.]+$)[\w.-]{1,15}$/;
const isBindTarget = (text: string): boolean =>
  ipv4Number(text) !== undefined || interfaceName.test(text);

/** Matches an entry of the label `bind-ports`: `PORT=TARGET` or `PORT/PROTOCOL=TARGET`. */
const bindingForm = /^([1-9]\d{0,4})(?:\/(tcp|udp|sctp))?=(.*)$/;

/**
 * Returns the address or interface to which each individually bound port is published, by a key such as `8181/tcp`. A malformed entry
 * gets an empty target, which `checkPublishLabels` refuses.
 */
export function portBindingsIn(labels: Labels): ReadonlyMap<string, string> {
  const bindings = new Map<string, string>();
  for (const entry of labelOf(labels, names.bindPorts)?.split(',') ?? []) {
    const [, port = '', protocol = 'tcp', bindTarget = ''] = bindingForm.exec(entry.trim()) ?? [];
    bindings.set(`${port}/${protocol}`, bindTarget);
  }
  return bindings;
}

export function checkPublishLabels(labels: Labels): void {
  if (![...portBindingsIn(labels).values()].every(isBindTarget))
    throw invalid(`label ${names.bindPorts} must be a list such as 8181=127.0.0.1,53/udp=eth1`);
  for (const name of [names.hidesClients, names.prefersLocal, names.takesOver])
    checkBooleanLabel(labels, name);
  const bindTarget = labelOf(labels, names.bind);
  if (bindTarget !== undefined && !isBindTarget(bindTarget))
    throw invalid(`label ${names.bind} must be an IPv4 address or the name of a network interface`);
}

/** Returns how a service's ports are published. It ignores invalid values, which earlier versions may have stored. */
export function publishingOf(labels: Labels): Publishing {
  const bindTarget = labelOf(labels, names.bind);
  return {
    hidesClients: labelOf(labels, names.hidesClients) === 'true',
    prefersLocal: labelOf(labels, names.prefersLocal) === 'true',
    ...(bindTarget !== undefined && isBindTarget(bindTarget) && { bind: bindTarget }),
    ...(labelOf(labels, names.takesOver) === 'true' && { takesOver: true }),
  };
}

/** Splits the ports into those that the label `bind-ports` binds to an address or interface (`boundPorts`), and all others. */
export function splitByBinding(
  all: readonly PortConfig[],
  labels: Labels,
): Pick<ServiceRow, 'ports' | 'boundPorts'> {
  const bindings = portBindingsIn(labels);
  const bindOf = (port: PortConfig): string =>
    bindings.get(`${port.PublishedPort}/${port.Protocol}`) ?? '';
  const boundPorts = all
    .map((port) => ({ ...port, bind: bindOf(port) }))
    .filter(({ bind }) => isBindTarget(bind));
  return {
    ports: all.filter((port) => bindOf(port) === ''),
    ...(boundPorts.length > 0 && { boundPorts }),
  };
}
