import { createSocket } from 'node:dgram';
import { sealedPort } from '../../domain/network/swarm-ports.ts';

/** A probe is shorter than any VXLAN packet. */
export const probeBytes = 1;

const responseMs = 1_000;

/**
 * Sends a datagram to the port of encrypted networks at a node's tunnel address. That node responds with ICMP "protocol
 * unreachable" (tunnel-guard.ts), whereas firewalls that reject a packet use other codes. A failure always takes a second.
 */
export function probeTunnel(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4');
    const end = (hasResponded: boolean): void => {
      clearTimeout(timer);
      socket.close();
      resolve(hasResponded);
    };
    const timer = setTimeout(() => end(false), responseMs);
    socket.on('error', ({ code }: NodeJS.ErrnoException) => code === 'ENOPROTOOPT' && end(true));
    socket.on('connect', () => socket.send(Buffer.alloc(probeBytes)));
    socket.connect(sealedPort, address);
  });
}
