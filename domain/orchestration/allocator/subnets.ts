import { Fault } from '../../common/errors.ts';
import {
  type AddressRange,
  addressRanges,
  type IpamConfig,
  type NetworkSpec,
  type OverlayConfig,
  type SubnetConfig,
  subnetsOf,
  vniOption,
} from '../../model/network.ts';
import type { Cluster } from '../../model/objects.ts';
import type { IpBlock } from '../../common/ip.ts';
import {
  cidrText,
  ipv4Block,
  ipv4Number,
  ipv4Text,
  isIn,
  overlap,
  type Range,
  sizeOf,
} from '../../common/ipv4.ts';
import { compact } from '../../common/compact.ts';
import { isIpv6, subnetCount } from '../../spec/ipam.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';
import { ipv6For } from './ipv6-subnets.ts';

// Chooses the IPv4 subnets and VXLAN identifiers (VNIs) of a new network. The entry point is `overlayFor`.
//
// A requested subnet must not overlap another network, a node's address, or an address that a task still has. Without a request, the
// subnet comes from the swarm's address pools. Users' networks are taken from the start of the pools. The ingress network and the HTTPS
// proxy's network are larger, and are taken from the end.

/** Addresses that new networks must not use, and their owner, such as `network web`. */
interface Taken extends Range {
  readonly owner: string;
}

/** VXLAN network identifiers: Swarm's first one for the ingress network, and the rest of the 24 bits. */
const vnis = { ingress: 4_096, first: 4_097, last: 2 ** 24 - 1 } as const;
/** Longest prefix that is used; earlier versions accepted longer ones. */
const prefixLengthMax = 29;
/** Size limits of the networks that many services share. Each is preferably placed in the last `blocks` blocks of its size in the pool. */
const large = {
  ingress: { sizeMax: 2 ** 16, blocks: 1 },
  proxy: { sizeMax: 2 ** 13, blocks: 16 },
} as const;
/** The largest fraction of a pool that one of the `large` networks uses. */
const largeShare = 1 / 16;
/** What a subnet is for: the ingress network, the HTTPS proxy's network, or a network that a user creates. */
type SubnetPurpose = keyof typeof large | 'user';

/**
 * Returns a new overlay network's configuration, with the requested subnets and free ones for those not specified. Throws a Fault if a
 * subnet overlaps another, or if none is free.
 */
export function overlayFor(
  view: View,
  spec: NetworkSpec,
  use: SubnetPurpose = spec.Ingress ? 'ingress' : 'user',
): OverlayConfig {
  const all = spec.IPAM.Config;
  const ipv4Configs = all.filter((config) => !isIpv6(config));
  const ipv6Configs = all.filter(isIpv6);
  const taken = [...takenRanges(view)];
  const ownIpv6Blocks: IpBlock[] = [];
  const subnets = vnisFor(view, spec, subnetCount(all)).map((vni, i): SubnetConfig => {
    const config = ipv4Configs[i] ?? {};
    const block = requestedSubnet(config.Subnet, taken) ?? chosenSubnet(view, use, taken);
    taken.push({ ...block, owner: 'the same network' });
    const subnet = subnetWith(block, config, vni);
    return spec.EnableIPv6 === true
      ? { ...subnet, ipv6: ipv6For(view, subnet.subnet, ipv6Configs[i], ownIpv6Blocks) }
      : subnet;
  });
  const [first, ...more] = subnets as [SubnetConfig, ...SubnetConfig[]];
  return more.length === 0 ? first : { ...first, more };
}

/** Returns the address ranges for a new network of a Docker plugin. It works like `overlayFor`, without VXLAN identifiers. */
export const rangesFor = (view: View, spec: NetworkSpec): readonly AddressRange[] =>
  subnetsOf(overlayFor(view, spec)).map(({ subnet, gateway, range, ipv6 }) =>
    compact({ subnet, gateway, range, ipv6 }),
  );

/** Returns the subnet that the user has requested, or undefined if there is none. Throws a Fault if it is in use. */
function requestedSubnet(cidr = '', taken: readonly Taken[]): Range | undefined {
  const subnet = ipv4Block(cidr);
  if (subnet !== undefined) requireFree(subnet, taken);
  return subnet;
}

/** Builds a subnet's configuration. The default gateway is the first address that the user has not reserved. */
function subnetWith(subnet: Range, config: IpamConfig, vni: number): SubnetConfig {
  const auxiliary = new Set(Object.values(config.AuxiliaryAddresses ?? {}));
  let gateway = subnet.first + 1;
  while (auxiliary.has(ipv4Text(gateway))) gateway += 1;
  return {
    vni,
    subnet: cidrText(subnet),
    gateway: config.Gateway ?? ipv4Text(gateway),
    ...(config.IPRange !== undefined && { range: config.IPRange }),
  };
}

/** Returns the IPv4 ranges in use, sorted by first address. Containers of a removed network keep their addresses until they stop. */
function takenRanges(view: View): readonly Taken[] {
  const taken: Taken[] = [];
  const add = (range: Range | undefined, owner: string): void => {
    if (range !== undefined) taken.push({ ...range, owner });
  };
  const addOne = (address: string | undefined, owner: string): void => {
    const number = address === undefined ? undefined : ipv4Number(address);
    if (number !== undefined) add({ first: number, last: number }, owner);
  };
  for (const network of view.list('network'))
    for (const { subnet } of addressRanges(network))
      add(ipv4Block(subnet), `network ${network.spec.Name}`);
  for (const { id, status, description } of view.list('node'))
    for (const address of new Set([status.addr, description?.dataAddr]))
      addOne(address, `node ${id}`);
  for (const { id, status, addresses = [] } of view.list('task'))
    if (!isTerminal(status.state))
      for (const { networkId, address } of addresses)
        if (view.get('network', networkId) === undefined) addOne(address, `task ${id}`);
  return taken.sort((a, b) => a.first - b.first);
}

