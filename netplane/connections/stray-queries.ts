import { heldDns } from '../../domain/orchestration/network/container-dns.ts';

const dnsFlow = /^udp [ \d]+src=\S+ dst=(\S+) sport=\d+ dport=53 .*?src=(\S+)/gm;
/** A late response to a deleted flow begins a flow of its own, and the client's next queries count as its replies. */
const responseFlow = /^udp [ \d]+src=(\S+) dst=\S+ sport=53 /gm;

/**
 * Returns the arguments of `conntrack` that delete DNS flows to gateways that began while the redirect was missing. The kernel keeps a
 * flow's first translation, so an open socket would never reach the held sockets. Redirected flows stay, because they may await a response.
 */
export function strayQueries(listing: string, gateways: ReadonlySet<string>): readonly string[] {
  const lines = new Set<string>();
  for (const [, server = '', responder] of listing.matchAll(dnsFlow))
    if (gateways.has(server) && responder !== heldDns.address)
      lines.add(`-D -p udp -d ${server} --orig-port-dst 53 -r ${responder}`);
  for (const [, server = ''] of listing.matchAll(responseFlow))
    if (gateways.has(server)) lines.add(`-D -p udp -s ${server} --orig-port-src 53`);
  return [...lines];
}
