/** Converts the body of `POST /networks/create` to the stored spec, with Docker's errors (swarm-compat §2.8). */
import { daemonFault, Fault } from '../common/errors.ts';
import { limits } from '../common/limits.ts';
import { type IpamConfig, mtuOption, type NetworkSpec, vniOption } from '../model/network.ts';
import { ipBlock } from '../common/ip.ts';
import { compact } from '../common/compact.ts';
import type { TypeOf } from '../model/decode.ts';
import {
  always,
  boolType,
  decode,
  listType,
  omitEmpty,
  pointer,
  stringMap,
  struct,
  textType,
} from '../model/decode.ts';
import { badRequest, invalid } from './faults.ts';
import { quote } from './go-text.ts';
import { ipamErrors, isIpv6, subnetCount } from './ipam.ts';
import { checkName } from './name.ts';
import { localDrivers } from './networks.ts';

const createType = struct('network.CreateRequest', {
  Name: always(textType()),
  // Names are always unique here.
  CheckDuplicate: omitEmpty(boolType),
  Driver: always(textType()),
  Scope: always(textType()),
  // The field exists from API version 1.48 on.
  EnableIPv4: pointer(boolType, 48),
  EnableIPv6: pointer(boolType),
  IPAM: pointer(
    struct('network.IPAM', {
      Driver: always(textType()),
      Options: always(stringMap),
      Config: always(
        listType(
          struct('network.IPAMConfig', {
            Subnet: omitEmpty(textType()),
            IPRange: omitEmpty(textType()),
            Gateway: omitEmpty(textType()),
            AuxiliaryAddresses: omitEmpty(stringMap),
          }),
        ),
      ),
    }),
  ),
  Internal: always(boolType),
  Attachable: always(boolType),
  Ingress: always(boolType),
  ConfigOnly: always(boolType),
  ConfigFrom: pointer(struct('network.ConfigReference', { Network: always(textType()) })),
  Options: always(stringMap),
  Labels: always(stringMap),
});
type Wire = TypeOf<typeof createType>;

/** Returns the Docker plugin that a new network needs and whether the request has swarm scope, or undefined if it needs none. */
export function networkPluginIn(
  input: unknown,
  apiVersion: string,
): { readonly driver: string; readonly isForSwarm: boolean } | undefined {
  const { Driver: driver, Scope } = decode(createType, input, apiVersion);
  return needsPlugin(driver) ? { driver, isForSwarm: Scope === 'swarm' } : undefined;
}

/** Reports whether a request asks for an overlay network, which is the default. */
const isOverlayDriver = (driver: string): boolean => driver === '' || driver === 'overlay';

const needsPlugin = (driver: string): boolean =>
  !isOverlayDriver(driver) && driver !== 'host' && !localDrivers.has(driver);

/**
 * Returns the spec of a new network. Throws the errors of Docker's daemon first, then those of Swarm's manager.
 * @param plugin the full name of the plugin that it needs; undefined if there is none
 */
export function networkSpecFrom(input: unknown, apiVersion: string, plugin?: string): NetworkSpec {
  const wire = decode(createType, input, apiVersion);
  checkNameNotReserved(wire.Name);
  checkIpam(wire);
  checkDriver(wire, plugin !== undefined);
  checkManagerRules(wire);
  if (isOverlayDriver(wire.Driver)) checkOptions(wire);
  const { Name, Labels, Options, Internal, Attachable, Ingress, IPAM, ConfigFrom } = wire;
  return {
    Name,
    Labels,
    Driver: storedDriverName(wire.Driver, plugin),
    Options,
    Internal,
    Attachable,
    Ingress,
    ...(wantsIpv6(wire) && { EnableIPv6: true }),
    IPAM: {
      Driver: 'default',
      Options: IPAM?.Options ?? {},
      Config: (IPAM?.Config ?? []).map((config): IpamConfig => compact(config)).toSorted(byAddress),
    },
    ...(ConfigFrom && ConfigFrom.Network !== '' && { ConfigFrom: ConfigFrom.Network }),
  };
}

/** Returns the driver's name for the spec. A plugin is stored under its full name. */
function storedDriverName(requested: string, plugin: string | undefined): string {
  if (needsPlugin(requested) && plugin) return plugin;
  return requested === '' ? 'overlay' : requested;
}

/** Sorts subnets by address. Clients send them in a random order, and tasks get addresses from the first one that is not full. */
const byAddress = ({ Subnet: a = '' }: IpamConfig, { Subnet: b = '' }: IpamConfig): number =>
  (ipBlock(a)?.first ?? 0n) < (ipBlock(b)?.first ?? 0n) ? -1 : 1;

/** Throws for an empty name, and for the names of the networks that every engine already has. */
function checkNameNotReserved(name: string): void {
  if (name.trim() === '') throw badRequest('invalid name: name is empty');
  if (name === 'bridge' || name === 'host') throw existsFault(name);
  if (name === 'none' || name === 'default')
    throw daemonFault(
      'PermissionDenied',
      `operation is not permitted on predefined ${name} network`,
    );
}

