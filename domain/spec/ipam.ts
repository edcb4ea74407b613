import type { IpamConfig } from '../model/network.ts';
import { blockSize, blockText, ipBlock, type IpBlock, ipNumber, isWithin } from '../common/ip.ts';

/** The smallest subnet, in addresses. It must hold a gateway and at least one container. */
const subnetSizeMin = 4n;

export const isIpv6 = ({ Subnet, IPRange, Gateway }: IpamConfig): boolean =>
  [Subnet, IPRange, Gateway].some((text) => text?.includes(':') === true);

/** Returns how many subnets a network needs per IP version. With IPv6, both have equally many, and the cluster picks the missing ones. */
export function subnetCount(all: readonly IpamConfig[]): number {
  const ofIpv6 = all.filter(isIpv6).length;
  return Math.max(1, ofIpv6, all.length - ofIpv6);
}

/** Lists all errors in an address range, with the texts of Docker's daemon where it has them. */
export function ipamErrors(config: IpamConfig): readonly string[] {
  const { Subnet = '', IPRange, Gateway, AuxiliaryAddresses = {} } = config;
  const subnet = ipBlock(Subnet);
  if (subnet === undefined) return [`invalid subnet ${Subnet}: invalid CIDR block notation`];

  const errors: string[] = [];
  const addError = (what: string, error: string | undefined): void => {
    if (error !== undefined) errors.push(`invalid ${what}: ${error}`);
  };
  addError(`subnet ${Subnet}`, subnetError(Subnet, subnet));
  if (IPRange !== undefined) addError(`ip-range ${IPRange}`, rangeError(IPRange, subnet));
  if (Gateway !== undefined) addError(`gateway ${Gateway}`, addressError(Gateway, subnet));
  for (const [name, address] of Object.entries(AuxiliaryAddresses))
    addError(`auxiliary address ${name}`, addressError(address, subnet));
  return errors;
}

/** The IPv6 ranges for hosts: global addresses, and unique local ones. */
const ipv6HostRanges = ['2000::/3', 'fc00::/7'].flatMap((cidr) => ipBlock(cidr) ?? []);

function subnetError(text: string, subnet: IpBlock): string | undefined {
  if (blockText(subnet) !== text) return `it should be ${blockText(subnet)}`;
  if (text.includes(':') && !ipv6HostRanges.some((range) => isWithin(range, subnet.first)))
    return 'it is not a range for hosts; choose one that begins with fd';
  return blockSize(subnet) < subnetSizeMin ? 'it is too small for a gateway and a task' : undefined;
}

function rangeError(text: string, subnet: IpBlock): string | undefined {
  const range = ipBlock(text);
  if (range === undefined) return 'invalid CIDR block notation';
  if (blockText(range) !== text) return `it should be ${blockText(range)}`;
  if (blockSize(range) > blockSize(subnet))
    return `CIDR block is bigger than its parent subnet ${blockText(subnet)}`;
  if (!isWithin(subnet, range.first))
    return `parent subnet ${blockText(subnet)} doesn't contain ip-range`;
  return undefined;
}

function addressError(text: string, subnet: IpBlock): string | undefined {
  const address = ipNumber(text);
  if (address === undefined) return 'invalid address';
  if (!isWithin(subnet, address))
    return `parent subnet ${blockText(subnet)} doesn't contain this address`;
  if (address === subnet.first) return 'it is the address of the subnet itself';
  const isBroadcast = address === subnet.last && !text.includes(':');
  return isBroadcast ? 'it is the broadcast address of the subnet' : undefined;
}
