import { createSocket } from 'node:dgram';
import { sealedPort } from '../../domain/orchestration/network/swarm-ports.ts';

/** The UDP length of a probe: the header and one byte, which is shorter than any VXLAN packet. */
export const probeLength = 9;

/** `blocked`: this machine's own firewall has refused to send the probe. */
export type ProbeOutcome = 'responded' | 'silent' | 'blocked';

const responseMs = 1_000;

/**
 * Sends a datagram to the port of encrypted networks at a node's tunnel address. That node responds with ICMP "protocol
 * unreachable" (tunnel-guard.ts), whereas firewalls that reject a packet use other codes. A failure always takes a second.
 */
export function probeTunnel(address: string): Promise<ProbeOutcome> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4');
    let failure: ProbeOutcome = 'silent';
    const end = (outcome: ProbeOutcome): void => {
      clearTimeout(timer);
      socket.close();
      resolve(outcome);
    };
    const timer = setTimeout(() => end(failure), responseMs);
    const onSent = (error: NodeJS.ErrnoException | null): void => {
      if (error?.code === 'EPERM') failure = 'blocked';
    };
    socket.on(
      'error',
      ({ code }: NodeJS.ErrnoException) => code === 'ENOPROTOOPT' && end('responded'),
    );
    socket.on('connect', () => socket.send(Buffer.alloc(1), onSent));
    socket.connect(sealedPort, address);
  });
}