/** For each attempt of `chosenSubnet`, the size (in addresses) of the largest node-local network that it avoids. */
const rangeSizesMax = [2 ** 20, 2 ** 16, 0];

/**
 * Finds a free subnet that overlaps no route that a node already has, because an engine refuses the subnet of another network. That may be
 * impossible, for example if a VPN routes all private addresses. So there are three attempts: the first avoids the nodes' ranges up to a
 * /12, the second avoids only ranges up to a /16, and the last ignores the nodes' ranges.
 */
function chosenSubnet(view: View, use: SubnetPurpose, taken: readonly Taken[]): Range {
  const ranges = new Set(
    [...view.list('node')].flatMap(({ description }) => description?.ranges ?? []),
  );
  const ofNodes = [...ranges].flatMap((cidr) => ipv4Block(cidr) ?? []);
  for (const sizeMax of rangeSizesMax) {
    const avoided = ofNodes.filter((range) => sizeOf(range) <= sizeMax);
    const all = [...taken, ...avoided].toSorted((a, b) => a.first - b.first);
    const found = freeSubnet(view.cluster(), use, all);
    if (found !== undefined) return found;
  }
  throw new Fault(
    'FailedPrecondition',
    'all predefined address pools have been fully subnetted: choose a subnet with --subnet, or remove networks that are not needed',
  );
}

function requireFree(subnet: Range, taken: readonly Taken[]): void {
  const other = taken.find((range) => overlap(range, subnet));
  if (other === undefined) return;
  const what = sizeOf(other) > 1 ? cidrText(other) : ipv4Text(other.first);
  throw new Fault(
    'InvalidArgument',
    `invalid pool request: Pool overlaps with other one on this address space: ${cidrText(subnet)} with ${what} of ${other.owner}`,
  );
}

/** Returns a free subnet, if any. It searches from the start of the pools, or from the end for the ingress and proxy networks. */
function freeSubnet(
  cluster: Pick<Cluster, 'defaultAddrPool' | 'subnetSize'> | undefined,
  use: SubnetPurpose,
  taken: readonly Range[],
): Range | undefined {
  const pools = (cluster?.defaultAddrPool ?? []).flatMap((cidr) => ipv4Block(cidr) ?? []);
  const size = 2 ** (32 - Math.min(prefixLengthMax, cluster?.subnetSize ?? 0));
  const [firstPool, ...otherPools] = pools;
  if (firstPool === undefined) return undefined;
  const largeBlock = use === 'user' ? undefined : largeSubnet(pools, size, taken, use);
  if (largeBlock !== undefined) return largeBlock;
  // The very first subnet is used last, since in Swarm it belongs to the ingress network.
  const afterFirstSubnet = { first: firstPool.first + size, last: firstPool.last };
  return freeIn([afterFirstSubnet, ...otherPools, firstPool], size, taken);
}

/** Returns a subnet for the ingress or proxy network from the largest pool, preferably at its end, or undefined if none is free. */
function largeSubnet(
  pools: readonly Range[],
  sizeMin: number,
  taken: readonly Range[],
  use: keyof typeof large,
): Range | undefined {
  const [pool] = pools.toSorted((a, b) => sizeOf(b) - sizeOf(a));
  if (pool === undefined) return undefined;
  const size = Math.max(sizeMin, Math.min(large[use].sizeMax, sizeOf(pool) * largeShare));
  const first = Math.max(pool.first, pool.last - large[use].blocks * size + 1);
  return freeIn([{ first, last: pool.last }, pool], size, taken);
}

/** Finds the first free block of `size` addresses. Each of the `places` must begin at a block boundary, and `taken` must be sorted. */
function freeIn(
  places: readonly Range[],
  size: number,
  taken: readonly Range[],
): Range | undefined {
  for (const place of places) {
    let at = place.first;
    for (const range of taken) {
      if (range.first >= at + size) break;
      // If the range overlaps the candidate block, the next candidate begins at the first block boundary after the range.
      if (range.last >= at) at = Math.ceil((range.last + 1) / size) * size;
    }
    const block = { first: at, last: at + size - 1 };
    if (isIn(place, block.last)) return block;
  }
  return undefined;
}

/**
 * Returns `count` VXLAN identifiers, starting with the requested ones. New ones derive from the log index, so that they are not reused
 * soon: a node may still have the device of a removed network.
 */
function vnisFor(view: View, { Ingress, Options }: NetworkSpec, count: number): readonly number[] {
  const taken = new Set<number>();
  for (const { overlay } of view.list('network'))
    for (const { vni } of overlay === undefined ? [] : subnetsOf(overlay)) taken.add(vni);
  const found = (Options[vniOption]?.split(',') ?? []).map(Number);
  for (const vni of found) {
    if (taken.has(vni))
      throw new Fault('InvalidArgument', `another network has the VXLAN identifier ${vni}`);
    taken.add(vni);
  }
  if (Ingress && found.length === 0 && !taken.has(vnis.ingress)) found.push(vnis.ingress);
  let vni = vnis.first + (view.index % (vnis.last - vnis.first + 1));
  while (found.length < count) {
    while (taken.has(vni)) vni = vni === vnis.last ? vnis.first : vni + 1;
    taken.add(vni);
    found.push(vni);
  }
  return found;
}
