import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { ByteStream } from '../actors/byte-stream.ts';
import type { TaskPort } from '../bus/tunnel-bodies.ts';
import { taskPlace } from '../engine/engine-facts.ts';
import { writeTo } from '../storage/volumes/programs.ts';

/** Connects to a port of a task of this machine, or else to its engine. */
export async function connectLocally(
  engineSocket: string,
  to: TaskPort | undefined,
): Promise<ByteStream> {
  const where =
    to === undefined
      ? { path: engineSocket }
      : { ...(await taskPlace(engineSocket, to.taskId)), port: to.port };
  const socket = connect({ ...where, allowHalfOpen: true });
  await once(socket, 'connect');
  // The 'error' event can be ignored, because reads and writes reject with the error.
  return byteStreamOf(socket.on('error', () => undefined));
}

export const byteStreamOf = (socket: Socket): ByteStream => ({
  incoming: socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>,
  write: (data) => writeTo(socket, data),
  end: () =>
    new Promise((resolve) => {
      socket.end(resolve);
    }),
  close: () => {
    socket.destroy();
  },
});