/** Returns Docker's error for a network name that is taken. */
export const existsFault = (name: string): Fault =>
  daemonFault('AlreadyExists', `network with name ${name} already exists`);

function checkIpam(wire: Wire): void {
  const errors = (wire.IPAM?.Config ?? []).flatMap(ipamErrors);
  if (errors.length > 0) throw badRequest(['invalid network config:', ...errors].join('\n'));
  if (wire.EnableIPv4 === false)
    throw badRequest('IPv4 cannot be disabled in a Swarm scoped network');
  checkSubnetCount(wire);
}

/** Reports whether the network gets IPv6. An IPv6 subnet implies `EnableIPv6`, although Swarm never sets it up without the flag. */
const wantsIpv6 = ({ EnableIPv6, IPAM }: Wire): boolean =>
  EnableIPv6 === true || IPAM?.Config?.some(isIpv6) === true;

function checkSubnetCount({ IPAM }: Wire): void {
  if ((IPAM?.Config?.length ?? 0) > limits.subnetsPerNetworkMax)
    throw invalid(`a network can have ${limits.subnetsPerNetworkMax} subnets at most`);
}

/** Throws if the driver is unavailable, or does not allow this kind of network: ingress, or one configured by another network. */
function checkDriver(wire: Wire, hasPlugin: boolean): void {
  const { Driver, Ingress, ConfigOnly, ConfigFrom } = wire;
  if (ConfigOnly)
    throw daemonFault(
      'PermissionDenied',
      'configuration network can only contain network specific fields. Network operator fields like [ ingress | internal | attachable | scope ] are not supported.',
    );
  const isOverlay = isOverlayDriver(Driver);
  if (Ingress && !isOverlay)
    throw daemonFault('PermissionDenied', 'Ingress network can only be global scope network');
  if (Driver === 'host')
    throw daemonFault('PermissionDenied', 'only one instance of "host" network is allowed');
  if (needsPlugin(Driver) && !hasPlugin)
    throw daemonFault('NotFound', `plugin ${quote(Driver)} not found`);
  if ((ConfigFrom?.Network ?? '') === '') return;
  if (isOverlay) throw badRequest('an overlay network cannot use a configuration network');
  if (hasOwnConfiguration(wire))
    throw badRequest(
      'user specified configurations are not supported if the network depends on a configuration network',
    );
}

const hasOwnConfiguration = ({ IPAM, Options }: Wire): boolean =>
  (IPAM?.Config ?? []).length > 0 || Object.keys(Options).length > 0;

const predefinedLabel = 'com.docker.swarm.predefined';

/** Throws the errors that Swarm's manager reports, after Docker's daemon has accepted the request. */
function checkManagerRules({ Name, Labels, Ingress, Attachable, IPAM }: Wire): void {
  if (Ingress && Attachable) throw invalid('ingress network cannot be attachable');
  checkName(Name);
  if (Object.hasOwn(Labels, predefinedLabel))
    throw new Fault(
      'PermissionDenied',
      `label ${predefinedLabel} is for internally created predefined networks and cannot be applied by users`,
    );
  const ipamDriver = IPAM?.Driver ?? '';
  if (ipamDriver !== '' && ipamDriver.toLowerCase() !== 'default')
    throw invalid(`error during lookup of plugin ${ipamDriver}`);
}

/** The valid ranges of the numeric driver options that natswarm uses. Swarm validates them only on the nodes. */
const numberOptions: Readonly<Record<string, { readonly least: number; readonly most: number }>> = {
  /** The minimum for IPv4, and the largest size of a packet. */
  [mtuOption]: { least: 68, most: 65_535 },
  /** 24 bits, without the range in which the identifiers of Swarm's networks begin. */
  [vniOption]: { least: 4_097, most: 2 ** 24 - 1 },
};

/** The smallest MTU that IPv6 allows. */
const ipv6MtuMin = 1_280;

/** Throws for an invalid MTU or VXLAN identifier in the options of an overlay network. */
function checkOptions(wire: Wire): void {
  const { Options: options, IPAM } = wire;
  const subnets = subnetCount(IPAM?.Config ?? []);
  for (const [name, { least, most }] of Object.entries(numberOptions)) {
    const value = Object.hasOwn(options, name) ? options[name] : undefined;
    if (value === undefined) continue;
    // The option for VXLAN identifiers (VNIs) lists one VNI per subnet. One extra item is read, to detect a list that is too long.
    const numbers = name === vniOption ? value.split(',', subnets + 1) : [value];
    const isValid = (one: string): boolean =>
      /^\d{1,9}$/.test(one) && Number(one) >= least && Number(one) <= most;
    if (!numbers.every(isValid))
      throw invalid(`option ${name} must be a whole number from ${least} to ${most}`);
    if (numbers.length > subnets)
      throw invalid(`option ${name} has more numbers than the network has subnets`);
    if (name === mtuOption && wantsIpv6(wire) && Number(value) < ipv6MtuMin)
      throw invalid(`option ${name} must be at least ${ipv6MtuMin} on a network with IPv6`);
  }
}
