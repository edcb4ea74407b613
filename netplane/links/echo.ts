import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import { echoPort } from '../../domain/orchestration/network/swarm-ports.ts';
import type { ProbeOutcome } from './tunnel-probe.ts';

export interface EchoOptions {
  /** The source address of this node's VXLAN packets, or the wildcard of their family. */
  readonly local: string;
  /** The VXLAN port. */
  readonly port: number;
  /** Reports whether requests from this address get a reply. */
  readonly isPeer: (address: string) => boolean;
}

export interface Echo {
  /** Sends one probe to a node, and resolves with the outcome. Never rejects. */
  probe(address: string): Promise<ProbeOutcome>;
  close(): void;
}

const [request, reply] = ['e?', 'e!'] as const;
const replyMs = 3_000;

/**
 * Returns the rule that passes a VXLAN port's probes to the daemon. With the UDP header they have ten bytes, less
 * than any VXLAN packet.
 */
export const echoRule = (port: number): string =>
  `udp dport ${port} udp length 10 udp dport set ${echoPort}`;

/**
 * Probes the path to other nodes. Requests and replies both go to the VXLAN port, so they pass exactly the firewalls that the networks'
 * packets pass. A reply by ICMP would not.
 */
export async function openEcho({ local, port, isPeer }: EchoOptions): Promise<Echo> {
  // `reuseAddr` lets the tunnel's socket share the port with one that is bound to all addresses.
  const socket = createSocket({ type: isIPv6(local) ? 'udp6' : 'udp4', reuseAddr: true });
  const waiting = new Map<string, (outcome: ProbeOutcome) => void>();
  socket.on('message', (message, { address }) => {
    const text = message.length === request.length ? message.toString() : '';
    if (text === reply) waiting.get(address)?.('responded');
    if (text === request && isPeer(address)) socket.send(reply, port, address, () => undefined);
  });
  await once(socket.bind(echoPort, local), 'listening').catch((error: unknown) => {
    socket.close();
    throw error;
  });
  socket.on('error', () => undefined).unref();
  return {
    probe: (address) =>
      new Promise((resolve) => {
        const end = (outcome: ProbeOutcome): void => {
          clearTimeout(timer);
          waiting.delete(address);
          resolve(outcome);
        };
        const timer = setTimeout(end, replyMs, 'silent').unref();
        waiting.set(address, end);
        socket.send(request, port, address, (error: NodeJS.ErrnoException | null) => {
          if (error?.code === 'EPERM') end('blocked');
        });
      }),
    close: () => socket.close(),
  };
}
