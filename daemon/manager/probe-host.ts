import { connect } from 'node:net';
import type { ProbeHost } from '../../actors/manager/ports.ts';
import { defaultPorts } from '../../domain/orchestration/network/swarm-ports.ts';

const timeoutMs = 1_000;

/**
 * Returns a probe that tells whether a host's daemon responds, only its kernel, or nothing. It connects, without sending data, to the
 * image distribution port, which firewalls between nodes must allow.
 * @param ownPort this node's setting, which the others are assumed to share; 0 if it is disabled
 */
export const hostProber =
  (ownPort: number): ProbeHost =>
  (host) =>
    new Promise((resolve) => {
      const socket = connect({ host, port: ownPort || defaultPorts.images, timeout: timeoutMs });
      const end: typeof resolve = (result) => {
        socket.destroy();
        resolve(result);
      };
      socket.on('connect', () => end('daemon'));
      socket.on('timeout', () => end('nothing'));
      socket.on('error', ({ code }: NodeJS.ErrnoException) =>
        end(code === 'ECONNREFUSED' ? 'host' : 'nothing'),
      );
    });
