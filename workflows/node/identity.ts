import { isIP } from 'node:net';
import { splitHostPort } from '../../daemon/node/addresses.ts';
import { addressText } from '../../domain/common/address.ts';
import type { Facts } from './facts.ts';
import type { Member } from './members.ts';

// Checks the hostname and advertise address of a server that is about to join a swarm.

interface Candidate {
  readonly name: string;
  readonly facts: Facts;
}

/** Compares hostnames case-insensitively, as placement constraints do. */
const hasHostname = ({ hostname }: Facts, other = ''): boolean =>
  hostname?.toLowerCase() === other.toLowerCase();

/** Reports whether the server is in no swarm and not joining one. A pending join may complete, and its own node would be a namesake. */
const isNew = ({ nodeId, swarmState }: Facts): boolean =>
  nodeId === undefined && swarmState !== 'pending';

/** Returns the nodes that have the same hostname as a server that is about to join. */
export const namesakes = (facts: Facts, members: readonly Member[]): readonly Member[] =>
  isNew(facts) ? members.filter(({ Description }) => hasHostname(facts, Description.Hostname)) : [];

/** Returns an error message if a new server's hostname is taken. A node that is down does not count, because the server may replace it. */
export function hostnameObstacle(
  server: Candidate,
  servers: readonly Candidate[],
  members: readonly Member[],
): string | undefined {
  const { facts } = server;
  if (!isNew(facts)) return undefined;
  const node = namesakes(facts, members).find(({ Status }) => Status.State !== 'down');
  const other = servers.find((one) => one !== server && hasHostname(facts, one.facts.hostname));
  const owner = node === undefined ? other?.name : `node ${node.ID}`;
  if (owner === undefined) return undefined;
  return `its hostname ${facts.hostname} is also that of ${owner}, so node names would be ambiguous. Run "hostnamectl set-hostname NAME" there, and restart Docker Engine if it is running`;
}

/** Returns why `--advertise-addr` cannot take effect on a server, or undefined if it can. */
export function addressObstacle(
  { nodeId, nodeAddr, addresses = '' }: Facts,
  members: readonly Member[],
  given: string,
): string | undefined {
  if (given === '') return undefined;
  const endpoint = isIP(given) === 0 ? splitHostPort(given) : undefined;
  const { host, port } = endpoint ?? { host: given, port: '' };
  const isInterfaceName = isIP(addressText(host)) === 0;
  const wanted = isInterfaceName ? addressesOfInterface(host, addresses) : [addressText(host)];
  if (wanted.length === 0 && addresses !== '')
    return `--advertise-addr ${given} is neither an IP address nor an interface with an address on this server`;
  // A server that is already a node keeps its address, so the flag must name that one.
  const member = members.find(({ ID }) => ID === nodeId);
  if (member === undefined) return undefined;
  const manager = splitHostPort(member.ManagerStatus?.Addr ?? '');
  const current = manager?.host || nodeAddr || member.Status.Addr || '';
  const isSamePort = port === '' || manager === undefined || port === manager.port;
  if (wanted.includes(addressText(current)) && isSamePort) return undefined;
  return `it already advertises ${member.ManagerStatus?.Addr || current}, and --advertise-addr ${given} cannot change that. Omit the option, or have the node leave the swarm first`;
}

/** Returns an interface's addresses, given a server's `INTERFACE=ADDRESS` pairs. */
function addressesOfInterface(name: string, pairs: string): readonly string[] {
  const prefix = `${name}=`;
  return pairs
    .split(' ')
    .filter((pair) => pair.startsWith(prefix))
    .map((pair) => pair.slice(prefix.length));
}
