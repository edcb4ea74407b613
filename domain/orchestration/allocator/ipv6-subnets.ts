import { daemonFault, Fault } from '../../common/errors.ts';
import { addressRanges, type IpamConfig, type SubnetConfig } from '../../model/network.ts';
import {
  blocksOverlap,
  blockSize,
  blockText,
  ipBlock,
  type IpBlock,
  ipNumber,
  ipText,
} from '../../common/ip.ts';
import { textDigest } from '../network/table-digest.ts';
import { ipamErrors } from '../../spec/ipam.ts';
import type { View } from '../../store/view.ts';

type Ipv6Config = Required<SubnetConfig>['ipv6'];

interface Taken extends IpBlock {
  readonly by: string;
}

/**
 * Returns an IPv6 subnet for a new network: the requested one, or a free one from the pools. Throws a Fault if it is in use
 * or too small.
 * @param ipv4 The IPv4 subnet that the IPv6 subnet is paired with, as a CIDR.
 * @param own The network's other IPv6 subnets. This function appends the new subnet to the array.
 */
export function ipv6For(
  view: View,
  ipv4: string,
  config: IpamConfig = {},
  own: IpBlock[] = [],
): Ipv6Config {
  const taken = [...takenBlocks(view), ...own.map((one) => ({ ...one, by: 'the same network' }))];
  const block = ipBlock(config.Subnet ?? '') ?? freeBlock(view, taken);
  requireFree(block, taken);
  own.push(block);
  const { AuxiliaryAddresses = {}, Gateway, IPRange } = config;
  const others = new Set(Object.values(AuxiliaryAddresses).map(ipNumber));
  let gateway = block.first + 1n;
  while (others.has(gateway)) gateway += 1n;
  requireCapacity(IPRange ?? blockText(block), ipv4);
  return {
    subnet: blockText(block),
    // Normalize the address as Docker Engine does.
    gateway: ipText(ipNumber(Gateway ?? '') ?? gateway),
    ...(IPRange !== undefined && { range: IPRange }),
  };
}

/** Throws if the IPv6 range is smaller than the IPv4 subnet. Each IPv4 address needs a counterpart (`domain/orchestration/network/dual-stack.ts`). */
function requireCapacity(range: string, ipv4: string): void {
  const [own, other] = [ipBlock(range), ipBlock(ipv4)];
  if (own === undefined || other === undefined || blockSize(own) >= blockSize(other)) return;
  throw new Fault(
    'InvalidArgument',
    `${range} has fewer addresses than ${ipv4}: choose a larger IPv6 range, such as a /64`,
  );
}

function takenBlocks(view: View): Taken[] {
  const taken: Taken[] = [];
  for (const network of view.list('network'))
    for (const { ipv6 } of addressRanges(network)) {
      const block = ipBlock(ipv6?.subnet ?? '');
      if (block !== undefined) taken.push({ ...block, by: `network ${network.spec.Name}` });
    }
  for (const { id, status, description } of view.list('node'))
    for (const address of new Set([status.addr, description?.dataAddr])) {
      const number = ipNumber(address ?? '');
      if (number !== undefined) taken.push({ first: number, last: number, by: `node ${id}` });
    }
  return taken;
}

function requireFree(block: IpBlock, taken: readonly Taken[]): void {
  const other = taken.find((range) => blocksOverlap(range, block));
  if (other === undefined) return;
  const what = blockSize(other) > 1n ? blockText(other) : ipText(other.first);
  throw new Fault(
    'InvalidArgument',
    `invalid pool request: Pool overlaps with other one on this address space: ${blockText(block)} with ${what} of ${other.by}`,
  );
}

const subnetSize = 1n << 64n;

/** Throws a Fault for a pool of `swarm init` from which networks can get no subnet. */
export function checkIpv6Pool(pool: string): void {
  const block = ipBlock(pool);
  const isSmall = block !== undefined && blockSize(block) < subnetSize;
  const [flaw] = isSmall ? ['each network needs a /64 of it'] : ipamErrors({ Subnet: pool });
  if (flaw !== undefined)
    throw daemonFault('InvalidArgument', `invalid base pool ${pool}: ${flaw}`);
}

/**
 * Returns the cluster's IPv6 pools. The default pool is `fd`, then forty bits that differ between clusters (RFC 4193), which leaves sixteen
 * bits for the subnet.
 */
function poolsOf(view: View): readonly IpBlock[] {
  const { id = '', defaultAddrPool = [] } = view.cluster() ?? {};
  const given = defaultAddrPool.filter((pool) => pool.includes(':'));
  if (given.length > 0) return given.flatMap((pool) => ipBlock(pool) ?? []);
  const first = ((0xfdn << 40n) + (BigInt(textDigest(id)) % (1n << 40n))) << 80n;
  return [{ first, last: first + (1n << 80n) - 1n }];
}

function freeBlock(view: View, taken: readonly Taken[]): IpBlock {
  const sorted = taken.toSorted((a, b) => Number(a.first - b.first));
  const blockAt = (first: bigint): IpBlock => ({ first, last: first + subnetSize - 1n });
  for (const pool of poolsOf(view)) {
    let block = blockAt(pool.first);
    for (const range of sorted)
      if (blocksOverlap(range, block)) block = blockAt((range.last / subnetSize + 1n) * subnetSize);
    if (block.last <= pool.last) return block;
  }
  throw new Fault(
    'FailedPrecondition',
    'all IPv6 address pools have been fully subnetted: choose a subnet with --subnet, or remove networks that are not needed',
  );
}
