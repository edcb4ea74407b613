import type { Socket } from 'node:net';

const probeEveryMs = 1_000;

/**
 * Makes a Unix socket fail with EPIPE once its peer has closed it. Call it after the input has ended: a reader cannot tell a close from
 * a half-close, but an empty write can.
 */
export function detectPeerClose(socket: Socket): void {
  if (!socket.writable) return;
  const probe = (): void => {
    if (socket.writable && socket.writableLength === 0) socket.write(Buffer.alloc(0));
  };
  const timer = setInterval(probe, probeEveryMs).unref();
  socket.once('close', () => clearInterval(timer));
  probe();
}
