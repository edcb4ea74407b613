/** Lists and closes the HTTPS proxies' connections inside the network namespace of a task that they route to. */
import type { Connection } from '../../domain/proxy/streams.ts';
import { runIn } from './run-in.ts';

/** The start of a "101 Switching Protocols" response, as a hexadecimal literal for nftables. */
const switching = `0x${Buffer.from('HTTP/1.1 101').toString('hex')}`;
const peerKey = 'ip daddr . tcp dport . tcp sport';

/**
 * The nftables rules that record the connections on which the task has switched protocols, such as WebSockets, in the set `peers`.
 * An entry is deleted when a connection opens or closes, because a new connection may reuse the ports of an earlier one.
 * The payload follows a TCP header of 8 words (with timestamps) or 5 words. `@ih` would find it directly, but needs Linux 5.16.
 */
const upgradeRules = `
table ip upgrades {
  set peers { type ipv4_addr . inet_service . inet_service; flags dynamic; size 65535; }
  chain responses { type filter hook output priority filter; policy accept; }
}
flush chain ip upgrades responses
table ip upgrades {
  chain responses {
    tcp flags & (syn | fin | rst) != 0 delete @peers { ${peerKey} }
    tcp doff 8 @th,256,96 ${switching} add @peers { ${peerKey} }
    tcp doff 5 @th,160,96 ${switching} add @peers { ${peerKey} }
  }
}`;

export async function noteUpgrades(namespace: string): Promise<void> {
  await runIn(namespace, ['nft', '-f', '-'], upgradeRules);
}

/** A closed connection counts while the proxy has not received all of its data. */
const openStates = ['established', 'syn-recv', 'fin-wait-1'].flatMap((one) => ['state', one]);
/** Captures from a line of `ss`: the send queue, the local port, the peer's address and port, and the TCP details. */
const socketLine = /^\S+ +\d+ +(\d+) +\S+:(\d+) +(?:\[::ffff:)?([\d.]+)\]?:(\d+)\b(.*)$/gm;

/** Parses the output of `ss --info --oneline`, which omits values of 0. `upgrades` is nft's listing of the upgraded connections. */
export function connectionsIn(listing: string, upgrades: string): readonly Connection[] {
  // oxlint-disable-next-line regex/linear-time -- nft prints addresses of at most 15 characters
  const upgraded = new Set(upgrades.match(/[\d.]+ \. \d+ \. \d+/g));
  return Array.from(listing.matchAll(socketLine), ([, queued, port, address, from, info = '']) => {
    // oxlint-disable-next-line regex/linear-time -- the names are plain words, and nothing follows the only quantifier
    const metric = (name: string): number => Number(RegExp(` ${name}:(\\d+)`).exec(info)?.[1] ?? 0);
    return {
      peer: `${address}:${from}`,
      port: Number(port),
      isUpgraded: upgraded.has(`${address} . ${from} . ${port}`),
      sentBytes: metric('bytes_sent'),
      queuedBytes: Number(queued),
      sentAgoMs: metric('lastsnd'),
      receivedAgoMs: metric('lastrcv'),
    };
  });
}

export async function connectionsFrom(
  namespace: string,
  proxies: readonly string[],
): Promise<readonly Connection[]> {
  if (proxies.length === 0) return [];
  const filter = `( ${proxies.map((address) => `dst ${address}`).join(' or ')} )`;
  const listing = await runIn(namespace, ['ss', '-HntiO', ...openStates, filter]);
  if (listing === '') return [];
  const set = ['nft', '--numeric', 'list', 'set', 'ip', 'upgrades', 'peers'];
  // If the kernel has refused the rules, there is no set, and a WebSocket is treated like an event stream.
  return connectionsIn(listing, await runIn(namespace, set).catch(() => ''));
}

/** The kernel limits the length of a filter. */
const closedAtOnce = 200;

export async function closeIn(namespace: string, all: readonly Connection[]): Promise<void> {
  for (let at = 0; at < all.length; at += closedAtOnce) {
    const filter = all
      .slice(at, at + closedAtOnce)
      .map(({ peer, port }) => `( dst ${peer} and sport = :${port} )`);
    await runIn(namespace, ['ss', '-Hnt', '--kill', filter.join(' or ')]);
  }
}
